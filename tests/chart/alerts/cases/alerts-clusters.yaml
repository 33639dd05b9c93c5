# Tests of the alerts of an election or a set called `l`, if each cluster has its own Prometheus; promtool runs them.
rule_files: [rules.yaml]
evaluation_interval: 1m
tests:
  - name: a passive cluster with one candidate is quiet, until nobody leads
    interval: 1m
    input_series:
      - {series: 'quorate_is_leader{namespace="n",election="l",pod="a"}', values: '0x20'}
      - {series: 'quorate_set_size{namespace="n",election="l",pod="a"}', values: '1x20'}
      - {series: 'quorate_set_able{namespace="n",election="l",pod="a"}', values: '1x20'}
      - {series: 'quorate_other_cluster_candidates{namespace="n",election="l",pod="a",state="able"}', values: '1x20'}
      - {series: 'quorate_observed_leader{namespace="n",election="l",pod="a"}', values: '1x15 0x4'}
      - {series: 'quorate_set_leaderless_seconds{namespace="n",election="l",pod="a"}', values: '0x15 60+60x4'}
    promql_expr_test:
      - expr: 'group by (alertname, namespace) (count_over_time(ALERTS{alertstate="firing",alertname!="QuorateMetricsAbsent"}[1h]))'
        eval_time: 15m
        exp_samples: []
      - expr: 'group by (alertname, namespace) (count_over_time(ALERTS{alertstate="firing",alertname!="QuorateMetricsAbsent"}[1h]))'
        eval_time: 19m
        exp_samples:
          - {labels: '{alertname="QuorateNoLeader",namespace="n"}', value: 1}

  - name: the warning outlasts every window and the replacement of the only pod, and ends when the other cluster is back
    interval: 1m
    input_series:
      - {series: 'quorate_other_cluster_candidates{namespace="n",election="l",pod="a",state="able"}', values: '2x9 0x69 stale'}
      - {series: 'quorate_set_able{namespace="n",election="l",pod="a"}', values: '1x79 stale'}
      - {series: 'quorate_other_cluster_candidates{namespace="n",election="l",pod="b",state="able"}', values: '_x83 0x6 1x4'}
      - {series: 'quorate_set_able{namespace="n",election="l",pod="b"}', values: '_x83 1x11'}
    promql_expr_test:
      - expr: 'group by (alertname, namespace) (ALERTS{alertstate="firing",alertname!="QuorateMetricsAbsent"})'
        eval_time: 19m
        exp_samples: []
      - expr: 'group by (alertname, namespace) (ALERTS{alertstate="firing",alertname!="QuorateMetricsAbsent"})'
        eval_time: 21m
        exp_samples:
          - {labels: '{alertname="QuorateNoStandbyCluster",namespace="n"}', value: 1}
      - expr: 'group by (alertname, namespace) (ALERTS{alertstate="firing",alertname!="QuorateMetricsAbsent"})'
        eval_time: 82m
        exp_samples:
          - {labels: '{alertname="QuorateNoStandbyCluster",namespace="n"}', value: 1}
      - expr: 'group by (alertname, namespace) (ALERTS{alertstate="firing",alertname!="QuorateMetricsAbsent"})'
        eval_time: 84m
        exp_samples:
          - {labels: '{alertname="QuorateNoStandbyCluster",namespace="n"}', value: 1}
      - expr: 'group by (alertname, namespace) (ALERTS{alertstate="firing",alertname!="QuorateMetricsAbsent"})'
        eval_time: 89m
        exp_samples:
          - {labels: '{alertname="QuorateNoStandbyCluster",namespace="n"}', value: 1}
      - expr: 'group by (alertname, namespace) (ALERTS{alertstate="firing",alertname!="QuorateMetricsAbsent"})'
        eval_time: 93m
        exp_samples: []

  - name: only a cluster that was there, and stays away or unable, is missed
    interval: 1m
    input_series:
      - {series: 'quorate_other_cluster_candidates{namespace="alone",election="l",pod="a",state="able"}', values: '0x30'}
      - {series: 'quorate_set_able{namespace="alone",election="l",pod="a"}', values: '1x30'}
      - {series: 'quorate_other_cluster_candidates{namespace="renamed",election="l",pod="a",state="able"}', values: '0 1 1 1 0x26'}
      - {series: 'quorate_set_able{namespace="renamed",election="l",pod="a"}', values: '1x30'}
      - {series: 'quorate_other_cluster_candidates{namespace="restarted",election="l",pod="a",state="able"}', values: '1x9 0x4 1x15'}
      - {series: 'quorate_set_able{namespace="restarted",election="l",pod="a"}', values: '1x30'}
      - {series: 'quorate_other_cluster_candidates{namespace="cut-off",election="l",pod="a",state="able"}', values: '1x9 0x20'}
      - {series: 'quorate_set_able{namespace="cut-off",election="l",pod="a"}', values: '1x9 0x20'}
      - {series: 'quorate_other_cluster_candidates{namespace="crash-loop",election="l",pod="a",state="able"}', values: '1x9 0 0 1 0 0 1 0 0 1 0 0 1 0 0 1 0 0 1 0 0 1'}
      - {series: 'quorate_set_able{namespace="crash-loop",election="l",pod="a"}', values: '1x30'}
      - {series: 'quorate_other_cluster_candidates{namespace="never-able",election="l",pod="a",state="able"}', values: '0x30'}
      - {series: 'quorate_set_able{namespace="never-able",election="l",pod="a"}', values: '1x30'}
      - {series: 'quorate_other_cluster_candidates{namespace="never-able",election="l",pod="a",state="unable"}', values: '2x30'}
    promql_expr_test:
      - expr: 'group by (alertname, namespace) (count_over_time(ALERTS{alertstate="firing",alertname!="QuorateMetricsAbsent"}[1h]))'
        eval_time: 30m
        exp_samples:
          - {labels: '{alertname="QuorateNoStandbyCluster",namespace="crash-loop"}', value: 1}
          - {labels: '{alertname="QuorateNoStandbyCluster",namespace="never-able"}', value: 1}
