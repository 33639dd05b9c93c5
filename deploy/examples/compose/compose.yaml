# Two containers, of which one works at a time. docs/hosts/docker.md is the guide.
name: billing

services:
  worker:
    build: .
    deploy:
      replicas: 2
    environment:
      QUORATE_ELECTION: billing
      QUORATE_VOTERS: a=redis://voter-a,b=redis://voter-b,c=redis://voter-c
      # If your worker serves a health check, this hands over when the worker hangs:
      # QUORATE_HEALTH_HTTP: http://localhost:8080/healthz
      # QUORATE_HEALTH_START_PERIOD: 2m
    # Ask Quorate, and not the worker, which does not run in a standby. The image needs wget for this.
    # After a minute without a majority of the voters, the containers are unhealthy.
    healthcheck:
      test: [CMD, wget, -q, -O, "-", "http://127.0.0.1:9797/readyz?quorum=required"]
      interval: 5s
      start_period: 30s
    # The worker gets 30 s to stop. By default Docker kills after 10 s, before the lease is released.
    stop_grace_period: 45s
    restart: unless-stopped
    # The voters stop last, so that the leader can release its lease.
    depends_on: [voter-a, voter-b, voter-c]

  # The voters need no volume. They have no password, so do not publish their port.
  voter-a: &voter
    image: valkey/valkey:8.1
    command: [valkey-server, --save, "", --repl-backlog-ttl, "0", --protected-mode, "no"]
    restart: unless-stopped
  voter-b: *voter
  voter-c: *voter
