{{/* The alert about frequent changes of leader. _alert.tpl describes the context of these templates. */}}

{{- define "quorate.rules.LeaseChurn" }}
{{- $longer := empty .own.window | ternary "16m" (printf "%ds" (add .seconds 60)) }}
# Crashes, lost leases and failed work always count as churn. Every candidate exports the times of the last ten, so one
# scrape shows them all. Candidates before 0.4.0 export only the failures of the work.
- record: quorate:unplanned_changes
  expr: |-
    count by ({{ .by }}) (max by ({{ .by }}, rank) (
        max_over_time(quorate_unplanned_change_timestamp_seconds{{ .pods }}[{{ .window }}]) > 0
      or
        max_over_time(quorate_recent_failure_timestamp_seconds{{ .pods }}[{{ .window }}]) > 0
    ) > time() - {{ .seconds }})
{{- if .hasNamed }}
# The leases that expired also show leaders that crashed at once, and the crashes of candidates before 0.4.0.
- record: quorate:unplanned_changes
  expr: |-
    sum by ({{ .by }}) (
      sum_over_time((last_over_time(quorate_transitions_total{{ .namedWith }}reason="elected_expired"}[5s]) - (
        last_over_time(quorate_transitions_total{{ .namedWith }}reason="elected_expired"}[1h] offset 5s)
          <= last_over_time(quorate_transitions_total{{ .namedWith }}reason="elected_expired"}[5s])
          unless ignoring (reason) last_over_time(quorate_start_timestamp_seconds{{ .named }}[1h] offset 5s)
            != last_over_time(quorate_start_timestamp_seconds{{ .named }}[5s])
        or last_over_time(quorate_transitions_total{{ .namedWith }}reason="elected_expired"}[5s])
          and ignoring (reason) last_over_time(quorate_start_timestamp_seconds{{ .named }}[5s]) < time() - {{ .seconds }}
        or 0 * last_over_time(quorate_transitions_total{{ .namedWith }}reason="elected_expired"}[5s])
      ))[{{ .window }}:5s]) unless ignoring (reason) (
        max_over_time(quorate_set_size{{ .named }}[{{ .window }}]) > 1
          and ignoring (rank) last_over_time(quorate_unplanned_change_timestamp_seconds{{ .named }}[{{ .window }}])
      )
    )
  labels: {source: expiries}
{{- end }}
# A candidate cannot tell a rollout from a loop of evictions or restarts. So Prometheus also counts all changes of
# leader, and subtracts the candidates that rollouts replaced. For a single election, the terms show the changes.
- record: quorate:leader_changes
  expr: |-
    changes(max by ({{ .by }}) (
      quorate_term{{ .pods }} > 0 and quorate_quorum{{ .pods }} unless quorate_set_size{{ .pods }} > 1
    )[{{ .window }}:5s])
  labels: {source: terms}
# The winners' counters also show several changes between two scrapes.
- record: quorate:leader_changes
  expr: |-
    sum by ({{ .by }}) (
        last_over_time(quorate_transitions_total{{ .podsWith }}reason=~"elected_(released|expired)"}[{{ .window }}])
      - min_over_time(quorate_transitions_total{{ .podsWith }}reason=~"elected_(released|expired)"}[{{ .window }}])
    ) and on ({{ .by }}) quorate:leader_changes{{ .podsWith }}source="terms"}
  labels: {source: winners}
# For a set, each election is counted as a `shard`. A large set has no series per election, and gets the average.
- record: quorate:leader_changes
  expr: |-
    changes(max by ({{ .by }}, shard) (
        label_replace(quorate_term{{ if .hasNamed }}{{ .pods }}{{ end }} > 0 unless quorate_set_size{{ .pods }} == 1, "shard", "$1", "election", "(.*)")
      * ignoring (election, shard) group_left (election)
        sgn(topk without (election) (1, quorate_set_size{{ .pods }} > 0))
    )[{{ .window }}:5s])
    or on ({{ .by }})
    sum by ({{ .by }}) (
        increase(quorate_elections_total{{ .podsWith }}result="won"}[{{ .window }}]) > 0
      or
        min_over_time(quorate_elections_total{{ .podsWith }}result="won"}[{{ .window }}])
          * ignoring (result) group_left () changes(quorate_start_timestamp_seconds{{ .pods }}[{{ .window }}])
    ) / max by ({{ .by }}) (max_over_time(quorate_set_size{{ .pods }}[{{ .window }}]) > 1)
  labels: {source: set}
# The name of a pod shows its ReplicaSet or Job, and all but the newest of those were replaced. In other workloads, the
# candidates that are gone count as replaced, but no more than ran at one time.
- record: quorate:replaced_candidates
  expr: |-
    count by ({{ .by }}) (
      label_replace(
        last_over_time(quorate_start_timestamp_seconds{{ .podsWith }}pod=~".+-[0-9bcdf]{5,10}-[a-z0-9]{5}"}[{{ $longer }}]),
        "replica_set", "$1", "pod", "(.+)-.+"
      ) unless on ({{ .by }}, replica_set) topk by ({{ .by }}) (1, label_replace(
        last_over_time(quorate_start_timestamp_seconds{{ .podsWith }}pod=~".+-[0-9bcdf]{5,10}-[a-z0-9]{5}"}[{{ $longer }}]),
        "replica_set", "$1", "pod", "(.+)-.+"
      ))
    )
    or
    min by ({{ .by }}) (
        label_replace(
            count by ({{ .by }}) (last_over_time(quorate_start_timestamp_seconds{{ .pods }}[{{ $longer }}]))
          - count by ({{ .by }}) (quorate_start_timestamp_seconds{{ .pods }}), "limit", "gone", "", "")
      or
        max_over_time(count by ({{ .by }}) (quorate_start_timestamp_seconds{{ .pods }})[{{ $longer }}:15s])
    ) and on ({{ .by }}) last_over_time(quorate_start_timestamp_seconds{{ .podsWith }}pod!~".+-[0-9bcdf]{5,10}-[a-z0-9]{5}"}[{{ $longer }}])
    or 0 * group by ({{ .by }}) (quorate:leader_changes{{ .pods }})
  labels: {source: pods}
{{- if .isPlain }}
# On hosts, a rollout restarts a candidate, or the program behind an agent. More than three restarts are a loop.
# The expiries of a set are not counted above, so its restarts are not excused after a lease has expired.
- record: quorate:replaced_candidates
  expr: |-
    sum by ({{ .by }}) (
        changes(quorate_start_timestamp_seconds{{ .pods }}[{{ $longer }}]) <= 3
      or
        (changes(quorate_transitions_total{{ .podsWith }}reason="resigned"}[{{ $longer }}]) <= 3) / 2
          and ignoring (election, kind, reason) quorate_leases_held
    ) unless on ({{ .by }}) (
      increase(quorate_transitions_total{{ .podsWith }}reason="elected_expired"}[{{ $longer }}]) > 0
        unless ignoring (reason) quorate_set_size{{ .named }} == 1
    )
  labels: {source: hosts}
{{- end }}
# The highest count wins. A shard may move twice for each replaced candidate, and once for each added or removed
# candidate.
- record: quorate:unexcused_changes
  expr: |-
    clamp_min(max by ({{ .by }}, shard) (
        quorate:unplanned_changes{{ .pods }}
      or
        quorate:leader_changes{{ .podsWith }}source!="set"} - on ({{ .by }}) group_left ()
          sum by ({{ .by }}) (quorate:replaced_candidates{{ .pods }})
      or
        quorate:leader_changes{{ .podsWith }}source="set"} - on ({{ .by }}) group_left () (
            2 * sum by ({{ .by }}) (quorate:replaced_candidates{{ .pods }})
          + max_over_time(count by ({{ .by }}) (quorate_set_size{{ .pods }})[{{ $longer }}:15s])
          - min_over_time(count by ({{ .by }}) (quorate_set_size{{ .pods }})[{{ $longer }}:15s])
        )
    ), 0)
# In the job `quorate`, the name of a shard becomes the label `election`.
- record: quorate:lease_churn
  expr: |-
    {{- if .hasNamed }}
    max by ({{ .by }}) (
      quorate:unexcused_changes{{ .namedWith }}shard=""} or label_replace(
        max by ({{ .scope }}, shard) (quorate:unexcused_changes{{ .namedWith }}shard!=""}), "election", "$1", "shard", "(.*)")
    )
    {{- else }}
    quorate:unexcused_changes{{ .pods }}
    {{- end }}
    {{- if .isPlain }}
    or
    quorate:unexcused_changes{job="quorate-sets"}
    {{- end }}
# The dashboard and the alert read this series. Keep the number equal to the threshold of the alert.
- record: quorate:lease_churn_threshold
  expr: |-
    0 * quorate:lease_churn{{ .pods }} + {{ .threshold }}
# A passive cluster does not see the rollouts of the active cluster, and so leaves the alert to that cluster.
- record: quorate:lease_churn_exempt
  expr: |-
    max_over_time(quorate_other_cluster_candidates{{ .pods }}[{{ .window }}]) > 0
      and on ({{ .by }}) quantile_over_time(0.5, quorate_set_leaderless{{ .pods }}[{{ .window }}]) == 0
      unless on ({{ .by }}) max_over_time(quorate_set_led{{ .pods }}[{{ .window }}]) > 0
# An alert with the label `shard` replaces the alert for its whole set.
- alert: QuorateLeaseChurn
  expr: |-
    (
      quorate:lease_churn{{ .pods }}
      unless on ({{ .by }}, shard)
        max without (shard) (quorate:lease_churn{{ .podsWith }}shard!=""} >= quorate:lease_churn_threshold{{ .pods }})
      unless on ({{ .by }}) (
        quorate:lease_churn_exempt{{ .pods }}
        or (last_over_time(quorate_term{{ .named }}[{{ .window }}]) unless last_over_time(quorate_set_size{{ .named }}[{{ .window }}]))
          and ignoring (election, state) quorate:lease_churn_exempt{{ .named }}
      )
    ) >= {{ .threshold }}
  labels: {severity: warning}
  annotations:
    summary: Leadership changes hands too often.
    description: >-
      The leader of {{`{{ with $labels.shard }}{{ . }} in {{ end }}`}}{{ .election }} changed
      {{`{{ $value | humanize }}`}} times in {{ .windowInWords }}, not counting rollouts.
    runbook: docs/reference/alerts.md#quorateleasechurn
{{- end }}
