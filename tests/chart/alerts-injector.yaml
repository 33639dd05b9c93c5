# Tests of the alert of an injector that serves the namespace `shop`; promtool runs them.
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
      - {eval_time: 6m, alertname: QuoratePodWithoutCandidate}
