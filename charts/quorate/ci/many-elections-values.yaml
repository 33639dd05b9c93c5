# A command for each of 64 shards, spread over the Pods.
elections: ["shard-{0..63}"]
bundledVoters: {enabled: true}
priority: 100
failback: after 10m
gates:
  events: {enabled: true}
mode: exec
work:
  image: {repository: registry.example.internal/orders, tag: "1.4"}
  command: [/usr/bin/orders, --shard, "{election}"]
  options: ["--health-http=http://localhost:8080/shards/{election}"]
  statusFile: true
prometheusRule: {enabled: true}
