# For both clusters.
voters:
  - {name: east, url: "rediss://10.1.0.10:6380"}
  - {name: west, url: "rediss://10.2.0.10:6380"}
  - {name: third, url: "rediss://10.3.0.10:6380"}
auth: {username: quorate, existingSecret: quorate, previousPasswordKey: previousPassword}
tls: {existingSecret: quorate}

replicas: 0
injector: {enabled: true}
namespaces: [billing]

bundledVoters:
  tlsSecret: voter
  service:
    type: LoadBalancer
    # Add the annotation with which your cloud makes a load balancer internal.
    annotations: {}
    # The nodes and pods of both clusters.
    loadBalancerSourceRanges: [10.0.0.0/8]
