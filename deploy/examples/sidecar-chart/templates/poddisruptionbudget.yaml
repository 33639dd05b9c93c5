{{- /* If only the leader is Ready, a budget would block every drain of its node. */}}
{{- if ne (toString .Values.quorate.readiness) "leader" }}
# Drains take one worker after the other.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ .Release.Name }}-orders
  namespace: {{ .Release.Namespace | quote }}
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: {app.kubernetes.io/name: orders, app.kubernetes.io/instance: {{ .Release.Name }}}
{{- end }}
