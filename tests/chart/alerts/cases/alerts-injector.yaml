# Tests of the alerts of an injector that serves the namespace `shop`; promtool runs them.
rule_files: [rules.yaml]
evaluation_interval: 1m
tests:
  - name: both replicas count the same pods, until those are deleted
    interval: 1m
    input_series:
      - {series: 'quorate_injector_pods_without_candidate{namespace="space",pod="a",pod_namespace="shop",workload="deployment/mail"}', values: '2x4 stale'}
      - {series: 'quorate_injector_pods_without_candidate{namespace="space",pod="b",pod_namespace="shop",workload="deployment/mail"}', values: '2x4 stale'}
      - {series: 'quorate_injector_pods_without_candidate{namespace="other",pod="c",pod_namespace="other",workload="deployment/mail"}', values: '1x9'}
    alert_rule_test:
      - eval_time: 3m
        alertname: QuoratePodWithoutCandidate
        exp_alerts:
          - exp_labels: {severity: critical, namespace: shop, workload: deployment/mail, quorate_dev_release: release}
            exp_annotations:
              summary: Pods that are to be a singleton run without a candidate.
              description: deployment/mail in shop has the label quorate.dev/inject, but 2 of its pods have no candidate, so they all work.
              runbook: docs/reference/alerts.md#quoratepodwithoutcandidate
      - {eval_time: 6m, alertname: QuoratePodWithoutCandidate}

  - name: one replica is down, then both, then their pods are gone, and at last a new pod responds
    interval: 1m
    input_series:
      - {series: 'up{namespace="space",pod="release-quorate-injector-7f5655854b-aaaaa"}', values: '1 0x7 stale'}
      - {series: 'up{namespace="space",pod="release-quorate-injector-7f5655854b-bbbbb"}', values: '1x4 0x3 stale'}
      - {series: 'up{namespace="space",pod="release-quorate-injector-7f5655854b-ccccc"}', values: '_x16 1'}
      - {series: 'up{namespace="space",pod="other-quorate-injector-7f5655854b-ddddd"}', values: '1x16'}
    alert_rule_test:
      - {eval_time: 6m, alertname: QuorateInjectorDown}
      - eval_time: 7m
        alertname: QuorateInjectorDown
        exp_alerts: &down
          - exp_labels: {severity: critical, namespace: space, quorate_dev_release: release}
            exp_annotations:
              summary: No replica of the injector responds.
              description: The injector in space is not available. While it is down, no pod with the label quorate.dev/inject can be created.
              runbook: docs/reference/alerts.md#quorateinjectordown
      - {eval_time: 15m, alertname: QuorateInjectorDown, exp_alerts: *down}
      - {eval_time: 16m, alertname: QuorateInjectorDown}

  - name: the injector was never scheduled
    interval: 1m
    input_series:
      - {series: 'kube_deployment_status_replicas_available{namespace="space",deployment="release-quorate-injector"}', values: '0x4'}
    promql_expr_test:
      - expr: 'group by (namespace) (count_over_time(ALERTS{alertname="QuorateInjectorDown",alertstate="firing"}[1h]))'
        eval_time: 4m
        exp_samples: [{labels: '{namespace="space"}', value: 1}]

  - name: Prometheus has never reached the injector
    interval: 1m
    input_series:
      - {series: 'up{namespace="space",pod="release-quorate-injector-7f5655854b-aaaaa"}', values: '0x4'}
    promql_expr_test:
      - expr: 'group by (namespace) (count_over_time(ALERTS{alertname="QuorateInjectorDown",alertstate="firing"}[1h]))'
        eval_time: 4m
        exp_samples: []

  - name: Prometheus no longer reaches an available injector
    interval: 1m
    input_series:
      - {series: 'up{namespace="space",pod="release-quorate-injector-7f5655854b-aaaaa"}', values: '1 0x3'}
      - {series: 'kube_deployment_status_replicas_available{namespace="space",deployment="release-quorate-injector"}', values: '2x4'}
    promql_expr_test:
      - expr: 'group by (namespace) (count_over_time(ALERTS{alertname="QuorateInjectorDown",alertstate="firing"}[1h]))'
        eval_time: 4m
        exp_samples: []
