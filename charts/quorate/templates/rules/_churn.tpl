{{/* The alert about frequent changes of leader. _alert.tpl describes the context of these templates. */}}

{{- define "quorate.rules.LeaseChurn" }}
{{- /* Candidates export at most 100 changes, so a higher threshold would never be reached. */}}
{{- $_ := set . "threshold" (minf .threshold 100) }}
# Each candidate exports the times of crashes, evictions and other churn (docs/reference/churn.md): the latest with rank 1, the
# one before with rank 2, and so on. This rule counts the times in the window, in the fullest list of any present or past
# candidate. A set of elections has one list per election (`shard`), and one without `shard` for its worst election.
- record: quorate:counted_changes
  expr: |-
    sum without (rank) (max by ({{ .by }}, shard, rank) (
      max_over_time(quorate_churn_timestamp_seconds{{ .pods }}[{{ .window }}])
    ) > bool time() - {{ .seconds }})
# If the history is lost and the candidates restart, no list is complete. This term still rises with each counted change.
- record: quorate:churn_term
  expr: |-
    max by ({{ .by }}) (max_over_time(quorate_churn_term{{ .pods }}[{{ .window }}])) > 0
# The higher of the two counts.{{ if .hasNamed }} In the job `quorate`, the name of a shard becomes the label `election`.{{ end }}
- record: quorate:lease_churn
  expr: |-
    (
      changes(quorate:churn_term{{ .joined }}[{{ .window }}]) > quorate:counted_changes{{ .joined }}
      {{- if .hasNamed }}
      {{- /* Two sets may share an election, and label_replace() fails if two results have the same labels. */}}
      or max without (shard) (
        quorate:counted_changes{{ .namedJoinedWith }}shard=""}
        or label_replace(max without (election) (quorate:counted_changes{{ .namedJoinedWith }}shard!=""}), "election", "$1", "shard", "(.+)")
      )
      {{- else }}
      or quorate:counted_changes{{ .joined }}
      {{- end }}
      {{- if .isPlain }}
      or quorate:counted_changes{job="quorate-sets"}
      {{- end }}
    )
    {{- if ne .pods .joined }} and on (namespace) quorate:counted_changes{{ .pods }}{{ end }}
# An alert with the label `shard` replaces the alert for its whole set.
- alert: QuorateLeaseChurn
  expr: |-
    quorate:lease_churn{{ .pods }} >= {{ .threshold }}
      unless max without (shard) (quorate:lease_churn{{ .joinedWith }}shard!=""}) >= {{ .threshold }}
  labels: {severity: warning}
  annotations:
    summary: Leadership changes hands too often.
    description: >-
      The leader of {{`{{ with $labels.shard }}{{ . }} in {{ end }}`}}{{ .election }} changed
      {{`{{ $value | humanize }}`}} times in {{ .windowInWords }}, not counting rollouts.
    runbook: docs/reference/alerts.md#quorateleasechurn
# No alert reads the next four series: the threshold, the changes that do not count as churn, all changes, and those from crashes,
# lost leases and failed work.
- record: quorate:lease_churn_threshold
  expr: |-
    0 * quorate:lease_churn{{ .pods }} + {{ .threshold }}
- record: quorate:replaced_candidates
  expr: |-
    sum without (rank) (max by ({{ .by }}, rank) (
      quorate_ignored_change_timestamp_seconds{{ .pods }}
    ) > bool time() - {{ .seconds }})
- record: quorate:leader_changes
  expr: |-
    quorate:lease_churn{{ .pods }} + quorate:replaced_candidates{{ .joined }}
- record: quorate:unplanned_changes
  expr: |-
    count without (rank) (max by ({{ .by }}, rank) (
      max_over_time(quorate_unplanned_change_timestamp_seconds{{ .pods }}[{{ .window }}]) > 0
    ) > time() - {{ .seconds }})
{{- end }}
