# Tests of the alerts for the election `l` with processes that restart and pods that come and go; promtool runs them.
# Each case lists all alerts that have fired at any time, except QuorateMetricsAbsent: most cases leave out its series.
# `stale` is a failed scrape, or the end of a pod.
rule_files: [rules.yaml]
evaluation_interval: 15s
tests:
  - name: an installation, and at once a rollout that hands over three times
    interval: 15s
    input_series:
      - {series: 'quorate_epoch_resets_total{namespace="n",election="l",pod="a",kind="first"}', values: '1x11 stale'}
      - {series: 'quorate_elections_total{namespace="n",election="l",pod="a",result="won"}', values: '1x11 stale'}
      - {series: 'quorate_elections_total{namespace="n",election="l",pod="b",result="won"}', values: '0x11 1 1 stale'}
      - {series: 'quorate_elections_total{namespace="n",election="l",pod="c",result="won"}', values: '0x13 1 1 stale'}
      - {series: 'quorate_elections_total{namespace="n",election="l",pod="x",result="won"}', values: '_x12 0 0 0 0 1x104'}
      - {series: 'quorate_term{namespace="n",election="l",pod="a"}', values: '10x11 stale'}
      - {series: 'quorate_quorum{namespace="n",election="l",pod="a"}', values: '2x170'}
      - {series: 'quorate_term{namespace="n",election="l",pod="b"}', values: '10x11 20 20 stale'}
      - {series: 'quorate_quorum{namespace="n",election="l",pod="b"}', values: '2x170'}
      - {series: 'quorate_term{namespace="n",election="l",pod="c"}', values: '10x11 20 20 30 30 stale'}
      - {series: 'quorate_quorum{namespace="n",election="l",pod="c"}', values: '2x170'}
      - {series: 'quorate_term{namespace="n",election="l",pod="x"}', values: '_x12 20 20 30 30 40x104'}
      - {series: 'quorate_quorum{namespace="n",election="l",pod="x"}', values: '2x170'}
    promql_expr_test:
      - expr: &fired 'group by (alertname) (count_over_time(ALERTS{alertstate="firing",alertname!="QuorateMetricsAbsent"}[2h]))'
        eval_time: 30m
        exp_samples: []

  - name: Prometheus begins to scrape a process that has run for days, and one scrape fails
    interval: 15s
    input_series:
      - {series: 'quorate_elections_total{namespace="n",election="l",pod="a",result="won"}', values: '9x20 stale 9x100'}
      - {series: 'quorate_overruns_total{namespace="n",election="l",pod="a"}', values: '9x20 stale 9x100'}
      - {series: 'quorate_clock_trips_total{namespace="n",election="l",pod="a",kind="stood"}', values: '9x20 stale 9x100'}
      - {series: 'quorate_voter_amnesia_total{namespace="n",election="l",pod="a",voter="r1"}', values: '9x20 stale 9x100'}
      - {series: 'quorate_epoch_resets_total{namespace="n",election="l",pod="a",kind="forgotten"}', values: '9x20 stale 9x100'}
      - {series: 'quorate_start_timestamp_seconds{namespace="n",election="l",pod="a"}', values: '-500000x20 stale -500000x100'}
    promql_expr_test:
      - expr: *fired
        eval_time: 30m
        exp_samples: []

  - name: a process restarts long after its events
    interval: 15s
    input_series:
      - {series: 'quorate_elections_total{namespace="n",election="l",pod="a",result="won"}', values: '9x20 0x100'}
      - {series: 'quorate_overruns_total{namespace="n",election="l",pod="a"}', values: '9x20 0x100'}
      - {series: 'quorate_clock_trips_total{namespace="n",election="l",pod="a",kind="stood"}', values: '9x20 0x100'}
      - {series: 'quorate_voter_amnesia_total{namespace="n",election="l",pod="a",voter="r1"}', values: '9x20 0x100'}
      - {series: 'quorate_epoch_resets_total{namespace="n",election="l",pod="a",kind="forgotten"}', values: '9x20 0x100'}
      - {series: 'quorate_start_timestamp_seconds{namespace="n",election="l",pod="a"}', values: '-500000x20 310x100'}
    promql_expr_test:
      - expr: *fired
        eval_time: 30m
        exp_samples: []

  - name: events happen before the only scrape of a new pod
    interval: 15s
    input_series:
      - {series: 'quorate_elections_total{namespace="n",election="l",pod="a",result="won"}', values: '_x8 1 stale'}
      - {series: 'quorate_overruns_total{namespace="n",election="l",pod="a"}', values: '_x8 1 stale'}
      - {series: 'quorate_clock_trips_total{namespace="n",election="l",pod="a",kind="stood"}', values: '_x8 1 stale'}
      - {series: 'quorate_voter_amnesia_total{namespace="n",election="l",pod="a",voter="r1"}', values: '_x8 1 stale'}
      - {series: 'quorate_epoch_resets_total{namespace="n",election="l",pod="a",kind="forgotten"}', values: '_x8 1 stale'}
      - {series: 'quorate_start_timestamp_seconds{namespace="n",election="l",pod="a"}', values: '_x8 110 stale'}
    promql_expr_test:
      - expr: *fired
        eval_time: 5m
        exp_samples:
          - {labels: '{alertname="QuorateClockTrip"}', value: 1}
          - {labels: '{alertname="QuorateEpochReset"}', value: 1}
          - {labels: '{alertname="QuorateOverrun"}', value: 1}
          - {labels: '{alertname="QuorateVoterAmnesia"}', value: 1}
      - {expr: 'ALERTS{alertname="QuorateOverrun"}', eval_time: 18m, exp_samples: []}
      - {expr: 'ALERTS{alertname="QuorateEpochReset"}', eval_time: 33m, exp_samples: []}

  - name: events happen again after a restart, so that the counters stay at 1
    interval: 15s
    input_series:
      - {series: 'quorate_elections_total{namespace="n",election="l",pod="a",result="won"}', values: '1x40'}
      - {series: 'quorate_overruns_total{namespace="n",election="l",pod="a"}', values: '1x40'}
      - {series: 'quorate_clock_trips_total{namespace="n",election="l",pod="a",kind="stood"}', values: '1x40'}
      - {series: 'quorate_voter_amnesia_total{namespace="n",election="l",pod="a",voter="r1"}', values: '1x40'}
      - {series: 'quorate_epoch_resets_total{namespace="n",election="l",pod="a",kind="forgotten"}', values: '1x40'}
      - {series: 'quorate_start_timestamp_seconds{namespace="n",election="l",pod="a"}', values: '-500000x20 305x20'}
    promql_expr_test:
      - expr: *fired
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="QuorateClockTrip"}', value: 1}
          - {labels: '{alertname="QuorateEpochReset"}', value: 1}
          - {labels: '{alertname="QuorateOverrun"}', value: 1}
          - {labels: '{alertname="QuorateVoterAmnesia"}', value: 1}

  - name: all candidates restart every three minutes, and nobody leads
    interval: 15s
    input_series:
      - {series: 'quorate_observed_leader{namespace="n",election="l",pod="a"}', values: '0 0 stale _x9 0 0 stale _x9 0 0 stale _x9 0 0 stale _x9'}
      - {series: 'quorate_observed_leader{namespace="n",election="l",pod="b"}', values: '_ 0 stale _x9 _ 0 stale _x9 _ 0 stale _x9 _ 0 stale _x9'}
    promql_expr_test:
      - expr: *fired
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="QuorateNoLeader"}', value: 1}

  - name: all candidates crash, and the last scrape of one shows the former leader and an earlier pause
    interval: 15s
    input_series:
      - {series: 'quorate_observed_leader{namespace="n",election="l",pod="a"}', values: '1x7 stale _ 0 0 stale _x8 0 0 stale'}
      - {series: 'quorate_paused{namespace="n",election="l",pod="a"}', values: '0x7 stale _ 0 0 stale _x8 0 0 stale'}
      - {series: 'quorate_observed_leader{namespace="n",election="l",pod="b"}', values: '1x7 stale'}
      - {series: 'quorate_paused{namespace="n",election="l",pod="c"}', values: '1 stale'}
    promql_expr_test:
      - {expr: *fired, eval_time: 3m15s, exp_samples: []}
      - {expr: *fired, eval_time: 3m30s, exp_samples: [{labels: '{alertname="QuorateNoLeader"}', value: 1}]}

  - name: all candidates restart every three minutes in a pause
    interval: 15s
    input_series:
      - {series: 'quorate_observed_leader{namespace="n",election="l",pod="a"}', values: '0 0 stale _x9 0 0 stale _x9 0 0 stale _x9 0 0 stale _x9'}
      - {series: 'quorate_paused{namespace="n",election="l",pod="a"}', values: '1 1 stale _x9 1 1 stale _x9 1 1 stale _x9 1 1 stale _x9'}
    promql_expr_test:
      - expr: *fired
        eval_time: 10m
        exp_samples: []

  - name: a leader is killed and replaced, and later the release is removed
    interval: 15s
    input_series:
      - {series: 'quorate_is_leader{namespace="n",election="l",pod="a"}', values: '1x19 stale'}
      - {series: 'quorate_is_leader{namespace="n",election="l",pod="b"}', values: '0x20 1x39 stale'}
      - {series: 'quorate_is_leader{namespace="n",election="l",pod="c"}', values: '_x22 0x38 stale'}
      - {series: 'quorate_leader_tenure_seconds{namespace="n",election="l",pod="a"}', values: '5+15x19 stale'}
      - {series: 'quorate_leader_tenure_seconds{namespace="n",election="l",pod="b"}', values: '0x20 5+15x39 stale'}
      - {series: 'quorate_observed_leader{namespace="n",election="l",pod="a"}', values: '1x19 stale'}
      - {series: 'quorate_observed_leader{namespace="n",election="l",pod="b"}', values: '1x19 0 1x39 stale'}
      - {series: 'quorate_observed_leader{namespace="n",election="l",pod="c"}', values: '_x22 0 1x37 stale'}
    promql_expr_test:
      - expr: *fired
        eval_time: 30m
        exp_samples: []

  - name: a new pod leads next to an old one
    interval: 15s
    input_series:
      - {series: 'quorate_is_leader{namespace="n",election="l",pod="a"}', values: '1x20'}
      - {series: 'quorate_is_leader{namespace="n",election="l",pod="b"}', values: '_x10 1 stale'}
      - {series: 'quorate_leader_tenure_seconds{namespace="n",election="l",pod="a"}', values: '5+15x20'}
      - {series: 'quorate_leader_tenure_seconds{namespace="n",election="l",pod="b"}', values: '_x10 5 stale'}
    promql_expr_test:
      - expr: *fired
        eval_time: 5m
        exp_samples:
          - {labels: '{alertname="QuorateSplitBrain"}', value: 1}

  - name: the only standby comes up for half a minute every three minutes
    interval: 15s
    input_series:
      - {series: 'quorate_is_leader{namespace="n",election="l",pod="a"}', values: '1x80'}
      - {series: 'quorate_is_leader{namespace="n",election="l",pod="b"}', values: '0 0 stale _x9 0 0 stale _x9 0 0 stale _x9 0 0 stale _x9 0 0 stale _x9 0 0 stale _x9 0 0 stale _x9'}
    promql_expr_test:
      - expr: *fired
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="QuorateNoStandby"}', value: 1}

  - name: the only standby is away for five minutes
    interval: 15s
    input_series:
      - {series: 'quorate_is_leader{namespace="n",election="l",pod="a"}', values: '1x120'}
      - {series: 'quorate_is_leader{namespace="n",election="l",pod="b"}', values: '0x40 stale'}
      - {series: 'quorate_is_leader{namespace="n",election="l",pod="c"}', values: '_x60 0x60'}
    promql_expr_test:
      - expr: *fired
        eval_time: 30m
        exp_samples: []

  - name: a voter is down, while one candidate restarts again and again
    interval: 15s
    input_series:
      # A new process has reached no voter yet.
      - {series: 'quorate_voters{namespace="n",election="l",pod="a"}', values: '3x40'}
      - {series: 'quorate_quorum{namespace="n",election="l",pod="a"}', values: '2x40'}
      - {series: 'quorate_quorum{namespace="n",election="l",pod="b"}', values: '2x40'}
      - {series: 'quorate_voter_up{namespace="n",election="l",pod="a",voter="r1"}', values: '1x40'}
      - {series: 'quorate_voter_up{namespace="n",election="l",pod="a",voter="r2"}', values: '1x40'}
      - {series: 'quorate_voter_up{namespace="n",election="l",pod="b",voter="r1"}', values: '0 1x8 0 1x8 0 1x8 0 1x8'}
      - {series: 'quorate_voter_up{namespace="n",election="l",pod="b",voter="r2"}', values: '0 1x8 0 1x8 0 1x8 0 1x8'}
    promql_expr_test:
      - expr: *fired
        eval_time: 9m
        exp_samples:
          - {labels: '{alertname="QuorateQuorumMarginLow"}', value: 1}

  - name: the quorum is lost, while a pod and its replacement have the same name
    interval: 15s
    input_series:
      - {series: 'quorate_quorum{namespace="n",election="l",pod="a",instance="1"}', values: '2x8 stale'}
      - {series: 'quorate_quorum{namespace="n",election="l",pod="a",instance="2"}', values: '2x20'}
      - {series: 'quorate_voter_up{namespace="n",election="l",pod="a",instance="1",voter="r1"}', values: '1x8 stale'}
      - {series: 'quorate_voter_up{namespace="n",election="l",pod="a",instance="2",voter="r1"}', values: '1x20'}
    promql_expr_test:
      - expr: *fired
        eval_time: 2m
        exp_samples:
          - {labels: '{alertname="QuorateQuorumLost"}', value: 1}

  - name: a candidate restarts next to a voter whose clock is off and steady
    interval: 15s
    input_series:
      - {series: 'quorate_voter_clock_offset_seconds{namespace="n",election="l",pod="a",voter="r1"}', values: '0 40x20 0 40x40'}
      - {series: 'quorate_voter_up{namespace="n",election="l",pod="a",voter="r1"}', values: '0 1x20 0 1x40'}
    promql_expr_test:
      - expr: *fired
        eval_time: 15m
        exp_samples: []

  - name: a young pod sees a clock move by less than a second
    interval: 15s
    input_series:
      - {series: 'quorate_voter_clock_offset_seconds{namespace="n",election="l",pod="a",voter="r1"}', values: '_x30 0.1 0.9 stale'}
    promql_expr_test:
      - expr: *fired
        eval_time: 15m
        exp_samples: []

  - name: renewals are slow and late in a process that restarts every two minutes
    interval: 15s
    input_series:
      - {series: 'quorate_ttl_seconds{namespace="n",election="l",pod="a"}', values: '10x63'}
      - {series: 'quorate_renew_duration_seconds_bucket{namespace="n",election="l",pod="a",le="0.25"}', values: '0x63'}
      - {series: 'quorate_renew_duration_seconds_bucket{namespace="n",election="l",pod="a",le="0.5"}', values: '0+5x7 0+5x7 0+5x7 0+5x7 0+5x7 0+5x7 0+5x7 0+5x7'}
      - {series: 'quorate_renew_duration_seconds_bucket{namespace="n",election="l",pod="a",le="+Inf"}', values: '0+5x7 0+5x7 0+5x7 0+5x7 0+5x7 0+5x7 0+5x7 0+5x7'}
      - {series: 'quorate_renew_headroom_ratio_bucket{namespace="n",election="l",pod="a",le="0.3"}', values: '0+1x7 0+1x7 0+1x7 0+1x7 0+1x7 0+1x7 0+1x7 0+1x7'}
      - {series: 'quorate_renew_headroom_ratio_count{namespace="n",election="l",pod="a"}', values: '0+5x7 0+5x7 0+5x7 0+5x7 0+5x7 0+5x7 0+5x7 0+5x7'}
    promql_expr_test:
      - expr: *fired
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="QuorateRenewHeadroomLow"}', value: 1}
          - {labels: '{alertname="QuorateRenewSlow"}', value: 1}

  - name: pods are inert or cannot write for three minutes each, until they are replaced
    interval: 15s
    input_series:
      - {series: 'quorate_inert{namespace="n",election="l",pod="a",reason="ttl"}', values: '1x12 stale'}
      - {series: 'quorate_inert{namespace="n",election="l",pod="b",reason="ttl"}', values: '_x12 1x12 stale'}
      - {series: 'quorate_gate_failing{namespace="n",election="l",pod="a",gate="events"}', values: '1x12 stale'}
      - {series: 'quorate_gate_failing{namespace="n",election="l",pod="b",gate="events"}', values: '_x12 1x12 stale'}
    promql_expr_test:
      - expr: *fired
        eval_time: 15m
        exp_samples: []

  - name: a new pod is inert and cannot write from its first scrape on
    interval: 15s
    input_series:
      - {series: 'quorate_inert{namespace="n",election="l",pod="a",reason="ttl"}', values: '_x8 1x30'}
      - {series: 'quorate_gate_failing{namespace="n",election="l",pod="a",gate="events"}', values: '_x8 1x30'}
    promql_expr_test:
      - expr: *fired
        eval_time: 8m
        exp_samples:
          - {labels: '{alertname="QuorateCandidateInert"}', value: 1}
          - {labels: '{alertname="QuorateGateFailing"}', value: 1}
