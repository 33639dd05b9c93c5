{{/* The alert about frequent changes of leader. _alert.tpl describes the context of these templates. */}}

{{/* The latest change in the window at each rank, with its cause. Takes `read`, a format that turns a selector into samples. Of two
reports about one change, the added second prefers the report that knows the cause. */}}
{{- define "quorate.latestCauses" -}}
{{- $name := "quorate_churn_cause_timestamp_seconds" -}}
topk by ({{ .by }}, shard, rank) (1,
  1 + ({{ printf .read (print $name .joinedWith `cause!="unknown"}`) }} > time() - {{ .seconds }})
  or {{ printf .read (print $name .joined) }} > time() - {{ .seconds }}
)
{{- end }}

{{/* A Prometheus template that continues the description: with the known cause of more than half of the changes, or else with all causes.
Under vmalert, the recorded causes can add up to more than the alert's count, so `topk` keeps one of those that exceed half of it.
If `query` has no result, as in Grafana, the template adds nothing. `%q` makes a label's value a string of PromQL. */}}
{{- define "quorate.causesInWords" -}}
{{- $labels := print .alertScope (ternary "" ", quorate_dev_release" .isPlain) | splitList ", " -}}
{{- $own := "{%[1]s,election=%[2]q,shard=%[3]q}" -}}
{{- $causes := print "quorate:lease_churn_by_cause" $own -}}
{{- /* The alert may have the name of a shard in its label `election`. */ -}}
{{- if and .hasNamed .hasSets }}{{ $causes = print $causes " or quorate:lease_churn_by_cause{%[1]s,shard=%[2]q}" }}{{ end -}}
{{- /* An alert that merges clusters has the count of the worst one. */ -}}
{{- if ne .alertScope .scope }}{{ $causes = printf "(%s) and on (cluster) topk(1, quorate:lease_churn%s)" $causes $own }}{{ end -}}
{{ printf `{{- $scope := printf "%s=%%q" $labels.%s }}` (join "=%q," $labels) (join " $labels." $labels) }}
{{ printf `{{- $all := printf "max by (cause) (%s)" $scope $labels.election $labels.shard }}` $causes }}
{{`{{- $main := printf "topk(1, %s > %v / 2 unless label_replace(vector(1), 'cause', 'unknown', '', ''))" $all $value | query }}
{{- range or $main (query $all) | sortByLabel "cause" }}{{ $cause := .Labels.cause }},
{{ if ge .Value $value }}each time{{ else if $main }}mostly{{ else if eq .Value 1.0 }}once{{ else }}{{ .Value }} times{{ end }}
{{ if eq $cause "voters" }}because voters did not answer or denied the lease
{{- else if eq $cause "stall" }}because its host or process stalled
{{- else if eq $cause "work" }}because the work failed, exited or was not ready
{{- else if eq $cause "killed" }}because its container or process was killed
{{- else if eq $cause "eviction" }}because its pod was evicted or deleted
{{- else if eq $cause "operator" }}because an operator asked for a handover
{{- else if eq $cause "restarts" }}because the service was restarted or resigned
{{- else }}for an unknown reason{{ end }}{{ end }}`}}
{{- end }}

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
# The same changes by cause. Each rank counts once, however many candidates export it. A cause may be corrected later, so past
# scrapes fill in only the ranks that no present candidate has.
- record: quorate:lease_churn_by_cause
  expr: |-
    count by ({{ .by }}, shard, cause) (
      {{- include "quorate.latestCauses" (merge (dict "read" "%s") .) | nindent 6 }}
      or on ({{ .by }}, shard, rank)
      {{- include "quorate.latestCauses" (merge (dict "read" (printf "last_over_time(%%s[%s])" .window)) .) | nindent 6 }}
    )
    {{- if ne .pods .joined }} and on (namespace) quorate:counted_changes{{ .pods }}{{ end }}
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
      {{`{{ $value | humanize }}`}} times in {{ .windowInWords }}, not counting rollouts
      {{- include "quorate.causesInWords" . | nindent 6 }}.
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
