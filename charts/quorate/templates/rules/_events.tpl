{{/* Alerts that count rare events. _alert.tpl describes the context of these templates. */}}

{{/* For each candidate, the events of a `counter` in the window, if it has any. The gauge `time` has the time of the last event. */}}
{{- define "quorate.eventsInWindow" -}}
max {{ .perCandidate }} (
  last_over_time({{ .counter }}{{ .joined }}[{{ .window }}]) > 0
    and ignoring (kind, voter) last_over_time(quorate_start_timestamp_seconds{{ .joined }}[{{ .window }}]) > time() - {{ .seconds }}
    unless resets({{ .counter }}{{ .joined }}[{{ .window }}]) > 0
  or increase({{ .counter }}{{ .joined }}[{{ .window }}]) > 0
  or sgn(time() - {{ .seconds }} < (max_over_time({{ .time }}{{ .joined }}[{{ .window }}]) > 0) < time() + 60)
    unless {{ .time }}{{ .joined }} == {{ .time }}{{ .joined }} offset {{ .window }}
)
{{- if ne .pods .joined }} and on (namespace) last_over_time({{ .counter }}{{ .pods }}[{{ .window }}]){{ end }}
{{- end }}

{{- define "quorate.rules.Overrun" }}
# increase() needs a scrape before the event. So the rules that count events have two more parts: the whole counter of a process
# that started in the window, and one event if the last one's time is in the window. A clock that jumped may give a future time,
# which must not count again when it comes.
- alert: QuorateOverrun
  expr: |-
    sum by ({{ .by }}) (
      {{- include "quorate.eventsInWindow" (merge (dict "counter" "quorate_overruns_total" "time" "quorate_last_overrun_timestamp_seconds") .) | nindent 6 }}
    ) >= {{ .threshold }}
  labels: {severity: critical}
  annotations:
    summary: A leader was suspended past the end of its lease.
    description: >-
      A leader of {{ .election }} was suspended or starved of CPU past the end of its
      lease. Work that does not check terms may have overlapped with that of the next leader.
    runbook: docs/reference/alerts.md#quorateoverrun
{{- end }}

{{- define "quorate.rules.ClockTrip" }}
- alert: QuorateClockTrip
  expr: |-
    sum by ({{ .by }}, {{ .podLabels }}) (
      {{- include "quorate.eventsInWindow" (merge (dict "counter" "quorate_clock_trips_total" "time" "quorate_last_clock_trip_timestamp_seconds") .) | nindent 6 }}
    ) >= {{ .threshold }}
  labels: {severity: warning}
  annotations:
    summary: A leader gave up because its clocks could not be trusted.
    description: >-
      Candidate {{ .podName }} of {{ .election }} found that its clocks disagree or
      stopped.
    runbook: docs/reference/alerts.md#quorateclocktrip
{{- end }}

{{- define "quorate.rules.VoterAmnesia" }}
- alert: QuorateVoterAmnesia
  expr: |-
    {{- range $index, $_ := .voters.selectors }}
    {{- if $index }}
    or
    {{- end }}
    max by ({{ append $.voters.by "voter" | join ", " }}) (
      {{- include "quorate.eventsInWindow" (merge (dict "counter" "quorate_voter_amnesia_total" "time" "quorate_last_voter_amnesia_timestamp_seconds") . $) | nindent 6 }}
    ) >= {{ $.threshold }}
    {{- end }}
  labels: {severity: warning{{ if .isPlain }}, job: quorate{{ end }}}
  annotations:
    summary: A voter lost its data.
    description: >-
      Voter {{`{{ $labels.voter }}`}}{{ .ofElection }} restarted, was flushed or backed up, or lost its data.
      It rejoins by itself. If a majority loses its data at once, the work may stop for a TTL.
    runbook: docs/reference/alerts.md#quoratevoteramnesia
{{- end }}

{{- define "quorate.rules.EpochReset" }}
{{- /* Terms are compared with those of the 150 minutes before the window. */}}
{{- $longer := printf "%ds" (add .seconds 9000) }}
{{- /* With a configured severity, one rule reports every reset at once. */}}
{{- $isGraded := not .userLabels.severity }}
{{- $resets := dict "pods" (print .podsWith `kind!="first"}`) "joined" (print .joinedWith `kind!="first"}`) }}
- record: quorate:epoch_resets
  expr: |-
    sum by ({{ .by }}, kind) (
      {{- include "quorate.eventsInWindow" (merge (dict "counter" "quorate_epoch_resets_total" "time" "quorate_last_epoch_reset_timestamp_seconds") $resets .) | nindent 6 }}
    )
{{- if $isGraded }}
# This series rises only at a reset, whereas increase() fluctuates.
- record: quorate:last_epoch_reset
  expr: |-
    sum by ({{ .by }}, kind) (max {{ .perCandidate }} (
      max_over_time(quorate_last_epoch_reset_timestamp_seconds{{ .joinedWith }}kind!="first"}[{{ .window }}]) > 0
    )) and on ({{ .by }}, kind) quorate:epoch_resets{{ .pods }}
# This series exists only at the evaluation that finds a new reset. `offset 1ms` reads the previous evaluation.
- record: quorate:epoch_reset_time
  expr: |-
    max by ({{ .by }}) (timestamp(
      quorate:last_epoch_reset{{ .pods }}
        unless quorate:last_epoch_reset{{ .joined }} <= quorate:last_epoch_reset{{ .joined }} offset 1ms
    ))
- record: quorate:highest_term
  expr: |-
    max by ({{ .by }}) (quorate_set_highest_term{{ .pods }}) > 0
- record: quorate:term_growth_time
  expr: |-
    timestamp(quorate:highest_term{{ .pods }} > max_over_time(quorate:highest_term{{ .joined }}[{{ $longer }}] offset 1ms))
# The term has grown since the last reset. A standby may show the new term one evaluation before the leader shows the
# reset, hence the 90 seconds. Or a holder has renewed its old term, which it does at about the time of the reset.
# The third part keeps the result until the next reset, even if the work pauses or ends.
- record: quorate:grown_term
  expr: |-
    max by ({{ .by }}) (
      quorate:highest_term{{ .joined }} == max_over_time(quorate:highest_term{{ .joined }}[{{ $longer }}])
        and last_over_time(quorate:term_growth_time{{ .joined }}[{{ $longer }}]) + 90
          > last_over_time(quorate:epoch_reset_time{{ .joined }}[{{ $longer }}])
      or max by ({{ .by }}) (quorate_last_recovery_timestamp_seconds{{ .joined }} > time() - {{ .seconds }} > 0) + 5
        > max by ({{ .by }}) (max_over_time(quorate_last_epoch_reset_timestamp_seconds{{ .joined }}[{{ .window }}]))
      or quorate:grown_term{{ .joined }} offset 1ms unless quorate:epoch_reset_time{{ .joined }}
    ) and on ({{ .by }}) quorate:epoch_resets{{ .pods }}
# An epoch reset pages only if no leader follows, or its term has fallen.
{{- end }}
- alert: QuorateEpochReset
  expr: |-
    (quorate:epoch_resets{{ .pods }}{{ if $isGraded }} unless ignoring (kind) quorate:grown_term{{ .joined }}{{ end }}) >= {{ .threshold }}
  {{- /* A reset must not leave a short window before the wait is over. */}}
  {{- if and $isGraded (or (not .own.window) (gt .seconds (mul 2 .failoverSeconds))) }}
  for: {{ .failover }}
  {{- end }}
  labels: {severity: critical}
  annotations:
    summary: A majority of the voters lost their data.
    description: >-
      The election {{ .election }} began a new epoch ({{`{{ $labels.kind }}`}}). Check that it
      has a leader, and that its term has not fallen.
    runbook: docs/reference/alerts.md#quorateepochreset
{{- if $isGraded }}

- alert: QuorateEpochReset
  expr: |-
    (quorate:epoch_resets{{ .pods }} and ignoring (kind) quorate:grown_term{{ .joined }}) >= {{ .threshold }}
  labels: {severity: warning}
  annotations:
    summary: A majority of the voters lost their data.
    description: >-
      The election {{ .election }} began a new epoch ({{`{{ $labels.kind }}`}}). It has had a leader
      since, and the term has not fallen. Find out why the voters lost their data.
    runbook: docs/reference/alerts.md#quorateepochreset
{{- end }}
{{- end }}
