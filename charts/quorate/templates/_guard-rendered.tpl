{{/* What may change only while no candidate runs, as an object of its own; nothing unless `renderedOnly`. Without a cluster to ask,
no template can compare it with what is installed. The API server does, because it refuses another content for an immutable
object. During a change of voters it keeps the former list, which so must be the installed one. The new list alone is accepted only
under another name, by which the user says that the change is finished. */}}
{{- define "quorate.fixed" -}}
{{- if and .Values.renderedOnly (ne .Values.votersChanged "iStoppedEverything") -}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "quorate.fullname" . }}-fixed{{ if eq (include "quorate.toldStage" .) "finished" }}-finished{{ end }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "quorate.labels" . | nindent 4 }}
  annotations:
    # Argo CD applies it before the rest, and stops there if it is refused.
    argocd.argoproj.io/sync-wave: "-1"
immutable: true
data:
  election: {{ include "quorate.led" . | quote }}
  voters: {{ include "quorate.formerSet" . | default (include "quorate.voterSet" .) | quote }}
  {{- with include "quorate.trust" . }}
  trustServers: {{ . }}
  {{- end }}
{{- end -}}
{{- end -}}
