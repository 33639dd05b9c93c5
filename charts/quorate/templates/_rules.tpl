{{/* By how much the counter ${2} has grown in ${3} minutes, as the replacement of a regular expression; ${1} is the indentation.
increase() misses the first value of a series, misses a restart after which the counter is as high as before, and extrapolates.
This adds up steps of five seconds. From each sample it subtracts the first of these that exists:
- the sample before, if that is of the same process
- the sample itself, if the process is older than the window: it is scraped for the first time, and its events may be old
- nothing. */}}
{{- define "quorate.increase" -}}
{{- $start := `quorate_start_timestamp_seconds{election="$$election"}` -}}
${1}sum_over_time((
${1}  last_over_time(${2}[5s]) - (
${1}      last_over_time(${2}[1h] offset 5s) <= last_over_time(${2}[5s])
${1}        unless ignoring (kind, result, voter)
${1}      last_over_time({{ $start }}[1h] offset 5s) != last_over_time({{ $start }}[5s])
${1}    or
${1}      last_over_time(${2}[5s])
${1}        and ignoring (kind, result, voter)
${1}      time() - last_over_time({{ $start }}[5s]) > ${3} * 60
${1}    or
${1}      0 * last_over_time(${2}[5s])
${1}  )
${1})[${3}m:5s])
{{- end -}}

{{/* The alerts of one election, or of a set. A single candidate has no standbys; where their number is not known there are some. */}}
{{- define "quorate.ruleGroups" -}}
{{- $ttl := include "quorate.ttl" . | int64 -}}
{{- $replicas := include "quorate.replicas" . | default "3" | int -}}
{{- $hasStandbys := gt $replicas 1 -}}
{{- $churn := max 4 (add1 $replicas) -}}
{{- $known := list -}}
{{- $election := include "quorate.election" . -}}
{{/* As the text of a matcher. */}}
{{- $matched := $election | replace "\\" "\\\\" | replace "\"" "\\\"" -}}
{{- $patience := max 60 (div (mul 3 $ttl) 1000) | toString -}}
{{- $outage := add $patience 300 | toString -}}
{{- $threshold := toString $churn -}}
{{- if .Values.elections -}}
{{/* Each election may be handed over as often. */}}
{{- $threshold = printf "on (namespace, election) %d * max by (namespace, election) (last_over_time(quorate_set_size{election=\"$election\"}[15m]))" $churn -}}
{{- end -}}
- name: {{ printf `quorate.%s` $election | quote }}
  rules:
    {{- range $rule := .Files.Get "files/alerts.yaml" | fromYamlArray }}
    {{- $known = append $known $rule.alert }}
    {{- if $.Values.elections }}
    {{- $rule = mergeOverwrite (deepCopy $rule) (default dict $rule.several) }}
    {{- end }}
    {{- $own := get $.Values.prometheusRule.alerts $rule.alert | default dict }}
    {{- $wanted := or $hasStandbys (ne (default "" $rule.needs) "standbys") }}
    {{- if dig "enabled" $wanted $own }}
    - alert: Quorate{{ $rule.alert }}
      expr: |-
        {{- $expr := regexReplaceAll `( *)\$increase\((.+)\[([0-9]+)m\]\)` $rule.expr (include "quorate.increase" $) }}
        {{- $expr | replace "$churn" $threshold | replace "$patience" $patience | replace "$outage" $outage | replace "$election" $matched | trim | nindent 8 }}
      {{- $least := mul (int (default 0 $rule.forTtls)) $ttl }}
      {{- if $own.for }}
      for: {{ $own.for }}
      {{- else if gt $least (include "quorate.milliseconds" (default "0s" $rule.for) | int64) }}
      for: {{ $least }}ms
      {{- else if $rule.for }}
      for: {{ $rule.for }}
      {{- end }}
      labels: {severity: {{ default $rule.severity $own.severity }}}
      annotations:
        summary: {{ $rule.summary | quote }}
        description: {{ $rule.description | quote }}
        {{- with $.Values.prometheusRule.runbookUrl }}
        runbook_url: {{ printf "%s#quorate%s" . (lower $rule.alert) | quote }}
        {{- end }}
    {{- end }}
    {{- end }}
{{- range $name, $_ := .Values.prometheusRule.alerts }}
{{- if not (has $name $known) }}
{{- fail (printf "quorate: prometheusRule.alerts has %s, and there is no such alert: there are %s" $name (join ", " $known)) }}
{{- end }}
{{- end }}
{{- end -}}
