# Tests of the alerts of the release `release` in the namespace `n` with replicas=0, whose candidates come from `quorate inject`;
# promtool runs them. Most of their churn is in ../churn.rs.
rule_files: [rules.yaml]
evaluation_interval: 1m
tests:
  - name: without pods of its own nothing fires, whatever other releases do
    interval: 1m
    input_series:
      - {series: 'quorate_observed_leader{namespace="n",quorate_dev_release="other",election="x",pod="a"}', values: '0x20'}
      - {series: 'quorate_observed_leader{namespace="m",quorate_dev_release="release",election="y",pod="a"}', values: '0x20'}
      - {series: 'up{namespace="m",quorate_dev_release="release",pod="a"}', values: '0x20'}
    promql_expr_test:
      - {expr: 'count_over_time(ALERTS[1h])', eval_time: 20m, exp_samples: []}

  - name: one of two Deployments has no leader
    interval: 1m
    input_series:
      - {series: 'quorate_observed_leader{namespace="n",quorate_dev_release="release",election="billing",pod="a"}', values: '0x5'}
      - {series: 'quorate_observed_leader{namespace="n",quorate_dev_release="release",election="mail",pod="b"}', values: '1x5'}
    alert_rule_test:
      - eval_time: 3m
        alertname: QuorateNoLeader
        exp_alerts:
          - exp_labels: {severity: critical, namespace: n, election: billing, quorate_dev_release: release}
            exp_annotations:
              summary: Nobody leads.
              description: No candidate of n/billing has seen a leader for a minute or longer.
              runbook: docs/reference/alerts.md#quoratenoleader

  - name: one Deployment has lost its standby; another has one replica, and two during a rollout
    interval: 1m
    input_series:
      - {series: 'quorate_is_leader{namespace="n",quorate_dev_release="release",election="billing",pod="a"}', values: '1x20'}
      - {series: 'quorate_is_leader{namespace="n",quorate_dev_release="release",election="billing",pod="b"}', values: '0x6 stale'}
      - {series: 'quorate_is_leader{namespace="n",quorate_dev_release="release",election="mail",pod="c"}', values: '1x2 stale'}
      - {series: 'quorate_is_leader{namespace="n",quorate_dev_release="release",election="mail",pod="d"}', values: '_ 0 0 1x17'}
    promql_expr_test:
      - expr: 'group by (alertname, election) (count_over_time(ALERTS{alertstate="firing"}[1h]))'
        eval_time: 20m
        exp_samples: [{labels: '{alertname="QuorateNoStandby",election="billing"}', value: 1}]

  - name: no pod of one Deployment responds, until it is deleted
    interval: 1m
    input_series:
      - {series: 'up{namespace="n",quorate_dev_release="release",pod="my-billing-5d4f6b7c8d-x2k9q"}', values: '0x8 stale'}
      - {series: 'up{namespace="n",quorate_dev_release="release",pod="mail-0"}', values: '0x10'}
      - {series: 'up{namespace="n",quorate_dev_release="release",pod="mail-1"}', values: '1x10'}
    alert_rule_test:
      - eval_time: 7m
        alertname: QuorateMetricsAbsent
        exp_alerts:
          - exp_labels: {severity: critical, namespace: n, workload: my-billing, quorate_dev_release: release}
            exp_annotations:
              summary: The candidates are down, in a crash loop, or not scraped.
              description: No pod of n/my-billing responds to scrapes, or only briefly, as in a crash loop. The work may have stopped without any other alert.
              runbook: docs/reference/alerts.md#quoratemetricsabsent
      - {eval_time: 10m, alertname: QuorateMetricsAbsent}

  - name: the work of one Deployment never gets ready, and a revision of another has failed
    interval: 1m
    input_series:
      - {series: 'quorate_work_state{namespace="n",quorate_dev_release="release",election="billing",pod="a",state="starting"}', values: '1x6'}
      - {series: 'quorate_work_not_ready_seconds{namespace="n",quorate_dev_release="release",election="billing",pod="a"}', values: '0+60x6'}
      - {series: 'quorate_revision_failed{namespace="n",quorate_dev_release="release",election="billing",pod="a"}', values: '0x6'}
      - {series: 'quorate_work_state{namespace="n",quorate_dev_release="release",election="mail",pod="b",state="ready"}', values: '1x6'}
      - {series: 'quorate_work_not_ready_seconds{namespace="n",quorate_dev_release="release",election="mail",pod="b"}', values: '0x6'}
      - {series: 'quorate_revision_failed{namespace="n",quorate_dev_release="release",election="mail",pod="c"}', values: '1x6'}
      - {series: 'quorate_revision_failed{namespace="n",quorate_dev_release="other",election="x",pod="d"}', values: '1x6'}
    promql_expr_test:
      - expr: 'group by (alertname, election, quorate_dev_release) (ALERTS{alertstate="firing"})'
        eval_time: 6m
        exp_samples:
          - {labels: '{alertname="QuorateWorkNotReady",election="billing",quorate_dev_release="release"}', value: 1}
          - {labels: '{alertname="QuorateRevisionFailed",election="mail",quorate_dev_release="release"}', value: 1}

  - name: each fault of the voters alerts once for the elections of the release and of two Deployments
    interval: 1m
    input_series:
      - {series: 'quorate_voters_share_node{namespace="n",election="l",pod="a"}', values: '1x16'}
      - {series: 'quorate_voters_share_node{namespace="n",quorate_dev_release="release",election="billing",pod="b"}', values: '1x16'}
      - {series: 'quorate_voters_share_node{namespace="n",quorate_dev_release="release",election="mail",pod="c"}', values: '1x16'}
      - {series: 'quorate_voter_amnesia_total{namespace="n",election="l",pod="a",voter="r1"}', values: '0x12 1x3'}
      - {series: 'quorate_voter_amnesia_total{namespace="n",quorate_dev_release="release",election="billing",pod="b",voter="r1"}', values: '0x12 1x3'}
      - {series: 'quorate_voter_amnesia_total{namespace="n",quorate_dev_release="release",election="mail",pod="c",voter="r1"}', values: '0x12 1x3'}
      - {series: 'quorate_voter_clock_offset_seconds{namespace="n",election="l",pod="a",voter="r1"}', values: '0x12 9x3'}
      - {series: 'quorate_voter_clock_offset_seconds{namespace="n",quorate_dev_release="release",election="billing",pod="b",voter="r1"}', values: '0x12 9x3'}
      - {series: 'quorate_voter_clock_offset_seconds{namespace="n",quorate_dev_release="release",election="mail",pod="c",voter="r1"}', values: '0x12 9x3'}
      - {series: 'quorate_voters{namespace="n",election="l",pod="a"}', values: '3x16'}
      - {series: 'quorate_voters{namespace="n",quorate_dev_release="release",election="billing",pod="b"}', values: '3x16'}
      - {series: 'quorate_voters{namespace="n",quorate_dev_release="release",election="mail",pod="c"}', values: '3x16'}
      - {series: 'quorate_quorum{namespace="n",election="l",pod="a"}', values: '2x16'}
      - {series: 'quorate_quorum{namespace="n",quorate_dev_release="release",election="billing",pod="b"}', values: '2x16'}
      - {series: 'quorate_quorum{namespace="n",quorate_dev_release="release",election="mail",pod="c"}', values: '2x16'}
      - {series: 'quorate_voter_up{namespace="n",election="l",pod="a",voter="r1"}', values: '1x16'}
      - {series: 'quorate_voter_up{namespace="n",quorate_dev_release="release",election="billing",pod="b",voter="r1"}', values: '1x16'}
      - {series: 'quorate_voter_up{namespace="n",quorate_dev_release="release",election="mail",pod="c",voter="r1"}', values: '1x16'}
      - {series: 'quorate_voter_up{namespace="n",election="l",pod="a",voter="r2"}', values: '1x16'}
      - {series: 'quorate_voter_up{namespace="n",quorate_dev_release="release",election="billing",pod="b",voter="r2"}', values: '1x16'}
      - {series: 'quorate_voter_up{namespace="n",quorate_dev_release="release",election="mail",pod="c",voter="r2"}', values: '1x16'}
    promql_expr_test:
      - expr: 'count by (alertname, namespace, voter) (ALERTS{alertstate="firing"})'
        eval_time: 16m
        exp_samples:
          - {labels: '{alertname="QuorateVotersShareNode",namespace="n"}', value: 1}
          - {labels: '{alertname="QuorateQuorumMarginLow",namespace="n"}', value: 1}
          - {labels: '{alertname="QuorateVoterAmnesia",namespace="n",voter="r1"}', value: 1}
          - {labels: '{alertname="QuorateVoterClockStep",namespace="n",voter="r1"}', value: 1}
    alert_rule_test:
      - eval_time: 16m
        alertname: QuorateVotersShareNode
        exp_alerts:
          - exp_labels: {severity: warning, namespace: n, quorate_dev_release: release}
            exp_annotations:
              summary: If one node fails, nobody can lead.
              description: So many voters run on one node that its loss would end the quorum.
              runbook: docs/reference/alerts.md#quoratevoterssharenode

  - name: an agent's election has no leader, while another agent has only a healthy election
    interval: 1m
    input_series:
      - {series: 'quorate_set_size{namespace="n",quorate_dev_release="release",election="app",pod="a"}', values: '1x3'}
      - {series: 'quorate_set_leaderless{namespace="n",quorate_dev_release="release",election="app",pod="a"}', values: '1x3'}
      - {series: 'quorate_set_leaderless_seconds{namespace="n",quorate_dev_release="release",election="app",pod="a"}', values: '0+60x3'}
      - {series: 'quorate_observed_leader{namespace="n",quorate_dev_release="release",election="x",pod="a"}', values: '0x3'}
      - {series: 'quorate_set_size{namespace="n",quorate_dev_release="release",election="app",pod="b"}', values: '1x3'}
      - {series: 'quorate_set_leaderless{namespace="n",quorate_dev_release="release",election="app",pod="b"}', values: '0x3'}
      - {series: 'quorate_set_leaderless_seconds{namespace="n",quorate_dev_release="release",election="app",pod="b"}', values: '0+0x3'}
      - {series: 'quorate_observed_leader{namespace="n",quorate_dev_release="release",election="y",pod="b"}', values: '1x3'}
    promql_expr_test:
      - expr: 'group by (election, election_set) (count_over_time(ALERTS{alertname="QuorateNoLeader",alertstate="firing"}[1h]))'
        eval_time: 3m
        exp_samples: [{labels: '{election="x",election_set="app"}', value: 1}]

  - name: a missing leader is reported only under the name of its election
    interval: 1m
    input_series:
      - {series: 'quorate_set_size{namespace="n",quorate_dev_release="release",election="app",pod="a"}', values: '1x3'}
      - {series: 'quorate_set_leaderless{namespace="n",quorate_dev_release="release",election="app",pod="a"}', values: '1x3'}
      - {series: 'quorate_set_leaderless_seconds{namespace="n",quorate_dev_release="release",election="app",pod="a"}', values: '0+60x3'}
      - {series: 'quorate_observed_leader{namespace="n",quorate_dev_release="release",election="x",pod="a"}', values: '0x3'}
    promql_expr_test:
      - expr: 'group by (election, election_set) (count_over_time(ALERTS{alertname="QuorateNoLeader",alertstate="firing"}[1h]))'
        eval_time: 3m
        exp_samples: [{labels: '{election="x",election_set="app"}', value: 1}]

  - name: a set without series per election is reported as a whole
    interval: 1m
    input_series:
      - {series: 'quorate_set_size{namespace="n",quorate_dev_release="release",election="app",pod="a"}', values: '1x3'}
      - {series: 'quorate_set_leaderless{namespace="n",quorate_dev_release="release",election="app",pod="a"}', values: '1x3'}
      - {series: 'quorate_set_leaderless_seconds{namespace="n",quorate_dev_release="release",election="app",pod="a"}', values: '0+60x3'}
    promql_expr_test:
      - expr: 'group by (election, election_set) (count_over_time(ALERTS{alertname="QuorateNoLeader",alertstate="firing"}[1h]))'
        eval_time: 3m
        exp_samples: [{labels: '{election="app"}', value: 1}]

  - name: a lost quorum names the set whose alerts it inhibits
    interval: 1m
    input_series:
      - {series: 'quorate_quorum{namespace="n",quorate_dev_release="release",election="app",pod="a"}', values: '1x1'}
      - {series: 'quorate_voter_up{namespace="n",quorate_dev_release="release",election="app",pod="a"}', values: '0x1'}
    promql_expr_test:
      - expr: 'group by (election_set) (count_over_time(ALERTS{alertname="QuorateQuorumLost",alertstate="firing"}[1h]))'
        eval_time: 1m
        exp_samples: [{labels: '{election_set="app"}', value: 1}]

  - name: two gaps of 30 s in a set do not add up
    interval: 15s
    input_series:
      - {series: 'quorate_set_size{namespace="n",quorate_dev_release="release",election="app",pod="a"}', values: '8x16'}
      - {series: 'quorate_set_leaderless{namespace="n",quorate_dev_release="release",election="app",pod="a"}', values: '0x6 1 1 0 0 1 1 0x3'}
      - {series: 'quorate_set_leaderless_seconds{namespace="n",quorate_dev_release="release",election="app",pod="a"}', values: '0x7 15 0 0 0 15 0x3'}
    promql_expr_test:
      - expr: 'group by (election) (count_over_time(ALERTS{alertname="QuorateNoLeader",alertstate="firing"}[1h]))'
        eval_time: 4m
        exp_samples: []

  - name: a missing standby is reported under the name of its election
    interval: 1m
    input_series:
      - {series: 'quorate_set_size{namespace="n",quorate_dev_release="release",election="app",pod="a"}', values: '1x20'}
      - {series: 'quorate_set_size{namespace="n",quorate_dev_release="release",election="app",pod="b"}', values: '1x20'}
      - {series: 'quorate_is_leader{namespace="n",quorate_dev_release="release",election="x",pod="a"}', values: '1x20'}
      - {series: 'quorate_is_leader{namespace="n",quorate_dev_release="release",election="x",pod="b"}', values: '0x6 stale'}
    promql_expr_test:
      - expr: 'group by (election) (ALERTS{alertname="QuorateNoStandby",alertstate="firing"})'
        eval_time: 20m
        exp_samples: [{labels: '{election="x"}', value: 1}]

  - name: a crash loop pages; a slow start, a past outage, failed scrapes, one pod of two, a CronJob and a young pod do not
    interval: 1m
    input_series:
      - {series: 'up{namespace="n",quorate_dev_release="release",pod="loop-0"}', values: '1 0x3 1 0x3 1 0x3 1 0x3 1 0x3 1'}
      - {series: 'up{namespace="n",quorate_dev_release="release",pod="slow-0"}', values: '_x15 0x3 1x7'}
      - {series: 'up{namespace="n",quorate_dev_release="release",pod="past-0"}', values: '1x4 0x17 1x3'}
      - {series: 'up{namespace="n",quorate_dev_release="release",pod="flaky-0"}', values: '1 1 0 1 1 0 1 1 0 1 1 0 1 1 0 1 1 0 1 1 0 1 1 0 1 1'}
      - {series: 'up{namespace="n",quorate_dev_release="release",pod="pair-0"}', values: '1 0x3 1 0x3 1 0x3 1 0x3 1 0x3 1'}
      - {series: 'up{namespace="n",quorate_dev_release="release",pod="pair-1"}', values: '1x25'}
      - {series: 'up{namespace="n",quorate_dev_release="release",pod="cron-29980000-x2k9q"}', values: '1 0x3 1 0x3 1 0x3 1 0x3 1 0x3 1'}
      - {series: 'up{namespace="n",quorate_dev_release="release",pod="young-0"}', values: '_x13 1 0 0 1 0 0 1 0 0 1 0 0 1'}
    promql_expr_test:
      - expr: 'count by (workload) (ALERTS{alertstate="firing",alertname="QuorateMetricsAbsent"})'
        eval_time: 25m
        exp_samples:
          - {labels: '{workload="loop"}', value: 1}
