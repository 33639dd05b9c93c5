# Your own image. Quorate is one static program, so the base does not matter.
FROM alpine:3
COPY --from=quorate:0.11.0 /quorate /usr/local/bin/quorate
COPY worker /usr/local/bin/worker
USER 65532:65532
ENTRYPOINT ["quorate", "exec", "--"]
CMD ["worker"]
