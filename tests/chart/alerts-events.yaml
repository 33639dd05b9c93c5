# Tests of the alerts that count events, with ClockTrip.window=10s and VoterAmnesia.threshold=3; promtool runs them.
rule_files: [rules.yaml]
evaluation_interval: 1m
tests:
  - name: a host was suspended for longer than the window
    interval: 1m
    input_series:
      - {series: 'quorate_overruns_total{election="l"}', values: '0 stale _x19 1'}
      - {series: 'quorate_start_timestamp_seconds{election="l"}', values: '-9000 stale _x19 -9000'}
    promql_expr_test:
      - expr: 'group by (election) (count_over_time(ALERTS{alertname="QuorateOverrun",alertstate="firing"}[1h]))'
        eval_time: 21m
        exp_samples: [{labels: '{election="l"}', value: 1}]

  - name: the window holds only one scrape
    interval: 1m
    input_series:
      - {series: 'quorate_clock_trips_total{election="l"}', values: '0 1'}
      - {series: 'quorate_start_timestamp_seconds{election="l"}', values: '-9000x1'}
    promql_expr_test:
      - expr: 'group by (election) (count_over_time(ALERTS{alertname="QuorateClockTrip",alertstate="firing"}[1h]))'
        eval_time: 1m
        exp_samples: [{labels: '{election="l"}', value: 1}]

  - name: three processes count one event each
    interval: 1m
    input_series:
      - {series: 'quorate_voter_amnesia_total{election="l"}', values: '1x2'}
      - {series: 'quorate_start_timestamp_seconds{election="l"}', values: '0 50 110'}
    promql_expr_test:
      - expr: 'group by (election) (count_over_time(ALERTS{alertname="QuorateVoterAmnesia",alertstate="firing"}[1h]))'
        eval_time: 2m
        exp_samples: [{labels: '{election="l"}', value: 1}]

  - name: a candidate exports no start time
    interval: 1m
    input_series:
      - {series: 'quorate_epoch_resets_total{election="l",kind="forgotten"}', values: '_ 1x2'}
    promql_expr_test:
      - expr: 'group by (election) (count_over_time(ALERTS{alertname="QuorateEpochReset",alertstate="firing"}[1h]))'
        eval_time: 3m
        exp_samples: [{labels: '{election="l"}', value: 1}]
