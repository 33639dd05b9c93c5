cluster: west
bundledVoters:
  only: west
  service: {loadBalancerIP: 10.2.0.10}
