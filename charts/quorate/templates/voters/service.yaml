{{- if include "quorate.bundledPods" . }}
# A name for each voter. Found also while it may not vote yet: candidates are who lets it in.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "quorate.fullname" . }}-voters
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "quorate.labels" . | nindent 4 }}
    app.kubernetes.io/component: voter
spec:
  type: ClusterIP
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "quorate.voter" . | nindent 4 }}
  ports:
    - {name: redis, port: 6379, targetPort: redis}
{{- end }}
