{{/* Removes an object that Helm does not know, by a hook of the same name: Helm deletes an object of that name before it makes the
hook, and the hook at once when it is there. Takes the root, the API version, the object, and the hook's events. */}}
{{- define "quorate.removal" -}}
---
apiVersion: {{ index . 1 }}
kind: {{ (index . 2).kind }}
metadata:
  name: {{ (index . 2).metadata.name }}
  namespace: {{ (index . 0).Release.Namespace | quote }}
  labels: {{- include "quorate.labels" (index . 0) | nindent 4 }}
  annotations:
    helm.sh/hook: {{ index . 3 | trim }}
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
{{- end -}}
