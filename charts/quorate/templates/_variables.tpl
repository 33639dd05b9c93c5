{{/* The fields `envFrom` and `env` of a candidate's container. */}}
{{- define "quorate.candidateVariables" -}}
{{- $work := .Values.work }}
{{- $userEnv := concat (default list .Values.extraEnv) (default list $work.env) }}
{{- $userEnvNames := list }}
{{- range $userEnv }}{{ $userEnvNames = append $userEnvNames .name }}{{ end }}
{{- with concat (default list .Values.envFrom) (default list $work.envFrom) }}
envFrom: {{- toYaml . | nindent 2 }}
{{- end }}
env:
  - name: POD_NAME
    valueFrom: {fieldRef: {fieldPath: metadata.name}}
  - name: POD_NAMESPACE
    valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
  - name: POD_UID
    valueFrom: {fieldRef: {fieldPath: metadata.uid}}
  - name: NODE_NAME
    valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
  - name: POD_IP
    valueFrom: {fieldRef: {fieldPath: status.podIP}}
  - name: POD_IPS
    valueFrom: {fieldRef: {fieldPath: status.podIPs}}
  {{- if and (include "quorate.adjustedDrainTimeout" .) (not (has "QUORATE_TIMING_DRAIN_TIMEOUT" $userEnvNames)) }}
  - name: QUORATE_TIMING_DRAIN_TIMEOUT
    value: {{ include "quorate.adjustedDrainTimeout" . }}
  {{- end }}
  {{- $revisionVariable := include "quorate.revisionVariable" . }}
  {{- if not (has $revisionVariable $userEnvNames) }}
  - name: {{ $revisionVariable }}
    valueFrom: {fieldRef: {fieldPath: "metadata.labels['pod-template-hash']"}}
  {{- end }}
  {{- with include "quorate.envWithFlagVariables" (list $userEnv (ternary $work.options .Values.extraArgs (eq .Values.mode "exec"))) }}
  {{- . | nindent 2 }}
  {{- end }}
{{- end -}}
