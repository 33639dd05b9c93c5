# Tests of the alerts with `alertLabels.cluster=mine`; promtool runs them.
rule_files: [rules.yaml]
evaluation_interval: 1m
tests:
  - name: a lost quorum is reported for another minute
    interval: 1m
    input_series:
      - {series: 'quorate_quorum{namespace="n",election="l",pod="a"}', values: '1x6'}
      - {series: 'quorate_voter_up{namespace="n",election="l",pod="a",voter="v"}', values: '0x3 1x2'}
    promql_expr_test:
      - expr: 'count by (cluster) (ALERTS{alertstate="firing",alertname="QuorateQuorumLost"})'
        eval_time: 4m
        exp_samples:
          - {labels: '{cluster="mine"}', value: 1}
      - expr: 'count by (cluster) (ALERTS{alertstate="firing",alertname="QuorateQuorumLost"})'
        eval_time: 5m
        exp_samples: []

  - name: two clusters of one store lose their quorum, and share one alert
    interval: 1m
    input_series:
      - {series: 'quorate_quorum{cluster="east",namespace="n",election="l",pod="a"}', values: '1x3'}
      - {series: 'quorate_voter_up{cluster="east",namespace="n",election="l",pod="a",voter="v"}', values: '0x3'}
      - {series: 'quorate_quorum{cluster="west",namespace="n",election="l",pod="a"}', values: '1x3'}
      - {series: 'quorate_voter_up{cluster="west",namespace="n",election="l",pod="a",voter="v"}', values: '0x3'}
    promql_expr_test:
      - expr: 'count by (cluster) (ALERTS{alertstate="firing",alertname="QuorateQuorumLost"})'
        eval_time: 3m
        exp_samples:
          - {labels: '{cluster="mine"}', value: 1}

  - name: the alert about the injector outlasts the memory of a successful scrape
    interval: 1m
    input_series:
      - {series: 'up{namespace="n",pod="release-quorate-injector-a"}', values: '0x4'}
      - {series: 'kube_deployment_status_replicas_available{namespace="n",deployment="release-quorate-injector"}', values: '0 stale'}
    promql_expr_test:
      - expr: 'count by (cluster) (ALERTS{alertstate="firing",alertname="QuorateInjectorDown"})'
        eval_time: 3m
        exp_samples:
          - {labels: '{cluster="mine"}', value: 1}
