{{/* Alerts that count rare events. _alert.tpl describes the context of these templates. */}}

{{- define "quorate.rules.Overrun" }}
# increase() misses events before the first scrape, in a gap between scrapes, and across restarts. So all rules that count
# events add up steps of 5s. From each sample they subtract the previous sample of the same process; or else the sample
# itself, if the process is older than the window; or else 0.
- alert: QuorateOverrun
  expr: |-
    sum by ({{ .by }}) (
      sum_over_time((last_over_time(quorate_overruns_total{{ .pods }}[5s]) - (
        last_over_time(quorate_overruns_total{{ .pods }}[1h] offset 5s)
          <= last_over_time(quorate_overruns_total{{ .pods }}[5s])
          unless last_over_time(quorate_start_timestamp_seconds{{ .pods }}[1h] offset 5s)
            != last_over_time(quorate_start_timestamp_seconds{{ .pods }}[5s])
        or last_over_time(quorate_overruns_total{{ .pods }}[5s])
          and last_over_time(quorate_start_timestamp_seconds{{ .pods }}[5s]) < time() - {{ .seconds }}
        or 0 * last_over_time(quorate_overruns_total{{ .pods }}[5s])
      ))[{{ .window }}:5s])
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
    sum by ({{ .by }}, pod) (
      sum_over_time((last_over_time(quorate_clock_trips_total{{ .pods }}[5s]) - (
        last_over_time(quorate_clock_trips_total{{ .pods }}[1h] offset 5s)
          <= last_over_time(quorate_clock_trips_total{{ .pods }}[5s])
          unless ignoring (kind) last_over_time(quorate_start_timestamp_seconds{{ .pods }}[1h] offset 5s)
            != last_over_time(quorate_start_timestamp_seconds{{ .pods }}[5s])
        or last_over_time(quorate_clock_trips_total{{ .pods }}[5s])
          and ignoring (kind) last_over_time(quorate_start_timestamp_seconds{{ .pods }}[5s]) < time() - {{ .seconds }}
        or 0 * last_over_time(quorate_clock_trips_total{{ .pods }}[5s])
      ))[{{ .window }}:5s])
    ) >= {{ .threshold }}
  labels: {severity: warning}
  annotations:
    summary: A leader gave up because its clocks could not be trusted.
    description: >-
      Candidate {{`{{ $labels.pod }}`}} of {{ .election }} found that its clocks disagree or
      stopped.
    runbook: docs/reference/alerts.md#quorateclocktrip
{{- end }}

{{- define "quorate.rules.VoterAmnesia" }}
# If a candidate exports no start time, its first sample may count the first start of the voters, which is not a loss.
- alert: QuorateVoterAmnesia
  expr: |-
    {{- range $index, $pods := .voters.selectors }}
    {{- if $index }}
    or
    {{- end }}
    max by ({{ append $.voters.by "voter" | join ", " }}) (
      sum_over_time((last_over_time(quorate_voter_amnesia_total{{ $pods }}[5s]) - (
        last_over_time(quorate_voter_amnesia_total{{ $pods }}[1h] offset 5s)
          <= last_over_time(quorate_voter_amnesia_total{{ $pods }}[5s])
          unless ignoring (voter) last_over_time(quorate_start_timestamp_seconds{{ $pods }}[1h] offset 5s)
            != last_over_time(quorate_start_timestamp_seconds{{ $pods }}[5s])
        or last_over_time(quorate_voter_amnesia_total{{ $pods }}[5s])
          and ignoring (voter) last_over_time(quorate_start_timestamp_seconds{{ $pods }}[5s]) < time() - {{ $.seconds }}
        or 0 * last_over_time(quorate_voter_amnesia_total{{ $pods }}[5s])
      ))[{{ $.window }}:5s]) and ignoring (voter) last_over_time(quorate_start_timestamp_seconds{{ $pods }}[{{ $.window }}])
      or increase(quorate_voter_amnesia_total{{ $pods }}[{{ $.window }}])
    ) >= {{ $.threshold }}
    {{- end }}
  labels: {severity: warning{{ if .isPlain }}, job: quorate{{ end }}}
  annotations:
    summary: A voter lost its data.
    description: >-
      Voter {{`{{ $labels.voter }}`}}{{ .ofElection }} restarted, was flushed, or lost its data. It rejoins by
      itself. If a majority loses its data at once, nobody leads for a TTL.
    runbook: docs/reference/alerts.md#quoratevoteramnesia
{{- end }}

{{- define "quorate.rules.EpochReset" }}
{{- $longer := empty .own.window | ternary "3h" (printf "%ds" (add .seconds 9000)) }}
{{- /* With a configured severity, one rule reports every reset at once. */}}
{{- $isGraded := not .userLabels.severity }}
- record: quorate:epoch_resets
  expr: |-
    sum by ({{ .by }}, kind) (
      sum_over_time((last_over_time(quorate_epoch_resets_total{{ .podsWith }}kind!="first"}[5s]) - (
        last_over_time(quorate_epoch_resets_total{{ .podsWith }}kind!="first"}[1h] offset 5s)
          <= last_over_time(quorate_epoch_resets_total{{ .podsWith }}kind!="first"}[5s])
          unless ignoring (kind) last_over_time(quorate_start_timestamp_seconds{{ .pods }}[1h] offset 5s)
            != last_over_time(quorate_start_timestamp_seconds{{ .pods }}[5s])
        or last_over_time(quorate_epoch_resets_total{{ .podsWith }}kind!="first"}[5s])
          and ignoring (kind) last_over_time(quorate_start_timestamp_seconds{{ .pods }}[5s]) < time() - {{ .seconds }}
        or 0 * last_over_time(quorate_epoch_resets_total{{ .podsWith }}kind!="first"}[5s])
      ))[{{ .window }}:5s])
    ) > 0
{{- if $isGraded }}
# This series exists only at the evaluation that finds a new reset. `offset 1ms` reads the previous evaluation.
- record: quorate:epoch_reset_time
  expr: |-
    max by ({{ .by }}) (timestamp(
      quorate:epoch_resets{{ .pods }}
        unless quorate:epoch_resets{{ .pods }} <= quorate:epoch_resets{{ .pods }} offset 1ms
    ))
- record: quorate:highest_term
  expr: |-
    max by ({{ .by }}) (
      quorate_set_highest_term{{ .pods }} or ignoring (election) quorate_term{{ .pods }}
    ) > 0
- record: quorate:term_growth_time
  expr: |-
    timestamp(quorate:highest_term{{ .pods }} > max_over_time(quorate:highest_term{{ .pods }}[{{ $longer }}] offset 1ms))
# The term has grown since the last reset. A standby may show the new term one evaluation before the leader shows the
# reset, hence the 90 seconds. The second part keeps the result until the next reset, even if the work pauses or ends.
- record: quorate:grown_term
  expr: |-
    quorate:highest_term{{ .pods }} == max_over_time(quorate:highest_term{{ .pods }}[{{ $longer }}])
      and last_over_time(quorate:term_growth_time{{ .pods }}[{{ $longer }}]) + 90
        > last_over_time(quorate:epoch_reset_time{{ .pods }}[{{ $longer }}])
    or
    quorate:grown_term{{ .pods }} offset 1ms
      and ignoring (kind) quorate:epoch_resets{{ .pods }} unless quorate:epoch_reset_time{{ .pods }}
# An epoch reset pages only if no leader with a higher term follows.
{{- end }}
- alert: QuorateEpochReset
  expr: |-
    (quorate:epoch_resets{{ .pods }}{{ if $isGraded }} unless ignoring (kind) quorate:grown_term{{ .pods }}{{ end }}) >= {{ .threshold }}
  {{- /* A reset must not leave a short window before the wait is over. */}}
  {{- if and $isGraded (or (not .own.window) (gt .seconds (mul 2 .failoverSeconds))) }}
  for: {{ .failover }}
  {{- end }}
  labels: {severity: critical}
  annotations:
    summary: A majority of the voters lost their data.
    description: >-
      The election {{ .election }} began a new epoch ({{`{{ $labels.kind }}`}}). Check that it
      has a leader, and that its term has grown.
    runbook: docs/reference/alerts.md#quorateepochreset
{{- if $isGraded }}

- alert: QuorateEpochReset
  expr: |-
    (quorate:epoch_resets{{ .pods }} and ignoring (kind) quorate:grown_term{{ .pods }}) >= {{ .threshold }}
  labels: {severity: warning}
  annotations:
    summary: A majority of the voters lost their data.
    description: >-
      The election {{ .election }} began a new epoch ({{`{{ $labels.kind }}`}}). A leader is back
      with a higher term. Find out why the voters lost their data.
    runbook: docs/reference/alerts.md#quorateepochreset
{{- end }}
{{- end }}
