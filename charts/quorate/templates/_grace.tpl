{{/* The grace period of a candidate's Pod. The kubelet runs `lifecycle.preStop` and sends SIGTERM. Then the candidate runs
`work.lifecycle.preStop` and stops the work, both within `timing.drainTimeout`, and releases the lease. */}}

{{/* The seconds for which `lifecycle.preStop` sleeps. */}}
{{- define "quorate.hookSleep" -}}
{{- (((.Values.lifecycle).preStop).sleep).seconds | int64 -}}
{{- end -}}

{{/* A hook that does not sleep may take any time. It gets 30 s, the grace period of an ordinary Pod. */}}
{{- define "quorate.hookSeconds" -}}
{{- omit (default dict (.Values.lifecycle).preStop) "sleep" | empty | ternary (include "quorate.hookSleep" .) 30 -}}
{{- end -}}

{{- define "quorate.neededGrace" -}}
{{- add (include "quorate.leastGrace" .) (include "quorate.hookSeconds" .) -}}
{{- end -}}

{{- define "quorate.gracePeriod" -}}
{{- .Values.terminationGracePeriodSeconds | default (include "quorate.neededGrace" .) | int64 -}}
{{- end -}}

{{/* The work's time to stop, if the grace period is too short for `timing.drainTimeout`; else empty. Like `quorate inject`, this
leaves two seconds to release the lease, or half of a very short period. */}}
{{- define "quorate.shortDrain" -}}
{{- $left := sub (include "quorate.gracePeriod" .) (include "quorate.hookSleep" .) -}}
{{- $seconds := max 0 (sub $left 2) (div $left 2) -}}
{{- $wanted := include "quorate.milliseconds" (default "30s" .Values.timing.drainTimeout) | int64 -}}
{{- if and (include "quorate.isSupervised" .) .Values.terminationGracePeriodSeconds (lt (mul $seconds 1000) $wanted) -}}
{{ $seconds }}s
{{- end -}}
{{- end -}}

{{/* The work's time to stop, if the grace period is longer than needed and `timing.drainTimeout` is not set; else empty. Candidates take
an hour at most. */}}
{{- define "quorate.longDrain" -}}
{{- $grace := include "quorate.gracePeriod" . | int64 -}}
{{- if and (include "quorate.isSupervised" .) (not .Values.timing.drainTimeout) (gt $grace (include "quorate.neededGrace" . | int64)) -}}
{{ min 3600 (sub $grace (add 2 (include "quorate.hookSeconds" .))) }}s
{{- end -}}
{{- end -}}

{{/* What replaces `timing.drainTimeout` because of the grace period. Empty if nothing does. */}}
{{- define "quorate.fittedDrain" -}}
{{- include "quorate.shortDrain" . | default (include "quorate.longDrain" .) -}}
{{- end -}}
