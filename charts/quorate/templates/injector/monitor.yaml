{{- if include "quorate.hasInjector" . }}
{{- range $kind, $monitor := dict "PodMonitor" .Values.podMonitor "ServiceMonitor" .Values.serviceMonitor }}
{{- if $monitor.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: {{ $kind }}
metadata:
  name: {{ include "quorate.injectorName" $ }}
  namespace: {{ $.Release.Namespace | quote }}
  labels: {{- include "quorate.labelsWith" (list $ $monitor.labels) | nindent 4 }}
spec:
  selector:
    matchLabels: {{- include "quorate.injectorSelector" $ | nindent 6 }}
  {{ eq $kind "PodMonitor" | ternary "podMetricsEndpoints" "endpoints" }}:
    - port: https
      scheme: https
      # The certificate is for the name of the Service, and signs itself. A scrape sends no secret.
      tlsConfig: {insecureSkipVerify: true}
      {{- include "quorate.monitorEndpoint" $monitor | nindent 6 }}
{{- end }}
{{- end }}
{{- end }}
