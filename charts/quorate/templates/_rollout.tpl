{{/* Under the `spec` of a Deployment: how its Pods are replaced. With `readiness: leader` only one of them is ever Ready, so a rollout
must not wait for another, and must have no deadline. */}}
{{- define "quorate.rollout" -}}
{{- $isGated := eq (toString .Values.readiness) "leader" -}}
{{- $own := .Values.strategy | default .Values.updateStrategy | default dict -}}
{{- $rolling := mergeOverwrite (dict "maxSurge" 1) (default dict $own.rollingUpdate) -}}
{{- $unavailable := include "quorate.maxUnavailable" (list . $rolling.maxSurge) | fromYaml -}}
{{- $rolling = mergeOverwrite (deepCopy $unavailable) $rolling -}}
{{- if eq (toString $own.type) "Recreate" -}}
strategy: {type: Recreate}
{{- else if and $isGated (not (has $rolling.maxUnavailable (list "100%" $unavailable.maxUnavailable))) -}}
{{- fail (printf "quorate: maxUnavailable=%v with readiness=leader: only the leader is ever Ready, so a rollout would never end: remove it from strategy, or set 100%%" $rolling.maxUnavailable) -}}
{{- else -}}
strategy:
  type: RollingUpdate
  rollingUpdate: {{- toYaml $rolling | nindent 4 }}
{{- end }}
{{- with ternary 2147483647 .Values.progressDeadlineSeconds $isGated }}
progressDeadlineSeconds: {{ int64 . }}
{{- end }}
{{- end -}}

{{/* The default. Takes the root and `maxSurge`. If it is as large as `replicas`, Kubernetes deletes the last good Pod at once, and
`--wait` of Helm 3, which waits for `replicas - maxUnavailable` new Pods, waits for none.
- 99 % rounds down to all Pods but one, for up to 100. Only a trial makes a new Pod Ready while the old leader stays.
- A single replica stays until its successor is Ready, unless there is no room for a second Pod. */}}
{{- define "quorate.maxUnavailable" -}}
{{- $root := first . -}}
{{- $replicas := include "quorate.replicas" $root | int -}}
{{- $scaling := default dict $root.Values.autoscaling -}}
{{- $highest := empty $scaling.enabled | ternary $replicas (int $scaling.maxReplicas) -}}
{{- if eq (toString $root.Values.readiness) "leader" -}}
maxUnavailable: {{ and (le $highest 100) (include "quorate.hasTrials" $root) | empty | ternary "100%" "99%" }}
{{- else if and (eq $replicas 1) (include "quorate.isSupervised" $root) (not (has (toString (last .)) (list "0" "0%"))) -}}
maxUnavailable: 0
{{- else -}}
maxUnavailable: 1
{{- end -}}
{{- end -}}
