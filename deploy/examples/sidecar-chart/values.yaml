replicas: 2
image: docker.io/library/busybox:1.36.1
# Where there is a Prometheus operator.
monitoring: false
# Everything of the sidecar: charts/quorate-sidecar/README.md.
quorate:
  election: orders
  voters:
    - {name: a, url: "redis://redis-a.example.internal:6379"}
    - {name: b, url: "redis://redis-b.example.internal:6379"}
    - {name: c, url: "redis://redis-c.example.internal:6379"}
  auth: {username: quorate, existingSecret: quorate}
  # The sidecar leads only while the worker is healthy. This worker has no port for `http`: it writes a file, which each check empties.
  health:
    command: "test -s /run/orders/alive && : >/run/orders/alive"
    image: docker.io/library/busybox:1.36.1
  extraVolumeMounts: [{name: alive, mountPath: /run/orders}]
