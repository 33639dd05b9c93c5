cluster: east
bundledVoters:
  only: east
  service: {loadBalancerIP: 10.1.0.10}

# The preferred cluster.
priority: 100
failback: after 10m
