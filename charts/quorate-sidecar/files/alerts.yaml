# The alerts. `$election` becomes the release's election, `$churn` four, or one more than there are candidates where they are
# more: a clean rollout may hand over once for each. `forTtls`: hold on for at least so many ttls.
# `needs: standbys`: only where there is more than one candidate. `several`: what differs for a set of elections, which `$election`
# names then; `$patience` is a minute in seconds, or three ttls if they are longer.
# `$outage` is 300 s more, the longest that Kubernetes waits before it restarts a container; `$outages` is that with its unit.
# `$increase(COUNTER[15m])` is an increase() that is exact also if processes restart: see the template "increase".
- alert: NoLeader
  # While no candidate is scraped, the last scrapes count: otherwise a crash loop of all candidates would reset this alert and
  # MetricsAbsent in turn. In a pause nobody is to lead.
  expr: |
    (
        max by (namespace, election) (quorate_observed_leader{election="$election"})
      or
        max by (namespace, election) (last_over_time(quorate_observed_leader{election="$election"}[6m]))
    ) == 0
    unless on (namespace, election)
    (
        max by (namespace, election) (quorate_paused{election="$election"})
      or
        max by (namespace, election) (last_over_time(quorate_paused{election="$election"}[6m]))
    ) == 1
  for: 1m
  forTtls: 3
  severity: critical
  summary: Nobody leads.
  description: No candidate of {{ $labels.namespace }}/{{ $labels.election }} has seen a leader for a minute or longer.
  several:
    # The seconds begin at 0 in each process. So the second half is for crash loops: no scrape has shown a leader for each election.
    expr: |
      min by (namespace, election) (quorate_set_leaderless_seconds{election="$election"}) > $patience
      or
      (
          $outage * sgn(min by (namespace, election) (min_over_time(quorate_set_leaderless{election="$election"}[$outages]))) > 0
        and
          min by (namespace, election) (last_over_time(quorate_set_leaderless{election="$election"}[$outages] offset $outages))
      )
    for: ""
    forTtls: 0
    summary: An election has no leader.
    description: No candidate of {{ $labels.namespace }}/{{ $labels.election }} sees a leader for each election. One has had none for {{ $value | humanizeDuration }}.
- alert: SplitBrain
  # A candidate counts only if it was scraped as leader after the newest leader took over (the scrape's time less its
  # tenure): a clean handover between two scrapes never fires, and no candidate's wall clock is trusted. One second is
  # for the latency of scrapes.
  expr: |
    count by (namespace, election) (
        (timestamp(quorate_is_leader{election="$election"}) and quorate_is_leader{election="$election"} == 1)
      > on (namespace, election) group_left ()
        (
          max by (namespace, election) (
              (timestamp(quorate_leader_tenure_seconds{election="$election"}) - quorate_leader_tenure_seconds{election="$election"})
            and
              quorate_is_leader{election="$election"} == 1
          ) + 1
        )
    ) > 1
  severity: critical
  summary: More than one candidate leads.
  description: '{{ $value }} candidates of {{ $labels.namespace }}/{{ $labels.election }} were seen leading after the newest of them took over.'
  several:
    # A handover between two scrapes is counted twice, and a long rollout has one after the other. So only what a candidate has
    # led for a whole minute counts.
    expr: |
      sum by (namespace, election) (
          min_over_time(quorate_set_led{election="$election"}[1m])
        and
          quorate_set_led{election="$election"}
        and
          quorate_set_led{election="$election"} offset 1m
      )
        > on (namespace, election)
      max by (namespace, election) (quorate_set_size{election="$election"})
    for: 2m
    summary: There are more leaders than elections.
    description: 'The candidates of {{ $labels.namespace }}/{{ $labels.election }} lead {{ $value }} elections, more than there are.'
- alert: Overrun
  expr: |
    sum by (namespace, election) (
      $increase(quorate_overruns_total{election="$election"}[15m])
    ) > 0
  severity: critical
  summary: A leader was suspended past the end of its lease.
  description: A leader of {{ $labels.namespace }}/{{ $labels.election }} was suspended or starved of CPU past the end of its lease. Work that does not check terms may have overlapped with that of the next leader.
- alert: LeaseChurn
  # Two counts, and each may miss elections, so the larger one is taken. The winners' counters miss a leader that is killed before
  # it is scraped. The new terms that any candidate has seen miss a leadership between two scrapes, and a set has none. The first
  # election of an installation is no change.
  expr: |
    sum by (namespace, election) (
        max by (namespace, election) (
            sum by (namespace, election, result) (
              $increase(quorate_elections_total{election="$election",result="won"}[15m])
            )
          or
            count by (namespace, election) (
                count_over_time(count_values by (namespace, election) ("term", quorate_term{election="$election"} > 0)[15m:5s])
              unless
                count_values by (namespace, election) ("term", last_over_time(quorate_term{election="$election"}[1h] offset 15m))
            )
        )
      or
        -1 * sgn(max by (namespace, election, kind) (
          $increase(quorate_epoch_resets_total{election="$election",kind="first"}[15m])
        ))
    ) >= $churn
  severity: warning
  summary: Leadership changes hands too often.
  description: The lease of {{ $labels.namespace }}/{{ $labels.election }} was won {{ $value | humanize }} times in 15 minutes.
- alert: QuorumLost
  # By target, not by pod: for a moment a pod and its replacement may have the same name.
  expr: |
    max by (namespace, election) (
      sum without (voter) (quorate_voter_up{election="$election"}) - quorate_quorum{election="$election"}
    ) < 0
  for: 30s
  severity: critical
  summary: No candidate reaches a quorum of voters.
  description: Every candidate of {{ $labels.namespace }}/{{ $labels.election }} reaches fewer voters than a leader needs.
- alert: QuorumMarginLow
  # One voter alone never has any margin. A candidate that has just started reaches no voter, and must not hide the others.
  expr: |
    min by (namespace, election) (
      sum without (voter) (quorate_voter_up{election="$election"}) - quorate_quorum{election="$election"} == 0
    )
    and
    max by (namespace, election) (quorate_voters{election="$election"}) > 1
  for: 5m
  severity: warning
  summary: If one more voter fails, nobody can lead.
  description: A candidate of {{ $labels.namespace }}/{{ $labels.election }} reaches exactly a quorum of voters.
- alert: RenewHeadroomLow
  expr: |
    sum by (namespace, election) (rate(quorate_renew_headroom_ratio_bucket{election="$election",le="0.3"}[10m]))
      /
    sum by (namespace, election) (rate(quorate_renew_headroom_ratio_count{election="$election"}[10m]))
      > 0.05
  for: 5m
  severity: warning
  summary: Renewals succeed only shortly before the end of the lease.
  description: '{{ $value | humanizePercentage }} of the renewals of {{ $labels.namespace }}/{{ $labels.election }} succeeded with less than 30 % of the ttl left.'
- alert: RenewSlow
  # Voters are waited for a twentieth of the ttl: half of that is slow.
  expr: |
    histogram_quantile(0.99, sum by (namespace, election, le) (rate(quorate_renew_duration_seconds_bucket{election="$election"}[5m])))
      > on (namespace, election)
    0.025 * min by (namespace, election) (quorate_ttl_seconds{election="$election"})
  for: 5m
  severity: warning
  summary: Renewals take long.
  description: The p99 of renewals of {{ $labels.namespace }}/{{ $labels.election }} is {{ $value | humanizeDuration }}, more than half of the default timeout of a voter.
- alert: VoterAmnesia
  # The first value of a candidate that does not export its start may be from the first start of the voters, which is no loss.
  expr: |
    max by (namespace, election, voter) (
        $increase(quorate_voter_amnesia_total{election="$election"}[15m])
      and ignoring (voter)
        last_over_time(quorate_start_timestamp_seconds{election="$election"}[15m])
      or
        increase(quorate_voter_amnesia_total{election="$election"}[15m])
    ) > 0
  severity: warning
  summary: A voter lost its data.
  description: Voter {{ $labels.voter }} of {{ $labels.namespace }}/{{ $labels.election }} restarted, was flushed, or lost its data. It rejoins by itself. If a majority loses its data at once, nobody leads for a ttl.
- alert: ClockTrip
  expr: |
    sum by (namespace, election, pod) (
      $increase(quorate_clock_trips_total{election="$election"}[15m])
    ) > 0
  severity: warning
  summary: A leader gave up because its clocks could not be trusted.
  description: Candidate {{ $labels.pod }} of {{ $labels.namespace }}/{{ $labels.election }} found that its clocks disagree or stopped.
- alert: VoterClockStep
  # The offset is 0 until a new process has reached the voter. Not delta(), which extrapolates what a young series shows.
  expr: |
    max by (namespace, election, voter) (
        max_over_time((quorate_voter_clock_offset_seconds{election="$election"} unless quorate_voter_up{election="$election"} == 0)[5m:15s])
      -
        min_over_time((quorate_voter_clock_offset_seconds{election="$election"} unless quorate_voter_up{election="$election"} == 0)[5m:15s])
    ) > 1
  severity: warning
  summary: A voter's clock was stepped.
  description: The clock of voter {{ $labels.voter }} of {{ $labels.namespace }}/{{ $labels.election }} moved by {{ $value | humanizeDuration }} in five minutes, or that of the candidate did.
- alert: NoStandby
  # A standby that never stays for two minutes does not reset the alert, except in the first minutes of an installation.
  expr: |
    count by (namespace, election) (quorate_is_leader{election="$election"}) < 2
    or
    (
        min_over_time(count by (namespace, election) (quorate_is_leader{election="$election"})[2m:15s]) < 2
      and
        count by (namespace, election) (quorate_is_leader{election="$election"} offset 5m)
    )
  for: 10m
  severity: warning
  needs: standbys
  summary: There is no standby.
  description: Only one candidate of {{ $labels.namespace }}/{{ $labels.election }} is running. If it ends, nobody takes over.
  several:
    expr: |
      count by (namespace, election) (quorate_set_size{election="$election"}) < 2
      or
      (
          min_over_time(count by (namespace, election) (quorate_set_size{election="$election"})[2m:15s]) < 2
        and
          count by (namespace, election) (quorate_set_size{election="$election"} offset 5m)
      )
- alert: CandidateInert
  expr: max by (namespace, pod, election, reason) (quorate_inert{election="$election"}) == 1
  for: 5m
  severity: warning
  summary: A candidate cannot be elected.
  description: '{{ $labels.pod }} of {{ $labels.namespace }}/{{ $labels.election }} stays inert ({{ $labels.reason }}). If the others end, nobody takes over.'
- alert: GateFailing
  expr: max by (namespace, pod, election, gate) (quorate_gate_failing{election="$election"}) == 1
  for: 5m
  severity: warning
  summary: The cluster does not show who leads.
  description: '{{ $labels.pod }} of {{ $labels.namespace }}/{{ $labels.election }} cannot write the Kubernetes object of its gate {{ $labels.gate }}. Leadership does not depend on it, but routing by that object does.'
- alert: EpochReset
  expr: |
    sum by (namespace, election, kind) (
      $increase(quorate_epoch_resets_total{election="$election",kind!="first"}[30m])
    ) > 0
  severity: critical
  summary: A majority of the voters lost their data.
  description: The election {{ $labels.namespace }}/{{ $labels.election }} began a new epoch ({{ $labels.kind }}). Terms still grow, unless wall clocks were set back meanwhile.
- alert: MetricsAbsent
  expr: absent(quorate_is_leader{election="$election"})
  for: 5m
  severity: critical
  summary: No candidate is scraped.
  description: There are no metrics of election {{ $labels.election }}, so no other alert of this group can fire.
  several:
    expr: absent(quorate_set_size{election="$election"})
