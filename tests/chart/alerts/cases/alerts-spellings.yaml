# Cases for a release in the namespace `n`, whose Prometheus has other labels for the namespace and the pod.
rule_files: [rules.yaml]
evaluation_interval: 15s
tests:
  - name: namesakes with one healthy replica each raise nothing, despite a failed scrape
    interval: 15s
    input_series:
      - {series: 'quorate_is_leader{kubernetes_namespace="n",election="l",kubernetes_pod_name="a",instance="a"}', values: 1x20 stale 1x20}
      - {series: 'quorate_leader_tenure_seconds{kubernetes_namespace="n",election="l",kubernetes_pod_name="a",instance="a"}', values: 60+15x40}
      - {series: 'quorate_is_leader{kubernetes_namespace="m",election="l",kubernetes_pod_name="b",instance="b"}', values: 1x40}
      - {series: 'quorate_leader_tenure_seconds{kubernetes_namespace="m",election="l",kubernetes_pod_name="b",instance="b"}', values: 60+15x40}
    promql_expr_test:
      - {expr: 'count_over_time(ALERTS{alertstate="firing"}[10m])', eval_time: 10m, exp_samples: []}

  - name: a namesake hides no missing leader
    interval: 15s
    input_series:
      - {series: 'quorate_observed_leader{kubernetes_namespace="n",election="l",kubernetes_pod_name="a"}', values: 0x20}
      - {series: 'quorate_observed_leader{kubernetes_namespace="m",election="l",kubernetes_pod_name="b"}', values: 1x20}
    alert_rule_test:
      - eval_time: 3m
        alertname: QuorateNoLeader
        exp_alerts:
          - exp_labels: {kubernetes_namespace: n, election: l, severity: critical}
            exp_annotations:
              summary: Nobody leads.
              description: No candidate of n/l has seen a leader for a minute or longer.
              runbook: docs/reference/alerts.md#quoratenoleader

  - name: a namesake hides no missing candidates
    interval: 15s
    input_series:
      - {series: 'quorate_is_leader{kubernetes_namespace="m",election="l",kubernetes_pod_name="b"}', values: 1x40}
    promql_expr_test:
      - expr: 'count by (alertname, namespace, election) (ALERTS{alertstate="firing"})'
        eval_time: 6m
        exp_samples: [{labels: '{alertname="QuorateMetricsAbsent",namespace="n",election="l"}', value: 1}]

  - name: two leaders differ only in the pod's name, and the label `namespace` has the last word
    interval: 15s
    input_series:
      - {series: 'quorate_is_leader{namespace="n",kubernetes_namespace="x",election="l",kubernetes_pod_name="a"}', values: 1x40}
      - {series: 'quorate_leader_tenure_seconds{namespace="n",kubernetes_namespace="x",election="l",kubernetes_pod_name="a"}', values: 60+15x40}
      - {series: 'quorate_is_leader{namespace="n",kubernetes_namespace="x",election="l",kubernetes_pod_name="b"}', values: 1x40}
      - {series: 'quorate_leader_tenure_seconds{namespace="n",kubernetes_namespace="x",election="l",kubernetes_pod_name="b"}', values: 60+15x40}
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 6m
        exp_samples: [{labels: '{alertname="QuorateSplitBrain"}', value: 1}]

  - name: one leader is scraped twice, and only one scrape repeats the pod's name
    interval: 15s
    input_series:
      - {series: 'quorate_is_leader{namespace="n",election="l",pod="a"}', values: 1x40}
      - {series: 'quorate_leader_tenure_seconds{namespace="n",election="l",pod="a"}', values: 60+15x40}
      - {series: 'quorate_is_leader{namespace="n",election="l",pod="a",kubernetes_pod_name="a"}', values: 1x40}
      - {series: 'quorate_leader_tenure_seconds{namespace="n",election="l",pod="a",kubernetes_pod_name="a"}', values: 60+15x40}
    promql_expr_test:
      - {expr: 'count_over_time(ALERTS{alertstate="firing"}[10m])', eval_time: 10m, exp_samples: []}

  - name: each namesake has its own churn
    interval: 15s
    input_series:
      - {series: 'quorate_churn_timestamp_seconds{kubernetes_namespace="n",election="l",rank="1"}', values: 20x8}
      - {series: 'quorate_churn_timestamp_seconds{kubernetes_namespace="n",election="l",rank="2"}', values: 10x8}
      - {series: 'quorate_churn_timestamp_seconds{kubernetes_namespace="m",election="l",rank="1"}', values: 30x8}
    promql_expr_test:
      - expr: 'sum by (kubernetes_namespace) (quorate:lease_churn)'
        eval_time: 1m
        exp_samples:
          - {labels: '{kubernetes_namespace="n"}', value: 2}
          - {labels: '{kubernetes_namespace="m"}', value: 1}
