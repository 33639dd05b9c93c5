apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "quorate.fullname" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "quorate.labels" . | nindent 4 }}
  annotations:
    # What the next upgrade is compared with.
    quorate.dev/election: {{ include "quorate.led" . | quote }}
    quorate.dev/voters: {{ include "quorate.bothSets" . | quote }}
    quorate.dev/ttl-ms: {{ include "quorate.ttl" . | quote }}
    {{- with include "quorate.trust" . }}
    quorate.dev/trust-servers: {{ . }}
    {{- end }}
    {{- with include "quorate.otherNamespaces" . | fromJsonArray }}
    quorate.dev/namespaces: {{ join " " . | quote }}
    {{- end }}
    {{- if include "quorate.guardsRollback" . }}
    quorate.dev/voter-history: {{ include "quorate.listHistory" . | quote }}
    {{- end }}
data:
  quorate.yaml: |
    {{- include "quorate.configuration" . | nindent 4 }}
  {{- with include "quorate.electionFile" . }}
  {{- . | nindent 2 }}
  {{- end }}
  {{- with include "quorate.statusPod" . }}
  # For the command in Helm's notes that lists all elections.
  statusPod: {{ quote . }}
  {{- end }}
