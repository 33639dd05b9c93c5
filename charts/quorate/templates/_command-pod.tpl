{{/* The template of a Pod that runs one command of Quorate, for `helm test` and for the hooks. It has what candidates need to reach
the voters: their configuration, variables, credentials and nodes. Takes the root and the command's arguments. Returns YAML. */}}
{{- define "quorate.commandPod" -}}
{{- $arguments := index . 1 }}
{{- with index . 0 }}
{{- $check := default dict .Values.check }}
{{- /* Volumes that may hold credentials. Others may be in use by a candidate. */}}
{{- $credentialVolumes := dict }}
{{- range concat (default list .Values.extraVolumes) (default list .Values.volumes) }}
{{- if or .secret .configMap .projected .csi }}{{ $_ := set $credentialVolumes .name . }}{{ end }}
{{- end }}
{{- $variables := include "quorate.candidateVariables" . | fromYaml }}
{{- /* This Pod lacks the containers that a variable may name, and those that write the file of a `fileKeyRef`. */}}
{{- $env := list }}
{{- range $variables.env }}
{{- with (.valueFrom).resourceFieldRef }}{{ $_ := unset . "containerName" }}{{ end }}
{{- if not (.valueFrom).fileKeyRef }}{{ $env = append $env . }}{{ end }}
{{- end }}
{{- $_ := set $variables "env" $env -}}
metadata:
  # Network policies and service meshes know all such Pods by this component.
  labels: {{- include "quorate.labelsWith" (list . (merge (dict "app.kubernetes.io/component" "check") (default dict $check.podLabels))) | nindent 4 }}
  {{- with $check.podAnnotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  restartPolicy: Never
  serviceAccountName: {{ include "quorate.serviceAccount" . }}
  automountServiceAccountToken: false
  enableServiceLinks: false
  {{- with include "quorate.commonPodSpec" . }}
  {{- . | trim | nindent 2 }}
  {{- end }}
  {{- with include "quorate.dnsSettings" . }}
  {{- . | trim | nindent 2 }}
  {{- end }}
  {{- with .Values.nodeSelector }}
  nodeSelector: {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- with .Values.tolerations }}
  tolerations: {{- include "quorate.stringifyValues" . | nindent 4 }}
  {{- end }}
  {{- /* Not the rules about other Pods: they could keep this one off every node that has a candidate. */}}
  {{- with (.Values.affinity).nodeAffinity }}
  affinity:
    nodeAffinity: {{- toYaml . | nindent 6 }}
  {{- end }}
  securityContext: {{- include "quorate.candidatePodSecurityContext" . | nindent 4 }}
  containers:
    - name: {{ first $arguments }}
      image: {{ include "quorate.image" (list . .Values.image .Chart.AppVersion) }}
      imagePullPolicy: {{ .Values.image.pullPolicy }}
      command: [/quorate]
      args: {{- toYaml $arguments | nindent 8 }}
      terminationMessagePolicy: FallbackToLogsOnError
      {{- toYaml $variables | nindent 6 }}
      resources: {{- include "quorate.resources" . | nindent 8 }}
      securityContext: {{- include "quorate.candidateSecurityContext" (list . dict) | nindent 8 }}
      volumeMounts:
        - {name: configuration, mountPath: /etc/quorate, readOnly: true}
        {{- range $directory, $_ := include "quorate.mountedSecrets" . | fromYaml }}
        - {name: {{ $directory }}, mountPath: /etc/quorate-secrets/{{ $directory }}, readOnly: true}
        {{- end }}
        {{- range concat (default list .Values.extraVolumeMounts) (default list .Values.volumeMounts) }}
        {{- if hasKey $credentialVolumes .name }}
        - {{ toJson . }}
        {{- end }}
        {{- end }}
  volumes:
    - name: configuration
      configMap: {name: {{ include "quorate.fullname" . }}}
    {{- $mode := include "quorate.secretFileMode" . }}
    {{- range $directory, $secret := include "quorate.mountedSecrets" . | fromYaml }}
    - name: {{ $directory }}
      secret: {secretName: {{ $secret }}, defaultMode: {{ $mode }}}
    {{- end }}
    {{- range $credentialVolumes }}
    - {{ toJson . }}
    {{- end }}
{{- end }}
{{- end -}}
