# Tests of the alerts under a ruler that adds `cluster="ruler"` to all that it records; promtool runs them.
rule_files: [rules.yaml]
evaluation_interval: 1m
tests:
  - name: the only pod misses two scrapes, and its series lack the label
    interval: 15s
    input_series:
      - {series: 'quorate_is_leader{namespace="n",election="l",pod="a"}', values: '1x47 stale 1x10 stale 1x59'}
      - {series: 'up{namespace="n",pod="a"}', values: '1x47 0 1x10 0 1x59'}
    promql_expr_test:
      - expr: 'count by (cluster) (count_over_time(ALERTS{alertstate="firing",severity="critical"}[1h]))'
        eval_time: 30m
        exp_samples: []

  - name: the same with another value of the label
    interval: 15s
    input_series:
      - {series: 'quorate_is_leader{cluster="east",namespace="n",election="l",pod="a"}', values: '1x47 stale 1x10 stale 1x59'}
      - {series: 'up{cluster="east",namespace="n",pod="a"}', values: '1x47 0 1x10 0 1x59'}
    promql_expr_test:
      - expr: 'count by (cluster) (count_over_time(ALERTS{alertstate="firing",severity="critical"}[1h]))'
        eval_time: 30m
        exp_samples: []

  - name: the only pod responds for 30 s in every four minutes
    interval: 15s
    input_series:
      - {series: 'quorate_is_leader{namespace="n",election="l",pod="a"}', values: '1x40 stale _x13 1x1 stale _x13 1x1 stale _x13 1x1 stale _x13 1x1 stale _x13 1x1 stale _x13 1x1 stale _x13 1x1'}
      - {series: 'up{namespace="n",pod="a"}', values: '1x40 0x13 1x1 0x13 1x1 0x13 1x1 0x13 1x1 0x13 1x1 0x13 1x1 0x13 1x1'}
    promql_expr_test:
      - expr: 'count by (cluster) (ALERTS{alertstate="firing",alertname="QuorateMetricsAbsent"})'
        eval_time: 30m
        exp_samples:
          - {labels: '{cluster="ruler"}', value: 1}
