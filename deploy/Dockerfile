# The image: one static binary, the public certificate authorities and their licences. Build it from the top folder:
#   docker build --file deploy/Dockerfile --tag quorate:0.11.0 .
FROM docker.io/library/rust:1.100.1-bookworm AS build
WORKDIR /build
COPY . .
# Cargo runs one compiler per core by default. Fewer need less memory.
ARG CARGO_BUILD_JOBS
# Static, so that it runs in an empty root: as `make static` builds it.
RUN cc -c -O2 -o /built-in-names.o scripts/built-in-names.c \
    && cargo rustc --release --locked --package quorate --bin quorate -- -C target-feature=+crt-static -C link-arg=/built-in-names.o \
    && cp target/release/quorate /quorate
RUN scripts/notices.py quorate --static --authorities >LICENSE-THIRD-PARTY

FROM scratch
COPY --from=build /quorate /quorate
COPY --from=build /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/
COPY --from=build /build/LICENSE /build/LICENSE-THIRD-PARTY /usr/share/doc/quorate/
USER 65532:65532
EXPOSE 9797
ENTRYPOINT ["/quorate"]
