# Tests of the alerts that the chart renders for the election `l` with a TTL of 10 s; promtool runs them.
# Each alert has a case where it fires; the important ones also have cases where a simpler rule would fire wrongly.
rule_files: [rules.yaml]
evaluation_interval: 15s
tests:
  - name: a quiet election fires nothing
    interval: 15s
    input_series:
      - {series: 'quorate_is_leader{namespace="n",election="l",pod="a"}', values: '1x240'}
      - {series: 'quorate_is_leader{namespace="n",election="l",pod="b"}', values: '0x240'}
      - {series: 'quorate_observed_leader{namespace="n",election="l",pod="a"}', values: '1x240'}
      - {series: 'quorate_observed_leader{namespace="n",election="l",pod="b"}', values: '1x240'}
      - {series: 'quorate_leader_tenure_seconds{namespace="n",election="l",pod="a"}', values: '100+15x240'}
      - {series: 'quorate_leader_tenure_seconds{namespace="n",election="l",pod="b"}', values: '0x240'}
      - {series: 'quorate_elections_total{result="won",namespace="n",election="l",pod="a"}', values: '1x240'}
      - {series: 'quorate_voters{namespace="n",election="l",pod="a"}', values: '3x240'}
      - {series: 'quorate_quorum{namespace="n",election="l",pod="a"}', values: '2x240'}
      - {series: 'quorate_voter_up{namespace="n",election="l",pod="a",voter="r1"}', values: '1x240'}
      - {series: 'quorate_voter_up{namespace="n",election="l",pod="a",voter="r2"}', values: '1x240'}
      - {series: 'quorate_voter_up{namespace="n",election="l",pod="a",voter="r3"}', values: '1x240'}
      - {series: 'quorate_ttl_seconds{namespace="n",election="l",pod="a"}', values: '10x240'}
      - {series: 'quorate_renew_duration_seconds_bucket{namespace="n",election="l",pod="a",le="0.001"}', values: '0+7x240'}
      - {series: 'quorate_renew_duration_seconds_bucket{namespace="n",election="l",pod="a",le="+Inf"}', values: '0+7x240'}
      - {series: 'quorate_renew_headroom_ratio_bucket{namespace="n",election="l",pod="a",le="0.3"}', values: '0x240'}
      - {series: 'quorate_renew_headroom_ratio_count{namespace="n",election="l",pod="a"}', values: '0+7x240'}
      - {series: 'quorate_overruns_total{namespace="n",election="l",pod="a"}', values: '0x240'}
      - {series: 'quorate_clock_trips_total{namespace="n",election="l",pod="a",kind="stood"}', values: '0x240'}
      - {series: 'quorate_voter_amnesia_total{namespace="n",election="l",pod="a",voter="r1"}', values: '0x240'}
      - {series: 'quorate_epoch_resets_total{namespace="n",election="l",pod="a",kind="forgotten"}', values: '0x240'}
      - {series: 'quorate_voter_clock_offset_seconds{namespace="n",election="l",pod="a",voter="r1"}', values: '3600x240'}
    promql_expr_test:
      - {expr: 'ALERTS', eval_time: 30m, exp_samples: []}
      - {expr: 'ALERTS', eval_time: 55m, exp_samples: []}

  - name: a first install fires nothing
    interval: 15s
    input_series:
      # The first start waits for about a TTL, is elected once, and its reset is of the kind "first".
      - {series: 'quorate_is_leader{namespace="n",election="l",pod="a"}', values: '0 0 1x60'}
      - {series: 'quorate_is_leader{namespace="n",election="l",pod="b"}', values: '0x62'}
      - {series: 'quorate_observed_leader{namespace="n",election="l",pod="a"}', values: '0 0 1x60'}
      - {series: 'quorate_observed_leader{namespace="n",election="l",pod="b"}', values: '0 0 1x60'}
      - {series: 'quorate_elections_total{result="won",namespace="n",election="l",pod="a"}', values: '0 0 1x60'}
      - {series: 'quorate_epoch_resets_total{namespace="n",election="l",pod="a",kind="first"}', values: '0 0 1x60'}
      - {series: 'quorate_voter_amnesia_total{namespace="n",election="l",pod="a",voter="r1"}', values: '1x62'}
    promql_expr_test:
      - {expr: 'ALERTS', eval_time: 1m, exp_samples: []}
      - {expr: 'ALERTS', eval_time: 12m, exp_samples: []}

  - name: nobody leads for two minutes
    interval: 15s
    input_series:
      - {series: 'quorate_observed_leader{namespace="n",election="l",pod="a"}', values: '1x8 0x40'}
      - {series: 'quorate_observed_leader{namespace="n",election="l",pod="b"}', values: '0x48'}
    alert_rule_test:
      - {eval_time: 2m30s, alertname: QuorateNoLeader}
      - eval_time: 4m
        alertname: QuorateNoLeader
        exp_alerts:
          - exp_labels: {severity: critical, namespace: n, election: l}
            exp_annotations:
              summary: Nobody leads.
              description: No candidate of n/l has seen a leader for a minute or longer.
              runbook: docs/reference/alerts.md#quoratenoleader

  - name: nobody leads in a pause, and that is wanted; afterwards it is not
    interval: 15s
    input_series:
      - {series: 'quorate_observed_leader{namespace="n",election="l",pod="a"}', values: '1x8 0x120'}
      - {series: 'quorate_paused{namespace="n",election="l",pod="a"}', values: '0x8 1x80 0x40'}
    alert_rule_test:
      - {eval_time: 20m, alertname: QuorateNoLeader}
      - eval_time: 26m
        alertname: QuorateNoLeader
        exp_alerts:
          - exp_labels: {severity: critical, namespace: n, election: l}
            exp_annotations:
              summary: Nobody leads.
              description: No candidate of n/l has seen a leader for a minute or longer.
              runbook: docs/reference/alerts.md#quoratenoleader

  - name: a passive cluster, whose leader is elsewhere, has a leader
    interval: 15s
    input_series:
      - {series: 'quorate_is_leader{namespace="n",election="l",pod="a"}', values: '0x48'}
      - {series: 'quorate_observed_leader{namespace="n",election="l",pod="a"}', values: '1x48'}
    promql_expr_test:
      - expr: sum by (namespace, election) (quorate_is_leader) == 0
        eval_time: 10m
        exp_samples: [{labels: '{namespace="n",election="l"}', value: 0}] # the naive rule would fire
    alert_rule_test:
      - {eval_time: 10m, alertname: QuorateNoLeader}

  - name: a clean handover between two scrapes shows two leaders and is not a split brain
    interval: 5s
    input_series:
      # a is scraped at 0, 30, 60, releases at 32; b is scraped at 10, 40, 70 and leads since 33.
      - {series: 'quorate_is_leader{namespace="n",election="l",pod="a"}', values: '1 _ _ _ _ _ 1 _ _ _ _ _ 0 _ _ _ _ _ 0'}
      - {series: 'quorate_leader_tenure_seconds{namespace="n",election="l",pod="a"}', values: '100 _ _ _ _ _ 130 _ _ _ _ _ 0 _ _ _ _ _ 0'}
      - {series: 'quorate_is_leader{namespace="n",election="l",pod="b"}', values: '_ _ 0 _ _ _ _ _ 1 _ _ _ _ _ 1 _ _ _ _'}
      - {series: 'quorate_leader_tenure_seconds{namespace="n",election="l",pod="b"}', values: '_ _ 0 _ _ _ _ _ 7 _ _ _ _ _ 37 _ _ _ _'}
    promql_expr_test:
      - expr: sum by (namespace, election) (quorate_is_leader)
        eval_time: 45s
        exp_samples: [{labels: '{namespace="n",election="l"}', value: 2}] # the naive rule would fire
    alert_rule_test:
      - {eval_time: 45s, alertname: QuorateSplitBrain}
      - {eval_time: 75s, alertname: QuorateSplitBrain}

  - name: two leaders at once
    interval: 5s
    input_series:
      - {series: 'quorate_is_leader{namespace="n",election="l",pod="a"}', values: '1 _ _ _ _ _ 1 _ _ _ _ _ 1 _ _ _ _ _ 1'}
      - {series: 'quorate_leader_tenure_seconds{namespace="n",election="l",pod="a"}', values: '100 _ _ _ _ _ 130 _ _ _ _ _ 160 _ _ _ _ _ 190'}
      - {series: 'quorate_is_leader{namespace="n",election="l",pod="b"}', values: '_ _ 0 _ _ _ _ _ 1 _ _ _ _ _ 1 _ _ _ _'}
      - {series: 'quorate_leader_tenure_seconds{namespace="n",election="l",pod="b"}', values: '_ _ 0 _ _ _ _ _ 7 _ _ _ _ _ 37 _ _ _ _'}
    alert_rule_test:
      - {eval_time: 45s, alertname: QuorateSplitBrain}
      - eval_time: 60s
        alertname: QuorateSplitBrain
        exp_alerts:
          - exp_labels: {severity: critical, namespace: n, election: l}
            exp_annotations:
              summary: More than one candidate leads.
              description: 2 leaders of n/l were seen at the same time, more than one per election.
              runbook: docs/reference/alerts.md#quoratesplitbrain

  - name: four changes of leader count as churn
    interval: 15s
    input_series:
      - {series: 'quorate_churn_timestamp_seconds{namespace="n",election="l",pod="a",rank="1"}', values: '_x95 1400x5'}
      - {series: 'quorate_churn_timestamp_seconds{namespace="n",election="l",pod="a",rank="2"}', values: '_x95 1300x5'}
      - {series: 'quorate_churn_timestamp_seconds{namespace="n",election="l",pod="a",rank="3"}', values: '_x95 1200x5'}
      - {series: 'quorate_churn_timestamp_seconds{namespace="n",election="l",pod="a",rank="4"}', values: '_x95 1100x5'}
    alert_rule_test:
      - eval_time: 25m
        alertname: QuorateLeaseChurn
        exp_alerts:
          - exp_labels: {severity: warning, namespace: n, election: l}
            exp_annotations:
              summary: Leadership changes hands too often.
              description: The leader of n/l changed 4 times in 15 minutes, not counting rollouts.
              runbook: docs/reference/alerts.md#quorateleasechurn

  - name: work that does not stop is reported after ten minutes, and clears when it has stopped
    interval: 1m
    input_series:
      - {series: 'quorate_stopping_seconds{namespace="n",election="l",pod="a"}', values: '0+60x12 0'}
      - {series: 'quorate_work_state{namespace="n",election="l",pod="a",state="stopping"}', values: '0x13'}
      - {series: 'quorate_stopping_seconds{namespace="n",election="l",pod="b"}', values: '0x13'}
    alert_rule_test:
      - {eval_time: 10m, alertname: QuorateWorkNotStopping}
      - eval_time: 11m
        alertname: QuorateWorkNotStopping
        exp_alerts:
          - exp_labels: {severity: warning, namespace: n, election: l, pod: a}
            exp_annotations:
              summary: A leader's work does not stop.
              description: a leads n/l, and its work was asked to stop 11m 0s ago. No other candidate can take over until the work has stopped.
              runbook: docs/reference/alerts.md#quorateworknotstopping
      - {eval_time: 13m, alertname: QuorateWorkNotStopping}

  - name: a command and the client of an agent may use the longest drain timeout, but no more
    interval: 1m
    input_series:
      - {series: 'quorate_stopping_seconds{namespace="n",election="l",pod="exec"}', values: '3540+60x3'}
      - {series: 'quorate_work_state{namespace="n",election="l",pod="exec",state="stopping"}', values: '1x3'}
      - {series: 'quorate_stopping_seconds{namespace="n",election="l",pod="agent"}', values: '3540+60x3'}
      - {series: 'quorate_leases_held{namespace="n",pod="agent",kind="campaign"}', values: '1x3'}
      - {series: 'quorate_stopping_seconds{namespace="n",election="l",pod="library"}', values: '3540+60x3'}
    promql_expr_test:
      - expr: &not-stopping 'count by (pod) (ALERTS{alertname="QuorateWorkNotStopping"})'
        eval_time: 1m
        exp_samples: [{labels: '{pod="library"}', value: 1}]
      - expr: *not-stopping
        eval_time: 2m
        exp_samples: [{labels: '{pod="library"}', value: 1}, {labels: '{pod="exec"}', value: 1}, {labels: '{pod="agent"}', value: 1}]

  - name: five voters, of which two, then three are away
    interval: 15s
    input_series:
      - {series: 'quorate_voters{namespace="n",election="l",pod="a"}', values: '5x80'}
      - {series: 'quorate_quorum{namespace="n",election="l",pod="a"}', values: '3x80'}
      - {series: 'quorate_voter_up{namespace="n",election="l",pod="a",voter="r1"}', values: '1x80'}
      - {series: 'quorate_voter_up{namespace="n",election="l",pod="a",voter="r2"}', values: '1x80'}
      - {series: 'quorate_voter_up{namespace="n",election="l",pod="a",voter="r3"}', values: '1x60 0x20'}
      - {series: 'quorate_voter_up{namespace="n",election="l",pod="a",voter="r4"}', values: '1x4 0x76'}
      - {series: 'quorate_voter_up{namespace="n",election="l",pod="a",voter="r5"}', values: '1x8 0x72'}
    alert_rule_test:
      - {eval_time: 1m45s, alertname: QuorateQuorumMarginLow}
      - {eval_time: 8m, alertname: QuorateQuorumLost}
      - eval_time: 8m
        alertname: QuorateQuorumMarginLow
        exp_alerts:
          - exp_labels: {severity: warning, namespace: n, election: l}
            exp_annotations:
              summary: If one more voter fails, nobody can lead.
              description: A candidate of n/l reaches exactly a quorum of voters. `quorate status` names the missing voters. If one is a pod on a dead node, do not delete it with --force (docs/operate/troubleshooting.md#a-voter-is-stuck-on-a-dead-node).
              runbook: docs/reference/alerts.md#quoratequorummarginlow
      - eval_time: 16m
        alertname: QuorateQuorumLost
        exp_alerts:
          - exp_labels: {severity: critical, namespace: n, election: l}
            exp_annotations:
              summary: No candidate reaches a quorum of voters.
              description: Every candidate of n/l reaches fewer voters than a leader needs. `quorate status` names the missing voters. If one is a pod on a dead node, do not delete it with --force (docs/operate/troubleshooting.md#a-voter-is-stuck-on-a-dead-node).
              runbook: docs/reference/alerts.md#quoratequorumlost

  - name: voters share a node for good, and others only during a drain
    interval: 1m
    input_series:
      - {series: 'quorate_voters_share_node{namespace="n",election="l",pod="a"}', values: '0 1x20'}
      - {series: 'quorate_voters_share_node{namespace="n",election="l",pod="b"}', values: '0 1x20'}
      - {series: 'quorate_voters_share_node{namespace="m",election="l",pod="a"}', values: '0 1x10 0x9'}
    alert_rule_test:
      - {eval_time: 15m, alertname: QuorateVotersShareNode}
      - eval_time: 16m
        alertname: QuorateVotersShareNode
        exp_alerts:
          - exp_labels: {severity: warning, namespace: n, election: l}
            exp_annotations:
              summary: If one node fails, nobody can lead.
              description: So many voters of n/l run on one node that its loss would end the quorum.
              runbook: docs/reference/alerts.md#quoratevoterssharenode

  - name: a name stays reserved, and another only until its holder follows
    interval: 1m
    input_series:
      - {series: 'quorate_set_reserved{namespace="n",election="l",pod="a"}', values: '0x11'}
      - {series: 'quorate_set_reserved{namespace="n",election="l",pod="b"}', values: '0 1x10'}
      - {series: 'quorate_set_reserved{namespace="m",election="l",pod="b"}', values: '0 1x2 0x7'}
    alert_rule_test:
      - {eval_time: 5m, alertname: QuorateNameReserved}
      - eval_time: 6m
        alertname: QuorateNameReserved
        exp_alerts:
          - exp_labels: {severity: warning, namespace: n, election: l}
            exp_annotations:
              summary: A leader still uses the former server of a voter's address.
              description: n/l is held on the former server of a voter's address. If the move is intended, stop that server.
              runbook: docs/reference/alerts.md#quoratenamereserved

  - name: one voter alone never has a margin, and no alert for it
    interval: 15s
    input_series:
      - {series: 'quorate_voters{namespace="n",election="l",pod="a"}', values: '1x80'}
      - {series: 'quorate_quorum{namespace="n",election="l",pod="a"}', values: '1x80'}
      - {series: 'quorate_voter_up{namespace="n",election="l",pod="a",voter="r1"}', values: '1x80'}
    alert_rule_test:
      - {eval_time: 16m, alertname: QuorateQuorumMarginLow}

  - name: one candidate that is cut off is not a loss of the quorum
    interval: 15s
    input_series:
      - {series: 'quorate_quorum{namespace="n",election="l",pod="a"}', values: '1x80'}
      - {series: 'quorate_quorum{namespace="n",election="l",pod="b"}', values: '1x80'}
      - {series: 'quorate_voter_up{namespace="n",election="l",pod="a",voter="r1"}', values: '0x80'}
      - {series: 'quorate_voter_up{namespace="n",election="l",pod="b",voter="r1"}', values: '1x80'}
    alert_rule_test:
      - {eval_time: 16m, alertname: QuorateQuorumLost}

  - name: renewals are slow and late
    interval: 15s
    input_series:
      - {series: 'quorate_ttl_seconds{namespace="n",election="l",pod="a"}', values: '10x120'}
      - {series: 'quorate_renew_duration_seconds_bucket{namespace="n",election="l",pod="a",le="0.25"}', values: '0x120'}
      - {series: 'quorate_renew_duration_seconds_bucket{namespace="n",election="l",pod="a",le="0.5"}', values: '0+5x120'}
      - {series: 'quorate_renew_duration_seconds_bucket{namespace="n",election="l",pod="a",le="+Inf"}', values: '0+5x120'}
      - {series: 'quorate_renew_headroom_ratio_bucket{namespace="n",election="l",pod="a",le="0.3"}', values: '0+1x120'}
      - {series: 'quorate_renew_headroom_ratio_count{namespace="n",election="l",pod="a"}', values: '0+5x120'}
    alert_rule_test:
      - eval_time: 20m
        alertname: QuorateRenewSlow
        exp_alerts:
          - exp_labels: {severity: warning, namespace: n, election: l}
            exp_annotations:
              summary: Renewals take long.
              description: The p99 of renewals of n/l is 497.5ms, more than 0.025 of the TTL.
              runbook: docs/reference/alerts.md#quoraterenewslow
      - eval_time: 20m
        alertname: QuorateRenewHeadroomLow
        exp_alerts:
          - exp_labels: {severity: warning, namespace: n, election: l}
            exp_annotations:
              summary: Renewals succeed only shortly before the end of the lease.
              description: 20% of the renewals of n/l succeeded with less than 30 % of the TTL left.
              runbook: docs/reference/alerts.md#quoraterenewheadroomlow

  - name: clocks, sleep, and memories
    interval: 15s
    input_series:
      - {series: 'quorate_clock_trips_total{namespace="n",election="l",pod="a",kind="stood"}', values: '0x20 1x40'}
      - {series: 'quorate_clock_trips_total{namespace="n",election="l",pod="a",kind="diverged"}', values: '0x60'}
      - {series: 'quorate_voter_clock_offset_seconds{namespace="n",election="l",pod="a",voter="r1"}', values: '0.01x20 60x40'}
      - {series: 'quorate_voter_clock_offset_seconds{namespace="n",election="l",pod="a",voter="r2"}', values: '3600x60'}
      - {series: 'quorate_overruns_total{namespace="n",election="l",pod="a"}', values: '0x20 1x40'}
      - {series: 'quorate_voter_amnesia_total{namespace="n",election="l",pod="a",voter="r1"}', values: '1x20 2x40'}
      - {series: 'quorate_voter_amnesia_total{namespace="n",election="l",pod="a",voter="r2"}', values: '1x60'}
      - {series: 'quorate_epoch_resets_total{namespace="n",election="l",pod="a",kind="forgotten"}', values: '0x20 1x40'}
    alert_rule_test:
      - eval_time: 8m
        alertname: QuorateClockTrip
        exp_alerts:
          - exp_labels: {severity: warning, namespace: n, election: l, pod: a}
            exp_annotations:
              summary: A leader gave up because its clocks could not be trusted.
              description: Candidate a of n/l found that its clocks disagree or stopped.
              runbook: docs/reference/alerts.md#quorateclocktrip
      - eval_time: 8m
        alertname: QuorateVoterClockStep
        exp_alerts:
          - exp_labels: {severity: warning, namespace: n, election: l, voter: r1}
            exp_annotations:
              summary: A voter's clock was stepped.
              description: The clock of voter r1 of n/l moved by 59.99s in 5 minutes, or that of the candidate did.
              runbook: docs/reference/alerts.md#quoratevoterclockstep
      - eval_time: 8m
        alertname: QuorateOverrun
        exp_alerts:
          - exp_labels: {severity: critical, namespace: n, election: l}
            exp_annotations:
              summary: A leader was suspended past the end of its lease.
              description: A leader of n/l was suspended or starved of CPU past the end of its lease. Work that does not check terms may have overlapped with that of the next leader.
              runbook: docs/reference/alerts.md#quorateoverrun
      - eval_time: 8m
        alertname: QuorateVoterAmnesia
        exp_alerts:
          - exp_labels: {severity: warning, namespace: n, election: l, voter: r1}
            exp_annotations:
              summary: A voter lost its data.
              description: Voter r1 of n/l restarted, was flushed or backed up, or lost its data. It rejoins by itself. If a majority loses its data at once, the work may stop for a TTL.
              runbook: docs/reference/alerts.md#quoratevoteramnesia
      - eval_time: 8m
        alertname: QuorateEpochReset
        exp_alerts:
          - exp_labels: {severity: critical, namespace: n, election: l, kind: forgotten}
            exp_annotations:
              summary: A majority of the voters lost their data.
              description: The election n/l began a new epoch (forgotten). Check that it has a leader, and that its term has not fallen.
              runbook: docs/reference/alerts.md#quorateepochreset

  - name: the standby is gone for good
    interval: 15s
    input_series:
      - {series: 'quorate_is_leader{namespace="n",election="l",pod="a"}', values: '1x80'}
      - {series: 'quorate_is_leader{namespace="n",election="l",pod="b"}', values: '0x24 stale'}
    alert_rule_test:
      - {eval_time: 15m, alertname: QuorateNoStandby}
      - eval_time: 18m
        alertname: QuorateNoStandby
        exp_alerts:
          - exp_labels: {severity: warning, namespace: n, election: l}
            exp_annotations:
              summary: There is no standby.
              description: At most one candidate of n/l is running and able to lead. If the leader ends, nobody may take over.
              runbook: docs/reference/alerts.md#quoratenostandby

  - name: the other cluster is gone
    interval: 1m
    input_series:
      - {series: 'quorate_other_cluster_candidates{namespace="n",election="l",pod="a",state="able"}', values: '2x5 0x12'}
      - {series: 'quorate_set_able{namespace="n",election="l",pod="a"}', values: '1x18'}
    alert_rule_test:
      - {eval_time: 15m, alertname: QuorateNoStandbyCluster}
      - eval_time: 17m
        alertname: QuorateNoStandbyCluster
        exp_alerts:
          - exp_labels: {severity: warning, namespace: n, election: l}
            exp_annotations:
              summary: No other cluster can take over.
              description: No candidate of n/l in another cluster is able to lead. If this cluster fails, the work stops.
              runbook: docs/reference/alerts.md#quoratenostandbycluster

  # Where the number of replicas is unknown, as for the sidecar, the alert first expects a standby for five minutes.
  - name: a standby runs, but cannot lead
    interval: 1m
    input_series:
      - {series: 'quorate_is_leader{namespace="n",election="l",pod="a"}', values: '1x16'}
      - {series: 'quorate_is_leader{namespace="n",election="l",pod="b"}', values: '0x16'}
      - {series: 'quorate_set_able{namespace="n",election="l",pod="b"}', values: '0x16'}
    promql_expr_test:
      - expr: 'count(ALERTS{alertname="QuorateNoStandby",alertstate="firing"})'
        eval_time: 15m
        exp_samples: [{labels: '{}', value: 1}]

  - name: a standby is inert in this election, and able in another of its set
    interval: 1m
    input_series:
      - {series: 'quorate_is_leader{namespace="n",election="l",pod="a"}', values: '1x16'}
      - {series: 'quorate_is_leader{namespace="n",election="l",pod="b"}', values: '0x16'}
      - {series: 'quorate_inert{namespace="n",election="l",pod="b",reason="ttl"}', values: '1x16'}
      - {series: 'quorate_set_able{namespace="n",election="set",pod="b"}', values: '1x16'}
    promql_expr_test:
      - expr: 'count(ALERTS{alertname="QuorateNoStandby",alertstate="firing"})'
        eval_time: 15m
        exp_samples: [{labels: '{}', value: 1}]

  - name: the leader is in another cluster, and no candidate here can lead
    interval: 1m
    input_series:
      - {series: 'quorate_is_leader{namespace="n",election="l",pod="a"}', values: '0x16'}
      - {series: 'quorate_set_able{namespace="n",election="l",pod="a"}', values: '0x16'}
      - {series: 'quorate_is_leader{namespace="n",election="l",pod="b"}', values: '0x16'}
      - {series: 'quorate_set_able{namespace="n",election="l",pod="b"}', values: '0x16'}
      - {series: 'quorate_set_size{namespace="n",election="l",pod="a"}', values: '1x16'}
      - {series: 'quorate_set_leaderless{namespace="n",election="l",pod="a"}', values: '0x16'}
      - {series: 'quorate_paused{namespace="n",election="l",pod="a"}', values: '0x16'}
    promql_expr_test:
      - expr: 'count(ALERTS{alertname="QuorateNoStandby",alertstate="firing"})'
        eval_time: 15m
        exp_samples: [{labels: '{}', value: 1}]

  - name: one of two standbys is enough
    interval: 1m
    input_series:
      - {series: 'quorate_is_leader{namespace="n",election="l",pod="a"}', values: '1x16'}
      - {series: 'quorate_is_leader{namespace="n",election="l",pod="b"}', values: '0x16'}
      - {series: 'quorate_is_leader{namespace="n",election="l",pod="c"}', values: '0x16'}
      - {series: 'quorate_set_able{namespace="n",election="l",pod="c"}', values: '0x16'}
    promql_expr_test:
      - expr: 'count(ALERTS{alertname="QuorateNoStandby",alertstate="firing"})'
        eval_time: 15m
        exp_samples: []

  - name: a candidate of other voters than the rest, and one that only passes through a change of the TTL
    interval: 15s
    input_series:
      - {series: 'quorate_inert{namespace="n",election="l",pod="a",reason="electorate"}', values: '0x4 1x60'}
      - {series: 'quorate_inert{namespace="n",election="l",pod="a",reason="ttl"}', values: '0x64'}
      - {series: 'quorate_inert{namespace="n",election="l",pod="b",reason="ttl"}', values: '0x4 1x8 0x52'}
    alert_rule_test:
      - {eval_time: 5m, alertname: QuorateCandidateInert}
      - eval_time: 8m
        alertname: QuorateCandidateInert
        exp_alerts:
          - exp_labels: {severity: warning, namespace: n, election: l, pod: a, reason: electorate}
            exp_annotations:
              summary: A candidate cannot be elected.
              description: a of n/l stays inert (electorate). If the others end, nobody takes over.
              runbook: docs/reference/alerts.md#quoratecandidateinert

  - name: work that stays unready fires, until it is ready again
    interval: 15s
    input_series:
      - {series: 'quorate_work_state{namespace="n",election="l",pod="a",state="unready"}', values: '0x3 1x15 0x8'}
      - {series: 'quorate_work_state{namespace="n",election="l",pod="a",state="ready"}', values: '1x3 0x15 1x8'}
      - {series: 'quorate_work_not_ready_seconds{namespace="n",election="l",pod="a"}', values: '0x3 0+15x15 0x8'}
      - {series: 'quorate_work_state{namespace="n",election="l",pod="b",state="stopped"}', values: '1x28'}
      - {series: 'quorate_work_not_ready_seconds{namespace="n",election="l",pod="b"}', values: '0x28'}
    alert_rule_test:
      - {eval_time: 3m, alertname: QuorateWorkNotReady}
      - eval_time: 4m
        alertname: QuorateWorkNotReady
        exp_alerts:
          - exp_labels: {severity: critical, namespace: n, election: l, pod: a, state: unready}
            exp_annotations:
              summary: A candidate leads, but its work is not ready.
              description: a leads n/l, but its work has been unready for 3m 0s.
              runbook: docs/reference/alerts.md#quorateworknotready
      - {eval_time: 5m, alertname: QuorateWorkNotReady}

  - name: a long drain, and then a start of 90 s, are not work that is not ready
    interval: 15s
    input_series:
      - {series: 'quorate_work_state{namespace="n",election="l",pod="a",state="stopping"}', values: '1x20 stale'}
      - {series: 'quorate_work_state{namespace="n",election="l",pod="a",state="starting"}', values: '0x20 stale'}
      - {series: 'quorate_work_not_ready_seconds{namespace="n",election="l",pod="a"}', values: '0+15x20 stale'}
      - {series: 'quorate_work_state{namespace="n",election="l",pod="b",state="starting"}', values: '0x20 1x6 0x8'}
      - {series: 'quorate_work_not_ready_seconds{namespace="n",election="l",pod="b"}', values: '0x20 0+15x6 0x8'}
    promql_expr_test:
      - {expr: 'count_over_time(ALERTS{alertname="QuorateWorkNotReady"}[1h])', eval_time: 9m, exp_samples: []}

  - name: a revision fails three trials and is rolled back; another passes its second trial
    interval: 15s
    input_series:
      - {series: 'quorate_revision_failed{namespace="n",election="l",pod="old"}', values: '0x48'}
      - {series: 'quorate_revision_failed{namespace="n",election="l",pod="new"}', values: '0 1 1 0 1x3 0 1x30 stale'}
      - {series: 'quorate_revision_failed{namespace="m",election="l",pod="new"}', values: '0 1 1 0x45'}
    alert_rule_test:
      - {eval_time: 7m, alertname: QuorateRevisionFailed}
      - eval_time: 8m
        alertname: QuorateRevisionFailed
        exp_alerts:
          - exp_labels: {severity: warning, namespace: n, election: l}
            exp_annotations:
              summary: A new revision does not work, and its rollout has stalled.
              description: A revision of n/l has failed its trial. `quorate status` names it, the cause, and the command that tries it again.
              runbook: docs/reference/alerts.md#quoraterevisionfailed
      - {eval_time: 10m, alertname: QuorateRevisionFailed}

  - name: a gate without rights, and one that only misses the API server for a while
    interval: 15s
    input_series:
      - {series: 'quorate_gate_failing{namespace="n",election="l",pod="a",gate="pod_label"}', values: '0x4 1x60'}
      - {series: 'quorate_gate_failing{namespace="n",election="l",pod="a",gate="events"}', values: '0x4 1x8 0x52'}
    alert_rule_test:
      - {eval_time: 5m, alertname: QuorateGateFailing}
      - eval_time: 8m
        alertname: QuorateGateFailing
        exp_alerts:
          - exp_labels: {severity: warning, namespace: n, election: l, pod: a, gate: pod_label}
            exp_annotations:
              summary: The cluster does not show who leads.
              description: a of n/l cannot write the Kubernetes object of its publisher pod_label. Leadership does not depend on it, but routing by that object does.
              runbook: docs/reference/alerts.md#quorategatefailing

  - name: former voters stay for an hour, through all stages and a rollout
    interval: 1m
    input_series:
      - {series: 'quorate_voter_change{namespace="n",election="l",pod="a",stage="prepared"}', values: '1x20 stale'}
      - {series: 'quorate_voter_change{namespace="n",election="l",pod="b",stage="joint"}', values: '0x20 1x20 0x40'}
      - {series: 'quorate_voter_change{namespace="n",election="l",pod="b",stage="finished"}', values: '0x41 1x28 0x10'}
      # This one is completed in time.
      - {series: 'quorate_voter_change{namespace="m",election="l",pod="a",stage="finished"}', values: '1x30 0x50'}
    alert_rule_test:
      - {eval_time: 59m, alertname: QuorateVoterChangeUnfinished}
      - eval_time: 65m
        alertname: QuorateVoterChangeUnfinished
        exp_alerts:
          - exp_labels: {severity: warning, namespace: n, election: l}
            exp_annotations:
              summary: A change of voters has not been completed.
              description: Candidates of n/l still have former voters. `quorate status` shows the stage of the change, and what is left to do.
              runbook: docs/reference/alerts.md#quoratevoterchangeunfinished
      - {eval_time: 75m, alertname: QuorateVoterChangeUnfinished}

  - name: nothing is scraped
    interval: 15s
    input_series:
      - {series: 'quorate_is_leader{namespace="n",election="another",pod="a"}', values: '1x60'}
    alert_rule_test:
      - {eval_time: 4m, alertname: QuorateMetricsAbsent}
      - eval_time: 8m
        alertname: QuorateMetricsAbsent
        exp_alerts:
          - exp_labels: {severity: critical, namespace: n, election: l}
            exp_annotations:
              summary: The candidates are down, in a crash loop, or not scraped.
              description: No candidate of election l responds to scrapes, or only briefly, as in a crash loop. The work may have stopped without any other alert.
              runbook: docs/reference/alerts.md#quoratemetricsabsent
