# Tests of the alerts for the election `l` while its voters recover; promtool runs them.
rule_files: [rules.yaml]
evaluation_interval: 1m
tests:
  - name: an epoch reset is a warning only if a leader is back with a higher term
    interval: 1m
    input_series:
      - {series: 'quorate_epoch_resets_total{namespace="grown",election="l",kind="forgotten"}', values: '0 0 1x4'}
      - {series: 'quorate_last_epoch_reset_timestamp_seconds{namespace="grown",election="l",kind="forgotten"}', values: '0 0 110x4'}
      - {series: 'quorate_set_highest_term{namespace="grown",election="l"}', values: '7 7 0 9x3'}
      - {series: 'quorate_epoch_resets_total{namespace="fallen",election="l",kind="forgotten"}', values: '0 0 1x4'}
      - {series: 'quorate_last_epoch_reset_timestamp_seconds{namespace="fallen",election="l",kind="forgotten"}', values: '0 0 110x4'}
      - {series: 'quorate_set_highest_term{namespace="fallen",election="l"}', values: '7 7 0 3 4x2'}
      - {series: 'quorate_epoch_resets_total{namespace="leaderless",election="l",kind="forgotten"}', values: '0 0 1x4'}
      - {series: 'quorate_last_epoch_reset_timestamp_seconds{namespace="leaderless",election="l",kind="forgotten"}', values: '0 0 110x4'}
      - {series: 'quorate_set_highest_term{namespace="leaderless",election="l"}', values: '6 7 0x4'}
      - {series: 'quorate_epoch_resets_total{namespace="unknown",election="l",kind="forgotten"}', values: '0 0 1x4'}
      - {series: 'quorate_last_epoch_reset_timestamp_seconds{namespace="unknown",election="l",kind="forgotten"}', values: '0 0 110x4'}
      - {series: 'quorate_set_highest_term{namespace="unknown",election="l"}', values: '0 0 0 9x3'}
    promql_expr_test:
      - expr: 'count by (namespace, severity) (count_over_time(ALERTS{alertname="QuorateEpochReset",alertstate="firing"}[1h]))'
        eval_time: 6m
        exp_samples:
          - {labels: '{namespace="grown",severity="warning"}', value: 1}
          - {labels: '{namespace="fallen",severity="critical"}', value: 1}
          - {labels: '{namespace="leaderless",severity="critical"}', value: 1}
          - {labels: '{namespace="unknown",severity="critical"}', value: 1}

  - name: the alert about the quorum lasts until a leader is elected, and a short loss fires nothing
    interval: 1m
    input_series:
      - {series: 'quorate_quorum{namespace="long",election="l"}', values: '1x4'}
      - {series: 'quorate_voter_up{namespace="long",election="l",voter="r1"}', values: '1 0 0 1 1'}
      - {series: 'quorate_quorum{namespace="short",election="l"}', values: '1x4'}
      - {series: 'quorate_voter_up{namespace="short",election="l",voter="r1"}', values: '1 1 0 1 1'}
    promql_expr_test:
      - expr: &lost 'count by (namespace) (ALERTS{alertname="QuorateQuorumLost"})'
        eval_time: 3m
        exp_samples: [{labels: '{namespace="long"}', value: 1}]
      - {expr: *lost, eval_time: 4m, exp_samples: []}

  - name: an epoch reset is a warning if the holder has recovered its lease since
    interval: 1m
    input_series:
      - {series: 'quorate_epoch_resets_total{namespace="kept",election="l",kind="forgotten"}', values: '0 0 1x4'}
      - {series: 'quorate_last_epoch_reset_timestamp_seconds{namespace="kept",election="l",kind="forgotten"}', values: '0 0 101x4'}
      - {series: 'quorate_last_recovery_timestamp_seconds{namespace="kept",election="l"}', values: '0 0 100x4'}
      - {series: 'quorate_set_highest_term{namespace="kept",election="l"}', values: '7x6'}
      - {series: 'quorate_epoch_resets_total{namespace="kept-before",election="l",kind="forgotten"}', values: '0 0 2x4'}
      - {series: 'quorate_last_epoch_reset_timestamp_seconds{namespace="kept-before",election="l",kind="forgotten"}', values: '0 0 101x4'}
      - {series: 'quorate_last_recovery_timestamp_seconds{namespace="kept-before",election="l"}', values: '0 0 70x4'}
      - {series: 'quorate_set_highest_term{namespace="kept-before",election="l"}', values: '7 7 0x4'}
    promql_expr_test:
      - expr: 'count by (namespace, severity) (count_over_time(ALERTS{alertname="QuorateEpochReset",alertstate="firing"}[1h]))'
        eval_time: 6m
        exp_samples:
          - {labels: '{namespace="kept",severity="warning"}', value: 1}
          - {labels: '{namespace="kept-before",severity="critical"}', value: 1}

  - name: the work pauses after the term has grown
    interval: 1m
    input_series:
      - {series: 'quorate_epoch_resets_total{election="l",kind="forgotten"}', values: '0 1x5'}
      - {series: 'quorate_last_epoch_reset_timestamp_seconds{election="l",kind="forgotten"}', values: '0 50x5'}
      - {series: 'quorate_set_highest_term{election="l"}', values: '7 9 9 0x3'}
    promql_expr_test:
      - expr: 'group by (severity) (count_over_time(ALERTS{alertname="QuorateEpochReset",alertstate="firing"}[1h]))'
        eval_time: 6m
        exp_samples: [{labels: '{severity="warning"}', value: 1}]

  - name: the pods end after the term has grown
    interval: 1m
    input_series:
      - {series: 'quorate_epoch_resets_total{election="l",kind="forgotten"}', values: '0 1 stale'}
      - {series: 'quorate_last_epoch_reset_timestamp_seconds{election="l",kind="forgotten"}', values: '0 50 stale'}
      - {series: 'quorate_set_highest_term{election="l"}', values: '7 9 stale'}
    promql_expr_test:
      - expr: 'group by (severity) (count_over_time(ALERTS{alertname="QuorateEpochReset",alertstate="firing"}[1h]))'
        eval_time: 6m
        exp_samples: [{labels: '{severity="warning"}', value: 1}]

  - name: the term grew only before the reset
    interval: 1m
    input_series:
      - {series: 'quorate_epoch_resets_total{election="l",kind="forgotten"}', values: '0x2 1x3'}
      - {series: 'quorate_last_epoch_reset_timestamp_seconds{election="l",kind="forgotten"}', values: '0x2 170x3'}
      - {series: 'quorate_set_highest_term{election="l"}', values: '6 7x5'}
    promql_expr_test:
      - expr: 'group by (severity) (count_over_time(ALERTS{alertname="QuorateEpochReset",alertstate="firing"}[1h]))'
        eval_time: 6m
        exp_samples: [{labels: '{severity="critical"}', value: 1}]

  - name: a standby shows the new term before the leader shows the reset
    interval: 1m
    input_series:
      - {series: 'quorate_epoch_resets_total{election="l",kind="forgotten"}', values: '0 0 1x4'}
      - {series: 'quorate_last_epoch_reset_timestamp_seconds{election="l",kind="forgotten"}', values: '0 0 110x4'}
      - {series: 'quorate_set_highest_term{election="l"}', values: '7 9x5'}
    promql_expr_test:
      - expr: 'group by (severity) (count_over_time(ALERTS{alertname="QuorateEpochReset",alertstate="firing"}[1h]))'
        eval_time: 6m
        exp_samples: [{labels: '{severity="warning"}', value: 1}]

  - name: no leader follows a second reset
    interval: 1m
    input_series:
      - {series: 'quorate_epoch_resets_total{election="l",kind="forgotten"}', values: '0 1 1 2x3'}
      - {series: 'quorate_last_epoch_reset_timestamp_seconds{election="l",kind="forgotten"}', values: '0 50 50 170x3'}
      - {series: 'quorate_set_highest_term{election="l"}', values: '7 9 9 0x3'}
    promql_expr_test:
      - expr: 'group by (severity) (count_over_time(ALERTS{alertname="QuorateEpochReset",alertstate="firing"}[30s]))'
        eval_time: 6m
        exp_samples: [{labels: '{severity="critical"}', value: 1}]

  - name: failed scrapes make increase() fluctuate, which is no further reset
    interval: 1m
    input_series:
      - {series: 'quorate_epoch_resets_total{election="l",kind="forgotten"}', values: '0 1x4 _ 1x4 _ 1x25'}
      - {series: 'quorate_last_epoch_reset_timestamp_seconds{election="l",kind="forgotten"}', values: '0 50x4 _ 50x4 _ 50x25'}
      - {series: 'quorate_set_highest_term{election="l"}', values: '7 9x36'}
    promql_expr_test:
      - expr: 'group by (severity) (count_over_time(ALERTS{alertname="QuorateEpochReset",alertstate="firing"}[1h]))'
        eval_time: 35m
        exp_samples: [{labels: '{severity="warning"}', value: 1}]

  - name: neither failed scrapes nor a restart are a further reset
    interval: 1m
    input_series:
      - {series: 'quorate_epoch_resets_total{election="l",kind="forgotten"}', values: '0 1x4 _ 1x4 0x26'}
      - {series: 'quorate_last_epoch_reset_timestamp_seconds{election="l",kind="forgotten"}', values: '0 50x4 _ 50x4 0x26'}
      - {series: 'quorate_set_highest_term{election="l"}', values: '7 9x36'}
    promql_expr_test:
      - expr: 'group by (severity) (count_over_time(ALERTS{alertname="QuorateEpochReset",alertstate="firing"}[1h]))'
        eval_time: 35m
        exp_samples: [{labels: '{severity="warning"}', value: 1}]

  - name: no leader follows a second reset, which a restarted process counts as its first
    interval: 1m
    input_series:
      - {series: 'quorate_epoch_resets_total{election="l",kind="forgotten"}', values: '0 1x6'}
      - {series: 'quorate_last_epoch_reset_timestamp_seconds{election="l",kind="forgotten"}', values: '0 50 50 170x4'}
      - {series: 'quorate_set_highest_term{election="l"}', values: '7 9 9 0x4'}
    promql_expr_test:
      - expr: 'group by (severity) (count_over_time(ALERTS{alertname="QuorateEpochReset",alertstate="firing"}[30s]))'
        eval_time: 6m
        exp_samples: [{labels: '{severity="critical"}', value: 1}]

  - name: the term falls at a second reset, which a restarted process counts as its first
    interval: 1m
    input_series:
      - {series: 'quorate_epoch_resets_total{election="l",kind="forgotten"}', values: '0 1x4 0 0 1x8'}
      - {series: 'quorate_last_epoch_reset_timestamp_seconds{election="l",kind="forgotten"}', values: '0 50x4 0 0 470x8'}
      - {series: 'quorate_set_highest_term{election="l"}', values: '7 9x6 3x8'}
    promql_expr_test:
      - expr: 'group by (severity) (count_over_time(ALERTS{alertname="QuorateEpochReset",alertstate="firing"}[30s]))'
        eval_time: 13m
        exp_samples: [{labels: '{severity="critical"}', value: 1}]

  - name: the events of a young process are counted exactly
    interval: 1m
    input_series:
      - {series: 'quorate_epoch_resets_total{election="l",kind="forgotten"}', values: '2 2 3x5'}
      - {series: 'quorate_start_timestamp_seconds{election="l"}', values: '0x7'}
    promql_expr_test:
      - {expr: 'sum(quorate:epoch_resets)', eval_time: 6m, exp_samples: [{labels: '{}', value: 3}]}

  - name: an event with a future time does not count again at that time
    interval: 1m
    input_series:
      - {series: 'quorate_clock_trips_total{election="l"}', values: '0 1x50'}
      - {series: 'quorate_last_clock_trip_timestamp_seconds{election="l"}', values: '0 2400x50'}
    promql_expr_test:
      - {expr: 'ALERTS{alertname="QuorateClockTrip"}', eval_time: 42m, exp_samples: []}

  - name: crashes add up although each restarted candidate knows only the last one
    interval: 1m
    input_series:
      - {series: 'quorate_churn_timestamp_seconds{election="l",rank="1"}', values: '0x20 1250 1310 1370 1430 1490x20'}
      - {series: 'quorate_churn_term{election="l"}', values: '0x20 1 2 3 4 5x20'}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname="QuorateLeaseChurn"})', eval_time: 26m, exp_samples: [{labels: '{}', value: 1}]}
      - {expr: 'sum(quorate:lease_churn)', eval_time: 42m, exp_samples: [{labels: '{}', value: 0}]}
