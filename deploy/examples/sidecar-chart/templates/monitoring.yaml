{{- if .Values.monitoring }}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ .Release.Name }}-orders
  namespace: {{ .Release.Namespace | quote }}
spec:
  selector:
    matchLabels: {app.kubernetes.io/name: orders, app.kubernetes.io/instance: {{ .Release.Name }}}
  podMetricsEndpoints:
    - port: quorate
      path: /metrics
      interval: 15s
---
{{ include "quorate-sidecar.prometheusRule" .Subcharts.quorate }}
{{- end }}
