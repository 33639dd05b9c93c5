{{/* The grace period of a candidate's Pod, and the drain timeout that fits it. */}}

{{/* The seconds for which `lifecycle.preStop` sleeps. */}}
{{- define "quorate.preStopSleepSeconds" -}}
  {{- (((.Values.lifecycle).preStop).sleep).seconds | int64 -}}
{{- end -}}

{{/* The seconds reserved for `lifecycle.preStop`. A hook other than `sleep` gets 30, the grace period of an ordinary Pod. */}}
{{- define "quorate.preStopSeconds" -}}
  {{- omit (default dict (.Values.lifecycle).preStop) "sleep" | empty | ternary (include "quorate.preStopSleepSeconds" .) 30 -}}
{{- end -}}

{{/* The grace period in seconds, if `terminationGracePeriodSeconds` is not set. */}}
{{- define "quorate.defaultGracePeriod" -}}
  {{- add (include "quorate.shutdownSeconds" .) (include "quorate.preStopSeconds" .) -}}
{{- end -}}

{{/* The grace period of a candidate's Pod. The kubelet runs `lifecycle.preStop` and sends SIGTERM. Then the candidate runs
`work.lifecycle.preStop` and stops the work, both within `timing.drainTimeout`, and releases the lease. */}}
{{- define "quorate.gracePeriod" -}}
  {{- .Values.terminationGracePeriodSeconds | default (include "quorate.defaultGracePeriod" .) | int64 -}}
{{- end -}}

{{/* The work's time to stop, if the grace period is too short for `timing.drainTimeout`; else empty. Like `quorate inject`, this
leaves two seconds to release the lease, or half of a very short period. */}}
{{- define "quorate.shortenedDrainTimeout" -}}
  {{- $remaining := sub (include "quorate.gracePeriod" .) (include "quorate.preStopSleepSeconds" .) -}}
  {{- $seconds := max 0 (sub $remaining 2) (div $remaining 2) -}}
  {{- $wanted := include "quorate.milliseconds" (default "30s" .Values.timing.drainTimeout) | int64 -}}
  {{- if and (eq .Values.mode "exec") .Values.terminationGracePeriodSeconds (lt (mul $seconds 1000) $wanted) -}}
    {{ $seconds }}s
  {{- end -}}
{{- end -}}

{{/* The work's time to stop, if the grace period is longer than needed and `timing.drainTimeout` is not set; else empty. Candidates take
an hour at most. */}}
{{- define "quorate.extendedDrainTimeout" -}}
  {{- $grace := include "quorate.gracePeriod" . | int64 -}}
  {{- if and (eq .Values.mode "exec") (not .Values.timing.drainTimeout) (gt $grace (include "quorate.defaultGracePeriod" . | int64)) -}}
    {{ min 3600 (sub $grace (add 2 (include "quorate.preStopSeconds" .))) }}s
  {{- end -}}
{{- end -}}

{{/* The drain timeout that fits the grace period; empty if `timing.drainTimeout` applies. */}}
{{- define "quorate.adjustedDrainTimeout" -}}
  {{- include "quorate.shortenedDrainTimeout" . | default (include "quorate.extendedDrainTimeout" .) -}}
{{- end -}}
