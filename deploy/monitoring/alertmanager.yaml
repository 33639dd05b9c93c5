# Merge this into the configuration of your Alertmanager (docs/operate/monitoring.md#one-page-per-outage).
route:
  receiver: default # stands for your own
  routes:
    # Put this route first. QuorateStandby, from standbys.yaml, exists only to inhibit other alerts.
    - matchers: [alertname = QuorateStandby]
      receiver: quorate-discard
    # A fault of the voters hits all their elections, in every namespace. Send one notification that lists them.
    # Nest this route under each route that pages a team: it inherits the receiver. Before those routes it would bypass them.
    - matchers: [alertname =~ "Quorate(QuorumLost|EpochReset)", severity = critical]
      group_by: [alertname, cluster]
      # Prometheus evaluates the rules of different releases up to a minute apart.
      group_wait: 1m
receivers:
  - name: default
  - name: quorate-discard
inhibit_rules:
  # Without a quorum nobody can lead or stand by.
  - source_matchers: [alertname = QuorateQuorumLost, severity = critical]
    target_matchers: [alertname =~ "Quorate(NoLeader|NoStandby|EpochReset)"]
    equal: [cluster, job, namespace, kubernetes_namespace, k8s_namespace_name, quorate_dev_release, election]
  # A set or an agent loses the quorum for all its elections.
  - source_matchers: [alertname = QuorateQuorumLost, severity = critical, election_set != ""]
    target_matchers: [alertname = QuorateNoLeader]
    equal: [cluster, job, namespace, kubernetes_namespace, k8s_namespace_name, quorate_dev_release, election_set]
  # Healthy standbys are not Ready under leader readiness (docs/kubernetes/readiness-and-traffic.md#alerts-about-unready-standbys).
  - source_matchers: [alertname = QuorateStandby, pod != ""]
    target_matchers: [alertname = KubePodNotReady]
    equal: [cluster, namespace, pod]
  - source_matchers: [alertname = QuorateStandby, deployment != ""]
    target_matchers: [alertname = KubeDeploymentReplicasMismatch]
    equal: [cluster, namespace, deployment]
  - source_matchers: [alertname = QuorateStandby, statefulset != ""]
    target_matchers: [alertname = KubeStatefulSetReplicasMismatch]
    equal: [cluster, namespace, statefulset]
  - source_matchers: [alertname = QuorateStandby, daemonset != ""]
    target_matchers: [alertname = KubeDaemonSetRolloutStuck]
    equal: [cluster, namespace, daemonset]
