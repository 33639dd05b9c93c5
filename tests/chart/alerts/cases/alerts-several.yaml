# Tests of the alerts that the chart renders for a set of elections called `l` with a ttl of 10 s, as far as they differ from those of
# a single one; promtool runs them.
rule_files: [rules.yaml]
evaluation_interval: 15s
tests:
  - name: a quiet set fires nothing
    interval: 15s
    input_series:
      - {series: 'quorate_set_size{namespace="n",election="l",pod="a"}', values: '64x120'}
      - {series: 'quorate_set_size{namespace="n",election="l",pod="b"}', values: '64x120'}
      - {series: 'quorate_set_led{namespace="n",election="l",pod="a"}', values: '32x120'}
      - {series: 'quorate_set_led{namespace="n",election="l",pod="b"}', values: '32x120'}
      - {series: 'quorate_set_leaderless_seconds{namespace="n",election="l",pod="a"}', values: '0x120'}
      - {series: 'quorate_set_leaderless_seconds{namespace="n",election="l",pod="b"}', values: '0x120'}
      - {series: 'quorate_transitions_total{reason="elected_released",namespace="n",election="l",pod="a"}', values: '32x120'}
    promql_expr_test:
      - {expr: 'ALERTS', eval_time: 25m, exp_samples: []}

  - name: one election has no leader for two minutes, and another one lacks it for a moment at one candidate
    interval: 15s
    input_series:
      - {series: 'quorate_set_leaderless_seconds{namespace="n",election="l",pod="a"}', values: '0 0 0 0+15x8 0x40'}
      - {series: 'quorate_set_leaderless_seconds{namespace="n",election="l",pod="b"}', values: '900 900 900 0+15x8 900x40'}
    alert_rule_test:
      - {eval_time: 30s, alertname: QuorateNoLeader}
      - eval_time: 2m30s
        alertname: QuorateNoLeader
        exp_alerts:
          - exp_labels: {severity: critical, namespace: n, election: l}
            exp_annotations:
              summary: An election has no leader.
              description: No candidate of n/l sees a leader for each election. One has had none for 1m 45s.
              runbook: docs/reference/alerts.md#quoratenoleader
      - {eval_time: 6m, alertname: QuorateNoLeader}

  - name: a handover between two scrapes is not a split brain, and what stays is
    interval: 15s
    input_series:
      - {series: 'quorate_set_size{namespace="n",election="l",pod="a"}', values: '64x60'}
      - {series: 'quorate_set_led{namespace="n",election="l",pod="a"}', values: '32x60'}
      - {series: 'quorate_set_led{namespace="n",election="l",pod="b"}', values: '33 33 32x10 33x40'}
    alert_rule_test:
      - {eval_time: 1m, alertname: QuorateSplitBrain}
      - eval_time: 8m
        alertname: QuorateSplitBrain
        exp_alerts:
          - exp_labels: {severity: critical, namespace: n, election: l}
            exp_annotations:
              summary: More than one candidate leads.
              description: 65 leaders of n/l were seen at the same time, more than one per election.
              runbook: docs/reference/alerts.md#quoratesplitbrain

  - name: one candidate is left, and then none is scraped
    interval: 15s
    input_series:
      - {series: 'quorate_set_size{namespace="n",election="l",pod="a"}', values: '64x80 stale'}
    alert_rule_test:
      - eval_time: 15m
        alertname: QuorateNoStandby
        exp_alerts:
          - exp_labels: {severity: warning, namespace: n, election: l}
            exp_annotations:
              summary: There is no standby.
              description: At most one candidate of n/l is running and able to lead. If the leader ends, nobody may take over.
              runbook: docs/reference/alerts.md#quoratenostandby
      - eval_time: 30m
        alertname: QuorateMetricsAbsent
        exp_alerts:
          - exp_labels: {severity: critical, namespace: n, election: l}
            exp_annotations:
              summary: The candidates are down, in a crash loop, or not scraped.
              description: No candidate of election l responds to scrapes, or only briefly, as in a crash loop. The work may have stopped without any other alert.
              runbook: docs/reference/alerts.md#quoratemetricsabsent

  # Processes that restart and pods that come and go, in the form of alerts-restarts.yaml.
  - name: all candidates of a set restart before they have counted a minute without a leader
    interval: 15s
    input_series:
      - {series: 'quorate_set_leaderless_seconds{namespace="n",election="l",pod="a"}', values: '0 15 30 stale _x8 0 15 30 stale _x8 0 15 30 stale _x8 0 15 30 stale _x8'}
      - {series: 'quorate_set_leaderless{namespace="n",election="l",pod="a"}', values: '64 64 64 stale _x8 64 64 64 stale _x8 64 64 64 stale _x8 64 64 64 stale _x8'}
    promql_expr_test:
      - expr: &fired 'group by (alertname) (count_over_time(ALERTS{alertstate="firing",alertname!="QuorateMetricsAbsent"}[2h]))'
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="QuorateNoLeader"}', value: 1}

  - name: all candidates of a set crash, and only one is scraped again now and then
    interval: 15s
    input_series:
      - {series: 'quorate_set_size{namespace="n",election="l",pod="a"}', values: '64x7 stale'}
      - {series: 'quorate_set_leaderless{namespace="n",election="l",pod="a"}', values: '0x7 stale'}
      - {series: 'quorate_set_size{namespace="n",election="l",pod="b"}', values: '64x7 stale _ 64 64 stale _x8 64 64 stale'}
      - {series: 'quorate_set_leaderless{namespace="n",election="l",pod="b"}', values: '0x7 stale _ 64 64 stale _x8 64 64 stale'}
    promql_expr_test:
      - {expr: *fired, eval_time: 3m15s, exp_samples: []}
      - {expr: *fired, eval_time: 3m30s, exp_samples: [{labels: '{alertname="QuorateNoLeader"}', value: 1}]}

  - name: for three minutes of a rollout, other elections are on their way at each scrape
    interval: 15s
    input_series:
      - {series: 'quorate_set_size{namespace="n",election="l",pod="a"}', values: '5000x30'}
      - {series: 'quorate_set_leaderless{namespace="n",election="l",pod="a"}', values: '0x4 256x11 0x13'}
    promql_expr_test:
      - {expr: *fired, eval_time: 7m, exp_samples: []}

  - name: new candidates of a set see no leaders at first
    interval: 15s
    input_series:
      - {series: 'quorate_set_leaderless{namespace="n",election="l",pod="a"}', values: '64 64 0x60 stale'}
      - {series: 'quorate_set_leaderless{namespace="n",election="l",pod="b"}', values: '_x60 64 3 0x60'}
    promql_expr_test:
      - expr: *fired
        eval_time: 30m
        exp_samples: []

  - name: in a long rollout each pod is still listed after its replacement has taken over
    interval: 15s
    input_series:
      - {series: 'quorate_set_size{namespace="n",election="l",pod="a"}', values: '64x20'}
      - {series: 'quorate_set_led{namespace="n",election="l",pod="a"}', values: '64x5 stale'}
      - {series: 'quorate_set_led{namespace="n",election="l",pod="b"}', values: '_x3 64x5 stale'}
      - {series: 'quorate_set_led{namespace="n",election="l",pod="c"}', values: '_x6 64x5 stale'}
      - {series: 'quorate_set_led{namespace="n",election="l",pod="d"}', values: '_x9 64x5 stale'}
      - {series: 'quorate_set_led{namespace="n",election="l",pod="e"}', values: '_x12 64x5 stale'}
    promql_expr_test:
      - expr: *fired
        eval_time: 5m
        exp_samples: []

  - name: the only standby of a set comes up for half a minute every three minutes
    interval: 15s
    input_series:
      - {series: 'quorate_set_size{namespace="n",election="l",pod="a"}', values: '64x80'}
      - {series: 'quorate_set_size{namespace="n",election="l",pod="b"}', values: '64 64 stale _x9 64 64 stale _x9 64 64 stale _x9 64 64 stale _x9 64 64 stale _x9 64 64 stale _x9 64 64 stale _x9'}
    promql_expr_test:
      - expr: *fired
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="QuorateNoStandby"}', value: 1}

  - name: in one pod some shard is always starting; in another one shard of many stays unready
    interval: 1m
    input_series:
      - {series: 'quorate_work_state{namespace="n",election="l",pod="a",state="starting"}', values: '1x10'}
      - {series: 'quorate_work_not_ready_seconds{namespace="n",election="l",pod="a"}', values: '20x10'}
      - {series: 'quorate_work_state{namespace="n",election="l",pod="b",state="ready"}', values: '30x10'}
      - {series: 'quorate_work_state{namespace="n",election="l",pod="b",state="unready"}', values: '1x10'}
      - {series: 'quorate_work_not_ready_seconds{namespace="n",election="l",pod="b"}', values: '0+60x10'}
    promql_expr_test:
      - expr: 'group by (pod, state) (count_over_time(ALERTS{alertname="QuorateWorkNotReady"}[1h]))'
        eval_time: 10m
        exp_samples: [{labels: '{pod="b",state="unready"}', value: 1}]
