{{/* Durations that Kubernetes has to know, derived as the candidates derive them (docs/reference/configuration.md). */}}

{{/* A Go-like duration in whole milliseconds. */}}
{{- define "quorate.milliseconds" -}}
  {{- include "quorate.exactMilliseconds" . | float64 | ceil | int64 -}}
{{- end -}}

{{/* A Go-like duration in milliseconds, with any fraction. */}}
{{- define "quorate.exactMilliseconds" -}}
  {{- $sum := 0.0 -}}
  {{- range regexFindAll "[0-9.]+(ms|s|m|h)" . -1 -}}
    {{- $unit := regexFind "(ms|s|m|h)$" . -}}
    {{- $unitMilliseconds := get (dict "ms" 1.0 "s" 1000.0 "m" 60000.0 "h" 3600000.0) $unit -}}
    {{- $sum = addf $sum (mulf (trimSuffix $unit . | float64) $unitMilliseconds) -}}
  {{- end -}}
  {{- $sum -}}
{{- end -}}

{{/* The TTL of a preset; empty for any other word. */}}
{{- define "quorate.presetTtl" -}}
  {{- get (dict "fast" "5s" "lan" "10s" "regions" "30s") . -}}
{{- end -}}

{{/* The TTL in milliseconds. Bundled voters wait for two TTLs before they stop, so a TTL out of range would hold up its own
correction. */}}
{{- define "quorate.ttlMilliseconds" -}}
  {{- $preset := include "quorate.presetTtl" .Values.timing.preset -}}
  {{- $ttl := include "quorate.exactMilliseconds" (default $preset .Values.timing.ttl) | float64 -}}
  {{- if or (lt $ttl 1000.0) (gt $ttl 600000.0) (ne $ttl (floor $ttl)) -}}
    {{- fail (printf "quorate: timing.ttl=%s must be from 1s to 10m, in whole milliseconds" .Values.timing.ttl) -}}
  {{- end -}}
  {{- int64 $ttl -}}
{{- end -}}

{{/* Seconds from SIGTERM to the end of a candidate, at the longest: drain, stop, release, and two to spare. */}}
{{- define "quorate.shutdownSeconds" -}}
  {{- $ttl := include "quorate.ttlMilliseconds" . | float64 -}}
  {{- $stop := default (mulf $ttl 0.3 | int64) (and .Values.timing.stopGrace (include "quorate.milliseconds" .Values.timing.stopGrace)) -}}
  {{- $drain := include "quorate.milliseconds" (default "30s" .Values.timing.drainTimeout) -}}
  {{- addf 2 (divf (addf $stop $drain) 1000) | ceil | int64 -}}
{{- end -}}
