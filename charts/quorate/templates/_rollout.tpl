{{/* Under the `spec` of a Deployment: how its Pods are replaced. With `readiness: leader` only one of them is ever Ready, so a rollout
must not wait for another, and must have no deadline. */}}
{{- define "quorate.rollout" -}}
{{- $isGated := eq (toString .Values.readiness) "leader" -}}
{{- $own := .Values.strategy | default .Values.updateStrategy | default dict -}}
{{- $rolling := mergeOverwrite (dict "maxSurge" 1 "maxUnavailable" (ternary "100%" 1 $isGated)) (default dict $own.rollingUpdate) -}}
{{- if eq (toString $own.type) "Recreate" -}}
strategy: {type: Recreate}
{{- else if and $isGated (ne (toString $rolling.maxUnavailable) "100%") -}}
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
