{{- $pod := include "quorate.commandPod" (list . (list "check")) | fromYaml -}}
# `helm test`: looks into every voter, with the candidates' own configuration, from a Pod of the same kind.
apiVersion: v1
kind: Pod
metadata:
  name: {{ include "quorate.fullname" . }}-check
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- toYaml $pod.metadata.labels | nindent 4 }}
  annotations:
    helm.sh/hook: test
    # Not hook-succeeded: `helm test --logs` of Helm 3 would find no Pod to read.
    helm.sh/hook-delete-policy: before-hook-creation
    {{- with $pod.metadata.annotations }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec: {{- toYaml $pod.spec | nindent 2 }}
