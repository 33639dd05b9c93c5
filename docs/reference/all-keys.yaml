# This example only shows where each key of configuration.md goes. Copy just the keys that you need.
election: orders-writer
# electionFile: /etc/quorate/elections  # instead of election
balance: share
weight: 1
keyPrefix: quorate
identity: orders-7c9f-x2x4v
cluster: eu-west
sharedElection: false
priority: 100
failback: after 10m
advertise: 10.1.2.3:9797
voters:
  - {name: a, url: "redis://redis-a:6379"}
  - {name: b, url: "rediss://redis-b:6380"}
  - {name: c, url: "redis://redis-c:6379", auth: {passwordFile: /secrets/c}}
formerVoters: []
allowSingleVoter: false  # refuses a list of one
trustServers: none
auth:
  username: quorate
  passwordFile: /secrets/password
  # passwordEnv: REDIS_PASSWORD             # instead of passwordFile
  previousPasswordFile: /secrets/previous
  # sentinelUsername: quorate               # for voters under Sentinel
  # sentinelPasswordFile: /secrets/sentinel
  # sentinelPasswordEnv: SENTINEL_PASSWORD  # instead of sentinelPasswordFile
tls: {caFile: /tls/ca.crt, certFile: /tls/tls.crt, keyFile: /tls/tls.key, serverName: redis}
timing:
  preset: lan
  ttl: 10s
  renewInterval: 2s
  observeInterval: 500ms
  voterTimeout: 500ms
  stopGrace: 3s
  fenceMargin: 500ms
  drainTimeout: 30s
# readiness: leader         # the default depends on the command, and on whether it runs in a pod
watchdog: ""                # the default of each command; none would turn off a protection of exec
onEpochReset: continue
statusFile: ""
http:
  listen: "[::]:9797"
  resignTokenFile: /secrets/resign
  # socket: /run/quorate/agent.sock  # for quorate agent
  # socketMode: "0600"
metrics: {setName: several, ownSeries: 100}
gates:
  podLabel: {enabled: false, key: quorate.dev/role}
  endpointSlice: {enabled: false, service: orders-leader}
  podDeletionCost: {enabled: false}
  events: {enabled: false}
  leaseMirror: {enabled: false, name: orders-writer}
log: {format: auto, level: info}
