{{/* For charts that depend on this one. Each takes the dependency's scope, `.Subcharts.quorate` where that is its alias. */}}

{{/* An object of its own: the sidecar's configuration. What is wrong with the values is refused here. */}}
{{- define "quorate-sidecar.configMap" -}}
{{- include "quorate-sidecar.validateValues" . -}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "quorate-sidecar.fullname" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "quorate-sidecar.labels" . | nindent 4 }}
  annotations:
    {{- include "quorate-sidecar.upgradeAnnotations" . | nindent 4 }}
data:
  quorate.yaml: |
    {{- include "quorate-sidecar.configuration" . | nindent 4 }}
  {{- with include "quorate-sidecar.electionFileData" . }}
  {{- . | nindent 2 }}
  {{- end }}
{{- with include "quorate-sidecar.immutableConfigMap" . }}
---
{{ . }}
{{- end }}
{{- include "quorate-sidecar.rollbackGuard" . }}
{{- end -}}

{{/* An object of its own: the alerts of this election. */}}
{{- define "quorate-sidecar.prometheusRule" -}}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ include "quorate-sidecar.fullname" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "quorate-sidecar.labels" . | nindent 4 }}
    {{- with .Values.prometheusRule.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  groups: {{- include "quorate-sidecar.ruleGroups" . | nindent 4 }}
{{- end -}}

{{/* Under the Pod's `annotations`: only Secrets are read again while a candidate runs; any other change rolls it. */}}
{{- define "quorate-sidecar.annotations" -}}
quorate.dev/{{ include "quorate-sidecar.alias" . }}-configuration: {{ include "quorate-sidecar.configuration" . | sha256sum }}
{{- end -}}

{{/* Under `initContainers`, before those that need to know who leads. */}}
{{- define "quorate-sidecar.container" -}}
{{- $health := default dict .Values.health -}}
{{- $image := include "quorate-sidecar.image" (list . .Values.image .Chart.AppVersion) -}}
{{- if $health.command -}}
# Quorate's image has no shell for health.command, so the program is brought to an image that has one.
- name: {{ include "quorate-sidecar.alias" . }}-install
  image: {{ $image }}
  imagePullPolicy: {{ .Values.image.pullPolicy }}
  command: [/quorate]
  args: [install, /opt/quorate]
  resources: {{- toYaml .Values.resources | nindent 4 }}
  securityContext: {{- include "quorate-sidecar.securityContext" . | nindent 4 }}
  volumeMounts:
    - {name: {{ include "quorate-sidecar.alias" . }}-program, mountPath: /opt/quorate}
{{ end -}}
- name: {{ include "quorate-sidecar.alias" . }}
  {{- if $health.command }}
  image: {{ $health.image | quote }}
  command: [/opt/quorate/quorate]
  {{- else }}
  image: {{ $image }}
  command: [/quorate]
  {{- end }}
  imagePullPolicy: {{ .Values.image.pullPolicy }}
  args:
    - {{ include "quorate-sidecar.isAgent" . | empty | ternary "run" "agent" }}
    {{- if or $health.http $health.command }}
    {{- range $key, $value := omit $health "image" }}
    {{- if $value }}
    {{- /* Kubernetes would read $$ and $(NAME). */}}
    - {{ printf "--health-%s=%v" (eq $key "command" | ternary "cmd" (kebabcase $key)) $value | replace "$" "$$" | quote }}
    {{- end }}
    {{- end }}
    {{- end }}
    {{- with .Values.extraArgs }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  # A native sidecar: starts before the worker and ends after it, so the lease is released when the work has stopped.
  restartPolicy: Always
  env:
    - name: POD_NAME
      valueFrom: {fieldRef: {fieldPath: metadata.name}}
    - name: POD_IP
      valueFrom: {fieldRef: {fieldPath: status.podIP}}
    {{- /* A pod has one of these labels, by the kind of its workload. The other one is empty. */}}
    - name: POD_TEMPLATE_HASH
      valueFrom: {fieldRef: {fieldPath: "metadata.labels['pod-template-hash']"}}
    - name: CONTROLLER_REVISION_HASH
      valueFrom: {fieldRef: {fieldPath: "metadata.labels['controller-revision-hash']"}}
    - name: POD_REVISION
      value: $(POD_TEMPLATE_HASH)$(CONTROLLER_REVISION_HASH)
    {{- with include "quorate-sidecar.envWithFlagVariables" (list .Values.extraEnv .Values.extraArgs) }}
    {{- . | nindent 4 }}
    {{- end }}
  ports:
    - {name: {{ include "quorate-sidecar.name" . }}, containerPort: {{ .Values.service.port }}}
  {{- /* The startup probe holds the worker back until the sidecar responds. */}}
  {{- $startup := mergeOverwrite (dict "enabled" true "periodSeconds" 1 "failureThreshold" 60) (default dict .Values.startupProbe) }}
  {{- include "quorate-sidecar.candidateProbes" (list . .Values.service.port (ne $startup.enabled false | ternary (omit $startup "enabled") dict) false) | trim | nindent 2 }}
  resources: {{- toYaml .Values.resources | nindent 4 }}
  securityContext: {{- include "quorate-sidecar.securityContext" . | nindent 4 }}
  volumeMounts:
    - {name: {{ include "quorate-sidecar.alias" . }}-configuration, mountPath: /etc/quorate, readOnly: true}
    {{- with include "quorate-sidecar.statusFile" . }}
    - {name: {{ include "quorate-sidecar.alias" $ }}-status, mountPath: {{ dir . }}}
    {{- end }}
    {{- with include "quorate-sidecar.socket" . }}
    - {name: {{ include "quorate-sidecar.alias" $ }}-socket, mountPath: {{ dir . }}}
    {{- end }}
    {{- range $directory, $_ := include "quorate-sidecar.mountedSecrets" . | fromYaml }}
    - {name: {{ include "quorate-sidecar.alias" $ }}-{{ $directory }}, mountPath: /etc/quorate-secrets/{{ $directory }}, readOnly: true}
    {{- end }}
    {{- if $health.command }}
    - {name: {{ include "quorate-sidecar.alias" . }}-program, mountPath: /opt/quorate, readOnly: true}
    {{- end }}
    {{- with .Values.extraVolumeMounts }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
{{- end -}}

{{/* Under `volumes`. Only the sidecar mounts the Secrets, whatever user it is. */}}
{{- define "quorate-sidecar.volumes" -}}
- name: {{ include "quorate-sidecar.alias" . }}-configuration
  configMap: {name: {{ include "quorate-sidecar.fullname" . }}}
{{- if (.Values.health).command }}
- name: {{ include "quorate-sidecar.alias" . }}-program
  emptyDir: {}
{{- end }}
{{- if include "quorate-sidecar.socket" . }}
- name: {{ include "quorate-sidecar.alias" . }}-socket
  emptyDir: {medium: Memory, sizeLimit: 1Mi}
{{- end }}
{{- if include "quorate-sidecar.statusFile" . }}
- name: {{ include "quorate-sidecar.alias" . }}-status
  emptyDir: {medium: Memory, sizeLimit: 1Mi}
{{- end }}
{{- range $directory, $secret := include "quorate-sidecar.mountedSecrets" . | fromYaml }}
- name: {{ include "quorate-sidecar.alias" $ }}-{{ $directory }}
  secret: {secretName: {{ $secret }}, defaultMode: 0444}
{{- end }}
{{- end -}}

{{/* The name of the sidecar's emptyDir on disk, if it has one. It belongs into the Pod's annotation
`cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes`, which the parent chart writes, because it also lists the parent's own. */}}
{{- define "quorate-sidecar.localVolumes" -}}
{{- if (.Values.health).command }}{{ include "quorate-sidecar.alias" . }}-program{{ end -}}
{{- end -}}

{{/* Under the worker's `env`: where it asks, and what it may read instead. */}}
{{- define "quorate-sidecar.workerEnv" -}}
{{- with include "quorate-sidecar.socket" . -}}
- {name: QUORATE_SOCKET, value: {{ . }}}
{{- else -}}
- {name: QUORATE_ADDRESS, value: "127.0.0.1:{{ .Values.service.port }}"}
{{- end }}
{{- with include "quorate-sidecar.statusFile" . }}
- {name: QUORATE_STATUS_FILE, value: {{ . }}}
{{- end }}
{{- end -}}

{{/* Under the worker's `volumeMounts`: the status file or the socket, if there is one. A socket can be opened on a read-only mount. */}}
{{- define "quorate-sidecar.workerMounts" -}}
{{- with include "quorate-sidecar.socket" . -}}
- {name: {{ include "quorate-sidecar.alias" $ }}-socket, mountPath: {{ dir . }}, readOnly: true}
{{- end -}}
{{- if include "quorate-sidecar.statusFile" . -}}
- {name: {{ include "quorate-sidecar.alias" . }}-status, mountPath: {{ include "quorate-sidecar.statusFile" . | dir }}, readOnly: true}
{{- end -}}
{{- end -}}
