{{/* The probes of a candidate's container, with the timings that `quorate inject` gives them. /livez never fails because a voter is
down: restarting a candidate would not help. Takes the root, the port, and the timings of the startup probe, if there is to be one. */}}
{{- define "quorate.probes" -}}
{{- $values := (first .).Values -}}
{{- $port := index . 1 -}}
{{- $period := eq (toString $values.readiness) "leader" | ternary 1 5 -}}
{{- $probes := dict
      "startupProbe" (last .)
      "livenessProbe" (mergeOverwrite (dict "periodSeconds" 10 "failureThreshold" 3) (default dict $values.livenessProbe))
      "readinessProbe" (mergeOverwrite (dict "periodSeconds" $period "failureThreshold" 1) (default dict $values.readinessProbe)) -}}
{{- range $key := list "startupProbe" "livenessProbe" "readinessProbe" }}
{{- with get $probes $key }}
{{ $key }}:
  httpGet: {path: {{ eq $key "readinessProbe" | ternary "/readyz" "/livez" }}, port: {{ $port }}}
  {{- mergeOverwrite (dict "timeoutSeconds" 5) . | toYaml | nindent 2 }}
{{- end }}
{{- end }}
{{- end -}}
