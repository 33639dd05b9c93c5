# Values of charts/quorate: the leader reports every action to the sink, with its term.
mode: exec
election: work
voters:
  - {name: a, url: "redis://voter-0.voters:6379"}
  - {name: b, url: "redis://voter-1.voters:6379"}
  - {name: c, url: "redis://voter-2.voters:6379"}
timing: {preset: fast, voterTimeout: 1s}
work:
  image: {repository: quorate.test/redis, tag: "7.0"}
  command:
    - sh
    - -c
    - while :; do redis-cli -h sink -r -1 -i 0.01 rpush acts "$QUORATE_TERM $HOSTNAME acts" >/dev/null; done
