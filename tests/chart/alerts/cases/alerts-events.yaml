# Tests of the alerts that count events, with ClockTrip.window=10s and VoterAmnesia.threshold=3; promtool runs them.
rule_files: [rules.yaml]
evaluation_interval: 1m
tests:
  - name: a host was suspended for longer than the window
    interval: 1m
    input_series:
      - {series: 'quorate_overruns_total{election="l"}', values: '0 stale _x19 1'}
      - {series: 'quorate_last_overrun_timestamp_seconds{election="l"}', values: '0 stale _x19 1250'}
    promql_expr_test:
      - expr: 'group by (election) (count_over_time(ALERTS{alertname="QuorateOverrun",alertstate="firing"}[1h]))'
        eval_time: 21m
        exp_samples: [{labels: '{election="l"}', value: 1}]

  - name: the window holds only one scrape
    interval: 1m
    input_series:
      - {series: 'quorate_clock_trips_total{election="l"}', values: '0 1'}
      - {series: 'quorate_last_clock_trip_timestamp_seconds{election="l"}', values: '0 55'}
    promql_expr_test:
      - expr: 'group by (election) (count_over_time(ALERTS{alertname="QuorateClockTrip",alertstate="firing"}[1h]))'
        eval_time: 1m
        exp_samples: [{labels: '{election="l"}', value: 1}]

  - name: three processes count one event each, after their first scrape
    interval: 1m
    input_series:
      - {series: 'quorate_voter_amnesia_total{election="l"}', values: '0 1 0 1 0 1'}
    promql_expr_test:
      - expr: 'group by (election) (count_over_time(ALERTS{alertname="QuorateVoterAmnesia",alertstate="firing"}[1h]))'
        eval_time: 5m
        exp_samples: [{labels: '{election="l"}', value: 1}]

  - name: two events stay below a threshold of three
    interval: 1m
    input_series:
      - {series: 'quorate_voter_amnesia_total{election="l"}', values: '0x3 1 2x15'}
      - {series: 'quorate_last_voter_amnesia_timestamp_seconds{election="l"}', values: '0x3 230 290x15'}
    promql_expr_test:
      - expr: 'group by (election) (count_over_time(ALERTS{alertname="QuorateVoterAmnesia",alertstate="firing"}[1h]))'
        eval_time: 20m
        exp_samples: []

  - name: an event happens before Prometheus first scrapes an old process
    interval: 1m
    input_series:
      - {series: 'quorate_epoch_resets_total{election="l",kind="forgotten"}', values: '_ 1x2'}
      - {series: 'quorate_last_epoch_reset_timestamp_seconds{election="l",kind="forgotten"}', values: '_ 50x2'}
    promql_expr_test:
      - expr: 'group by (election) (count_over_time(ALERTS{alertname="QuorateEpochReset",alertstate="firing"}[1h]))'
        eval_time: 3m
        exp_samples: [{labels: '{election="l"}', value: 1}]

  - name: the last event was before the window
    interval: 1m
    input_series:
      - {series: 'quorate_overruns_total{election="l"}', values: '_x17 1x2'}
      - {series: 'quorate_last_overrun_timestamp_seconds{election="l"}', values: '_x17 50x2'}
    promql_expr_test:
      - expr: 'group by (election) (count_over_time(ALERTS{alertname="QuorateOverrun",alertstate="firing"}[1h]))'
        eval_time: 19m
        exp_samples: []

  - name: a clock that once jumped ahead does not keep the alert firing
    interval: 1m
    input_series:
      - {series: 'quorate_clock_trips_total{election="l"}', values: '1x2'}
      - {series: 'quorate_last_clock_trip_timestamp_seconds{election="l"}', values: '90000x2'}
    promql_expr_test:
      - expr: 'group by (election) (count_over_time(ALERTS{alertname="QuorateClockTrip",alertstate="firing"}[1h]))'
        eval_time: 2m
        exp_samples: []
