# `helm test`: looks into every voter, with the candidates' own configuration, from a Pod of the same kind.
apiVersion: v1
kind: Pod
metadata:
  name: {{ include "quorate.fullname" . }}-check
  namespace: {{ .Release.Namespace | quote }}
  {{- $labels := merge (dict "app.kubernetes.io/component" "check") (default dict (default dict .Values.check).podLabels) }}
  labels: {{- include "quorate.labelsWith" (list . $labels) | nindent 4 }}
  annotations:
    helm.sh/hook: test
    # Not hook-succeeded: `helm test --logs` of Helm 3 would find no Pod to read.
    helm.sh/hook-delete-policy: before-hook-creation
    {{- with (default dict .Values.check).podAnnotations }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec: {{- include "quorate.commandPod" (list . "check" "[check]") | nindent 2 }}
