# Tests of the alerts in a store that has the series of several clusters; promtool runs them. ../situations.rs tests healthy twins.
rule_files: [rules.yaml]
evaluation_interval: 1m
tests:
  - name: two clusters lose sight of each other, and later both lead; a twin in a third one does not count
    interval: 1m
    input_series:
      - {series: 'quorate_other_cluster_candidates{cluster="east",namespace="n",election="l",pod="a",state="able"}', values: '1 1 0x14'}
      - {series: 'quorate_other_cluster_candidates{cluster="west",namespace="n",election="l",pod="a",state="able"}', values: '1 1 0x14'}
      - {series: 'quorate_is_leader{cluster="east",namespace="n",election="l",pod="a"}', values: '1x16'}
      - {series: 'quorate_leader_tenure_seconds{cluster="east",namespace="n",election="l",pod="a"}', values: '60+60x16'}
      - {series: 'quorate_is_leader{cluster="west",namespace="n",election="l",pod="a"}', values: '0x12 1x3'}
      - {series: 'quorate_leader_tenure_seconds{cluster="west",namespace="n",election="l",pod="a"}', values: '0x12 30+60x3'}
      - {series: 'quorate_is_leader{cluster="twin",namespace="n",election="l",pod="a"}', values: '1x16'}
      - {series: 'quorate_leader_tenure_seconds{cluster="twin",namespace="n",election="l",pod="a"}', values: '60+60x16'}
    promql_expr_test:
      - expr: 'count by (election) (count_over_time(ALERTS{alertstate="firing",alertname="QuorateSplitBrain"}[1h]))'
        eval_time: 12m
        exp_samples: []
      - expr: 'count by (cluster, election) (ALERTS{alertstate="firing",alertname="QuorateSplitBrain"})'
        eval_time: 13m
        exp_samples:
          - {labels: '{election="l"}', value: 1}
      # The six hours do not run out while the alert fires.
      - {expr: 'count(quorate:spans_clusters)', eval_time: 15m, exp_samples: [{labels: '{}', value: 2}]}

  - name: two clusters lead the same election of an injected set
    interval: 1m
    input_series:
      - {series: 'quorate_other_cluster_candidates{cluster="east",namespace="n",election="set",pod="a",quorate_dev_release="release",state="able"}', values: '1 0x4'}
      - {series: 'quorate_set_size{cluster="east",namespace="n",election="set",pod="a",quorate_dev_release="release"}', values: '1x5'}
      - {series: 'quorate_set_led{cluster="east",namespace="n",election="set",pod="a",quorate_dev_release="release"}', values: '1x5'}
      - {series: 'quorate_is_leader{cluster="east",namespace="n",election="shard-0",pod="a",quorate_dev_release="release"}', values: '1x5'}
      - {series: 'quorate_leader_tenure_seconds{cluster="east",namespace="n",election="shard-0",pod="a",quorate_dev_release="release"}', values: '60+60x5'}
      - {series: 'quorate_other_cluster_candidates{cluster="west",namespace="n",election="set",pod="a",quorate_dev_release="release",state="able"}', values: '1 0x4'}
      - {series: 'quorate_set_size{cluster="west",namespace="n",election="set",pod="a",quorate_dev_release="release"}', values: '1x5'}
      - {series: 'quorate_set_led{cluster="west",namespace="n",election="set",pod="a",quorate_dev_release="release"}', values: '1x5'}
      - {series: 'quorate_is_leader{cluster="west",namespace="n",election="shard-0",pod="a",quorate_dev_release="release"}', values: '1x5'}
      - {series: 'quorate_leader_tenure_seconds{cluster="west",namespace="n",election="shard-0",pod="a",quorate_dev_release="release"}', values: '60+60x5'}
    promql_expr_test:
      - expr: 'count by (cluster, election) (ALERTS{alertstate="firing",alertname="QuorateSplitBrain"})'
        eval_time: 4m
        exp_samples:
          - {labels: '{election="set"}', value: 1}
          - {labels: '{election="shard-0"}', value: 1}

  - name: the only pod stops responding and is then deleted, which neither restarts nor doubles the alert
    interval: 1m
    input_series:
      - {series: 'quorate_is_leader{cluster="east",namespace="n",election="l",pod="a"}', values: '1 1 stale'}
      - {series: 'up{cluster="east",namespace="n",pod="a"}', values: '1 1 0 0 0 stale'}
    promql_expr_test:
      - expr: 'count by (cluster) (ALERTS{alertstate="firing",alertname="QuorateMetricsAbsent"})'
        eval_time: 7m
        exp_samples:
          - {labels: '{cluster="east"}', value: 1}
      - expr: 'count by (cluster) (count_over_time(ALERTS{alertstate="firing",alertname="QuorateMetricsAbsent"}[1h]))'
        eval_time: 12m
        exp_samples:
          - {labels: '{cluster="east"}', value: 1}

  - name: a pod stays down next to a twin, and a third cluster uninstalls its release
    interval: 1m
    input_series:
      - {series: 'quorate_is_leader{cluster="east",namespace="n",election="l",pod="a"}', values: '1 1 stale'}
      - {series: 'up{cluster="east",namespace="n",pod="a"}', values: '1 1 0x25'}
      - {series: 'quorate_is_leader{cluster="twin",namespace="n",election="l",pod="a"}', values: '1x27'}
      - {series: 'quorate_is_leader{cluster="retired",namespace="n",election="l",pod="a"}', values: '1 1 stale'}
      - {series: 'up{cluster="retired",namespace="n",pod="a"}', values: '1 1 stale'}
    promql_expr_test:
      - expr: 'count by (cluster) (ALERTS{alertstate="firing",alertname="QuorateMetricsAbsent"})'
        eval_time: 25m
        exp_samples:
          - {labels: '{cluster="east"}', value: 1}

  - name: a pod is in a crash loop, next to a healthy twin with the same `pod` and `instance`
    interval: 15s
    input_series:
      - {series: 'quorate_is_leader{cluster="east",namespace="n",election="l",pod="a"}', values: '1x40 stale _x13 1x1 stale _x13 1x1 stale _x13 1x1 stale _x13 1x1 stale _x13 1x1 stale _x13 1x1 stale _x13 1x1'}
      - {series: 'up{cluster="east",namespace="n",pod="a"}', values: '1x40 0x13 1x1 0x13 1x1 0x13 1x1 0x13 1x1 0x13 1x1 0x13 1x1 0x13 1x1'}
      - {series: 'quorate_is_leader{cluster="twin",namespace="n",election="l",pod="a"}', values: '1x120'}
      - {series: 'up{cluster="twin",namespace="n",pod="a"}', values: '1x120'}
    promql_expr_test:
      - expr: 'count by (cluster) (ALERTS{alertstate="firing",alertname="QuorateMetricsAbsent"})'
        eval_time: 30m
        exp_samples:
          - {labels: '{cluster="east"}', value: 1}

  - name: a pod is in a crash loop, and another has been down for long, next to a healthy twin of the latter
    interval: 15s
    input_series:
      - {series: 'quorate_is_leader{cluster="east",namespace="n",election="l",pod="a"}', values: '1x40 stale _x13 1x1 stale _x13 1x1 stale _x13 1x1 stale _x13 1x1 stale _x13 1x1 stale _x13 1x1 stale _x13 1x1 stale _x13 1x1 stale _x13 1x1 stale _x13 1x1'}
      - {series: 'up{cluster="east",namespace="n",pod="a"}', values: '1x40 0x13 1x1 0x13 1x1 0x13 1x1 0x13 1x1 0x13 1x1 0x13 1x1 0x13 1x1 0x13 1x1 0x13 1x1 0x13 1x1'}
      - {series: 'quorate_is_leader{cluster="east",namespace="n",election="l",pod="b"}', values: '0x40 stale'}
      - {series: 'up{cluster="east",namespace="n",pod="b"}', values: '1x40 0x160'}
      - {series: 'quorate_is_leader{cluster="twin",namespace="n",election="l",pod="b"}', values: '1x200'}
      - {series: 'up{cluster="twin",namespace="n",pod="b"}', values: '1x200'}
    promql_expr_test:
      - expr: 'count by (cluster) (ALERTS{alertstate="firing",alertname="QuorateMetricsAbsent"})'
        eval_time: 45m
        exp_samples:
          - {labels: '{cluster="east"}', value: 1}

  - name: the injector is down in one cluster
    interval: 1m
    input_series:
      - {series: 'up{cluster="east",namespace="n",pod="release-quorate-injector-a"}', values: '1 0x5'}
      - {series: 'up{cluster="west",namespace="n",pod="release-quorate-injector-a"}', values: '1x6'}
    promql_expr_test:
      - expr: 'count by (cluster) (ALERTS{alertstate="firing",alertname="QuorateInjectorDown"})'
        eval_time: 5m
        exp_samples:
          - {labels: '{cluster="east"}', value: 1}

  - name: kube-state-metrics overrules failed scrapes of the injector, although it lacks the label
    interval: 1m
    input_series:
      - {series: 'up{cluster="east",namespace="n",pod="release-quorate-injector-a"}', values: '1 0x5'}
      - {series: 'kube_deployment_status_replicas_available{namespace="n",deployment="release-quorate-injector"}', values: '1x6'}
    promql_expr_test:
      - expr: 'count by (cluster) (ALERTS{alertstate="firing",alertname="QuorateInjectorDown"})'
        eval_time: 5m
        exp_samples: []

  - name: kube-state-metrics overrules failed scrapes of the injector, although it alone has the label
    interval: 1m
    input_series:
      - {series: 'up{namespace="n",pod="release-quorate-injector-a"}', values: '1 0x5'}
      - {series: 'kube_deployment_status_replicas_available{cluster="east",namespace="n",deployment="release-quorate-injector"}', values: '1x6'}
    promql_expr_test:
      - {expr: 'ALERTS{alertname="QuorateInjectorDown"}', eval_time: 5m, exp_samples: []}

  - name: two leaders whose collectors each scrape localhost
    interval: 1m
    input_series:
      - {series: 'quorate_is_leader{namespace="n",election="l",instance="localhost:9797",k8s_pod_name="a"}', values: 1x2}
      - {series: 'quorate_leader_tenure_seconds{namespace="n",election="l",instance="localhost:9797",k8s_pod_name="a"}', values: 60+60x2}
      - {series: 'quorate_is_leader{namespace="n",election="l",instance="localhost:9797",k8s_pod_name="b"}', values: 1x2}
      - {series: 'quorate_leader_tenure_seconds{namespace="n",election="l",instance="localhost:9797",k8s_pod_name="b"}', values: 60+60x2}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname="QuorateSplitBrain"})', eval_time: 2m, exp_samples: [{labels: '{}', value: 1}]}

  - name: the series of a healthy injector get the label
    interval: 1m
    input_series:
      - {series: 'up{namespace="n",pod="release-quorate-injector-a"}', values: '1 stale'}
      - {series: 'up{cluster="east",namespace="n",pod="release-quorate-injector-a"}', values: '_ 1x5'}
    promql_expr_test:
      - {expr: 'ALERTS{alertname="QuorateInjectorDown"}', eval_time: 5m, exp_samples: []}
