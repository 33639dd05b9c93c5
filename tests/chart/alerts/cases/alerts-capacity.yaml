# Tests of the alert for bundled voters that carry four pods; promtool runs them.
rule_files: [rules.yaml]
evaluation_interval: 1m
tests:
  - name: a short TTL counts for more, and the pods of another release do not count
    interval: 1m
    input_series:
      - {series: 'quorate_ttl_seconds{namespace="space",pod="a",election="x",quorate_dev_release="release"}', values: '5x80'}
      - {series: 'quorate_ttl_seconds{namespace="space",pod="b",election="x",quorate_dev_release="release"}', values: '5x80'}
      - {series: 'quorate_ttl_seconds{namespace="space",pod="c",election="y",quorate_dev_release="release"}', values: '_x40 10x40'}
      - {series: 'quorate_ttl_seconds{namespace="space",pod="d",election="z",quorate_dev_release="other"}', values: '10x80'}
    alert_rule_test:
      - {eval_time: 65m, alertname: QuorateVotersNearCapacity}
      - eval_time: 75m
        alertname: QuorateVotersNearCapacity
        exp_alerts:
          - exp_labels: {severity: warning, namespace: space, quorate_dev_release: release}
            exp_annotations:
              summary: The voters have little room left for rollouts.
              description: The injected pods are 125% of the 4 that the voters' CPU time and memory carry.
              runbook: docs/reference/alerts.md#quoratevotersnearcapacity
