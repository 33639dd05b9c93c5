# QuorateTargetsVanished, with a window of 20m, for the release `release` in the namespace `n`, whose candidates come from `quorate inject`.
rule_files: [rules.yaml]
evaluation_interval: 1m
tests:
  - name: the monitor is lost, or the release is uninstalled while its rules stay loaded
    interval: 1m
    input_series:
      - {series: 'up{namespace="n",quorate_dev_release="release",pod="billing-5d4f6b7c8d-x2k9q"}', values: '1x5 stale'}
      - {series: 'up{namespace="n",quorate_dev_release="release",pod="mail-0"}', values: '1x5 stale'}
      - {series: 'up{namespace="n",quorate_dev_release="other",pod="shop-0"}', values: '1x40'}
      - {series: 'up{namespace="m",quorate_dev_release="release",pod="shop-0"}', values: '1x40'}
      - {series: 'quorate:expected_targets{namespace="m",quorate_dev_release="release"}', values: '1x40'}
    alert_rule_test:
      - {eval_time: 14m, alertname: QuorateTargetsVanished}
      - eval_time: 16m
        alertname: QuorateTargetsVanished
        exp_alerts: &warning
          - exp_labels: {severity: warning, namespace: n, quorate_dev_release: release}
            exp_annotations:
              summary: All targets have vanished, so the other alerts cannot fire.
              description: >-
                Prometheus has lost all injected pods of the release n/release as targets. Check the release's monitor, unless you have
                removed these pods. This warning ends by itself after 20 minutes.
              runbook: docs/reference/alerts.md#quoratetargetsvanished
      - {eval_time: 33m, alertname: QuorateTargetsVanished, exp_alerts: *warning}
      - {eval_time: 36m, alertname: QuorateTargetsVanished}

  - name: one of several clusters in a store loses its monitor
    interval: 1m
    input_series:
      - {series: 'up{cluster="east",namespace="n",quorate_dev_release="release",pod="mail-0"}', values: '1x5 stale'}
      - {series: 'up{cluster="west",namespace="n",quorate_dev_release="release",pod="mail-0"}', values: '1x20'}
    promql_expr_test:
      - expr: 'count by (cluster) (ALERTS{alertname="QuorateTargetsVanished",alertstate="firing"})'
        eval_time: 20m
        exp_samples: [{labels: '{cluster="east"}', value: 1}]

  # Cases for any ruler.
  - name: one replica vanishes, and its return ends the warning
    interval: 1m
    input_series:
      - {series: 'up{namespace="n",quorate_dev_release="release",pod="billing-5d4f6b7c8d-x2k9q"}', values: '1x5 stale _x14 1'}
    promql_expr_test:
      - &fires
        expr: 'count(ALERTS{alertname="QuorateTargetsVanished",alertstate="firing"})'
        eval_time: 20m
        exp_samples: [{labels: '{}', value: 1}]
      - {expr: 'ALERTS{alertname="QuorateTargetsVanished"}', eval_time: 21m, exp_samples: []}

  - name: the target of a CronJob is removed a minute after those of the services
    interval: 1m
    input_series:
      - {series: 'up{namespace="n",quorate_dev_release="release",pod="mail-0"}', values: '1x5 stale'}
      - {series: 'up{namespace="n",quorate_dev_release="release",pod="cron-29980000-x2k9q"}', values: '1x6 stale'}
    promql_expr_test: [*fires]

  - name: kube-state-metrics shows that the pod of a DaemonSet still runs
    interval: 1m
    input_series:
      - {series: 'up{namespace="n",quorate_dev_release="release",pod="logs-x2k9q"}', values: '1x5 stale'}
      - {series: 'kube_pod_info{namespace="n",pod="logs-x2k9q",created_by_kind="DaemonSet"}', values: '1x20'}
    promql_expr_test: [*fires]

  - name: kube-state-metrics vanishes, too
    interval: 1m
    input_series:
      - {series: 'up{namespace="n",quorate_dev_release="release",pod="mail-0"}', values: '1x5 stale'}
      - {series: 'kube_pod_info{namespace="n",pod="mail-0",created_by_kind="StatefulSet"}', values: '1x5 stale'}
    promql_expr_test: [*fires]

  - name: kube-state-metrics does not watch this namespace
    interval: 1m
    input_series:
      - {series: 'up{namespace="n",quorate_dev_release="release",pod="mail-0"}', values: '1x5 stale'}
      - {series: 'kube_pod_info{namespace="m",pod="mail-0",created_by_kind="StatefulSet"}', values: '1x20'}
    promql_expr_test: [*fires]

  - name: kube-state-metrics shows that the only workload was scaled to 0, and that a pod belongs to a Job
    interval: 1m
    input_series:
      - {series: 'up{namespace="n",quorate_dev_release="release",pod="mail-0"}', values: '1x5 stale'}
      - {series: 'kube_pod_info{namespace="n",pod="mail-0",created_by_kind="StatefulSet"}', values: '1x6 stale'}
      - {series: 'up{namespace="n",quorate_dev_release="release",pod="migrate-56789-x2k9q"}', values: '1x5 stale'}
      - {series: 'kube_pod_info{namespace="n",pod="migrate-56789-x2k9q",created_by_kind="Job"}', values: '1x30'}
    promql_expr_test:
      - &never {expr: 'count_over_time(ALERTS{alertname="QuorateTargetsVanished",alertstate="firing"}[1h])', eval_time: 30m, exp_samples: []}

  - name: a CronJob, one with a long name, a Job and an indexed Job finish
    interval: 1m
    input_series:
      - {series: 'up{namespace="n",quorate_dev_release="release",pod="cron-29980000-x2k9q"}', values: '1x12 stale'}
      - {series: 'up{namespace="n",quorate_dev_release="release",pod="a-cron-job-whose-name-has-fifty-two-characters-in-it-29980x2k9q"}', values: '1x12 stale'}
      - {series: 'up{namespace="n",quorate_dev_release="release",pod="migrate-x2k9q"}', values: '1x10 0 0 stale'}
      - {series: 'up{namespace="n",quorate_dev_release="release",pod="batch-3-x2k9q"}', values: '1x12 stale'}
    promql_expr_test: [*never]

  - name: a later run of a CronJob shows that the monitor works
    interval: 1m
    input_series:
      - {series: 'up{namespace="n",quorate_dev_release="release",pod="mail-0"}', values: '1x5 stale'}
      - {series: 'up{namespace="n",quorate_dev_release="release",pod="cron-29980000-x2k9q"}', values: '_x12 1 stale'}
    promql_expr_test: [*never]

  - name: one workload is scaled to 0, and the scrapes of the other fail
    interval: 1m
    input_series:
      - {series: 'up{namespace="n",quorate_dev_release="release",pod="mail-0"}', values: '1x5 stale'}
      - {series: 'up{namespace="n",quorate_dev_release="release",pod="billing-0"}', values: '1x5 0x24'}
    promql_expr_test: [*never]

  - name: the only replica is replaced, with a gap of eight minutes
    interval: 1m
    input_series:
      - {series: 'up{namespace="n",quorate_dev_release="release",pod="billing-5d4f6b7c8d-x2k9q"}', values: '1x5 stale'}
      - {series: 'up{namespace="n",quorate_dev_release="release",pod="billing-7c9d5b6f48-b4w7z"}', values: '_x14 1x16'}
    promql_expr_test: [*never]
