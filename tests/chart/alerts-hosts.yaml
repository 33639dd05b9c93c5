# Cases for deploy/hosts/alerts.yaml, with the labels that docs/monitoring.md gives to its targets.
rule_files: [rules.yaml]
evaluation_interval: 15s
tests:
  - name: one host of a service is down, and all hosts of another
    interval: 15s
    input_series:
      - {series: 'up{job="quorate", namespace="n", service="orders", pod="host-1:9797"}', values: 1x40}
      - {series: 'up{job="quorate", namespace="n", service="orders", pod="host-2:9797"}', values: 0x40}
      - {series: 'up{job="quorate", namespace="n", service="reports", pod="host-1:9798"}', values: 0x40}
      - {series: 'up{job="quorate", namespace="n", service="reports", pod="host-2:9798"}', values: 0x40}
      - {series: 'up{job="node", namespace="n", service="other"}', values: 0x40}
    alert_rule_test:
      - eval_time: 6m
        alertname: QuorateMetricsAbsent
        exp_alerts:
          - exp_labels: {job: quorate, namespace: n, service: reports, severity: critical}
            exp_annotations:
              summary: No candidate is scraped.
              description: No candidate of n/reports can be scraped, so no other alert can fire for it.

  - name: each job has its own rule for a missing leader, and only the elections without one are named
    interval: 15s
    input_series:
      - {series: 'quorate_observed_leader{job="quorate", namespace="n", election="orders", pod="host-1:9797"}', values: 0x40}
      - {series: 'quorate_observed_leader{job="quorate", namespace="n", election="reports", pod="host-1:9798"}', values: 1x40}
      - {series: 'quorate_observed_leader{job="quorate-sets", namespace="n", election="shard-7", pod="host-1:9799"}', values: 0x40}
      - {series: 'quorate_set_leaderless_seconds{job="quorate-sets", namespace="n", election="shards", pod="host-1:9799"}', values: 0+15x40}
    alert_rule_test:
      - {eval_time: 45s, alertname: QuorateNoLeader, exp_alerts: []}
      - eval_time: 2m
        alertname: QuorateNoLeader
        exp_alerts:
          - exp_labels: {job: quorate, namespace: n, election: orders, severity: critical}
            exp_annotations:
              summary: Nobody leads.
              description: No candidate of n/orders has seen a leader for a minute or longer.
          - exp_labels: {job: quorate-sets, namespace: n, election: shards, severity: critical}
            exp_annotations:
              summary: An election has no leader.
              description: No candidate of n/shards sees a leader for each election. One has had none for 2m 0s.
