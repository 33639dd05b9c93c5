election: orders
identity: one
cluster: west
ttl: 10s
voters:
  - name: a
    url: redis://one:6379
    auth: {username: quorate, passwordEnv: SECRET}
  - {name: b, url: "rediss://two:6380"}
  - {name: c, url: "unix:///run/redis.sock"}
http:
  listen: 127.0.0.1:0
log: {format: json, level: info}
