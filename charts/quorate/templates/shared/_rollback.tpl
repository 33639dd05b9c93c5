{{/* Refuses a `helm rollback` to a revision whose voters have been retired.

Each revision has a pre-rollback hook: a ConfigMap that is named after its lists of voters. An upgrade to other lists leaves an
immutable ConfigMap of that name, so the API server refuses the hook, and Helm stops before it has changed anything. No Pod takes
part, so the check works during any outage and never delays a rollback. */}}

{{/* Not empty if Helm itself installs the release. `helm template` knows no kinds of resources. */}}
{{- define "quorate.hasRollbackGuard" -}}
  {{- if and (.Capabilities.APIVersions.Has "v1/ConfigMap") (not .Values.renderedOnly) }}true{{ end -}}
{{- end -}}

{{/* A hash of the voters, or `FORMER-VOTERS` during a change. */}}
{{- define "quorate.votersHash" -}}
  {{- with include "quorate.encodedFormerVoters" . }}{{ sha256sum . | trunc 10 }}-{{ end }}{{ include "quorate.encodedVoters" . | sha256sum | trunc 10 -}}
{{- end -}}

{{/* Each `quorate.votersHash` that the release has had, separated by blanks. */}}
{{- define "quorate.voterHistory" -}}
  {{- $installed := lookup "v1" "ConfigMap" .Release.Namespace (include "quorate.fullname" .) -}}
  {{- $earlier := dig "metadata" "annotations" "quorate.dev/voter-history" "" $installed | splitList " " -}}
  {{- /* The former list always counts, because a rollback to a revision without the annotation drops it. */ -}}
  {{- with include "quorate.encodedFormerVoters" . }}{{ $earlier = append $earlier (sha256sum . | trunc 10) }}{{ end -}}
  {{- append $earlier (include "quorate.votersHash" .) | compact | uniq | join " " -}}
{{- end -}}

{{/* The name of a revision's pre-rollback hook. Helm's error shows only this name, so it states cause and remedy. Takes the root and a
`quorate.votersHash`. */}}
{{- define "quorate.rollbackHookName" -}}
  {{- $root := index . 0 -}}
  {{- $hash := index . 1 -}}
  {{- include "quorate.fullname" $root }}.voters-have-changed-since-this-revision.roll-back-to-the-last-upgrade.{{ $hash -}}
{{- end -}}

{{/* The hook of this revision, and the immutable ConfigMaps that block the hooks of revisions with other voters. */}}
{{- define "quorate.rollbackGuard" -}}
{{- if include "quorate.hasRollbackGuard" . }}
{{- $currentHash := include "quorate.votersHash" . }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "quorate.rollbackHookName" (list . $currentHash) }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "quorate.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: pre-rollback
    # Not before-hook-creation, which would delete what refuses it.
    helm.sh/hook-delete-policy: hook-succeeded
data:
  rollback: allowed
{{- range $hash := include "quorate.voterHistory" . | splitList " " }}
{{- $name := include "quorate.rollbackHookName" (list $ $hash) }}
{{- /* After a change, candidates with both of its lists follow the new one. */}}
{{- if not (or (eq $hash $currentHash) (hasSuffix (print "-" $currentHash) $hash)) }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  namespace: {{ $.Release.Namespace | quote }}
  labels: {{- include "quorate.labels" $ | nindent 4 }}
  annotations:
    # As a part of the release it would make Helm 3 fail the next rollback after a refused one.
    helm.sh/hook: pre-upgrade
    helm.sh/hook-delete-policy: before-hook-creation
immutable: true
data:
  rollback: refused, because candidates with the voters of that revision could elect a second leader
{{ include "quorate.deletionHook" (list $ "v1" (dict "kind" "ConfigMap" "metadata" (dict "name" $name)) "post-delete") }}
{{- else }}
{{- /* These voters are in use again. */}}
{{- with lookup "v1" "ConfigMap" $.Release.Namespace $name }}
{{ include "quorate.deletionHook" (list $ "v1" . "post-install,post-upgrade") }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- end -}}
