{{/* Refuses a `helm rollback` to a revision with another election, key prefix or list of voters.

Each revision has a pre-rollback hook: a ConfigMap that is named after these settings. An upgrade to other settings leaves an
immutable ConfigMap of that name, so the API server refuses the hook, and Helm stops before it has changed anything. No Pod takes
part, so the check works during any outage and never delays a rollback. There is only one hook, because Helm would leave a first one
behind when a second is refused.

The name ends with the revision's *key*, `or-the-election-has-changed.ELECTION-VOTERS`, which has two hashes. Charts before 0.10.0
have only VOTERS as their key. After a downgrade they accept any key that ends with theirs. */}}

{{/* Not empty if Helm itself installs the release. `helm template` knows no kinds of resources. */}}
{{- define "quorate.hasRollbackGuard" -}}
  {{- if and (.Capabilities.APIVersions.Has "v1/ConfigMap") (not .Values.renderedOnly) }}true{{ end -}}
{{- end -}}

{{/* Hashes a `quorate.votersAnnotation`. During a change of voters the result has two hashes, as `FORMER-VOTERS`. */}}
{{- define "quorate.hashOfVoters" -}}
  {{- $hashes := list -}}
  {{- range splitList " > " . }}{{ $hashes = append $hashes (sha256sum . | trunc 10) }}{{ end -}}
  {{- join "-" $hashes -}}
{{- end -}}

{{/* The start of a key. Takes the key prefix and the `quorate.qualifiedElection`. */}}
{{- define "quorate.rollbackKeyStart" -}}
  or-the-election-has-changed.{{ join "\n" . | sha256sum | trunc 10 -}}
{{- end -}}

{{/* The key of this revision. */}}
{{- define "quorate.rollbackKey" -}}
  {{- include "quorate.rollbackKeyStart" (list .Values.keyPrefix (include "quorate.qualifiedElection" .)) }}-{{ include "quorate.votersAnnotation" . | include "quorate.hashOfVoters" -}}
{{- end -}}

{{/* The key for the effective settings of the installed release. Takes `quorate.effectiveAnnotations`. */}}
{{- define "quorate.installedRollbackKey" -}}
  {{- $election := include "quorate.unknownOverride" . | empty | ternary (get . "quorate.dev/election") "unknown" -}}
  {{- include "quorate.rollbackKeyStart" (list .keyPrefix $election) }}-{{ get . "quorate.dev/voters" | include "quorate.hashOfVoters" -}}
{{- end -}}

{{/* Each key that the release has had, separated by blanks. Takes the root and `quorate.effectiveAnnotations`. */}}
{{- define "quorate.rollbackKeys" -}}
  {{- $root := index . 0 -}}
  {{- $installed := index . 1 -}}
  {{- $keys := get $installed "quorate.dev/voter-history" | splitList " " -}}
  {{- /* The installed settings always count, because a rollback drops the keys of later revisions from the annotation. */ -}}
  {{- $keys = append $keys (include "quorate.olderRevisions" . | splitList " " | first) -}}
  {{- if $installed.keyPrefix }}{{ $keys = append $keys (include "quorate.installedRollbackKey" $installed) }}{{ end -}}
  {{- append $keys (include "quorate.rollbackKey" $root) | compact | uniq | join " " -}}
{{- end -}}

{{/* The key of the last revision that a chart before 0.10.0 has made, a blank, and the key for its effective settings; empty if there
is no such revision. Takes the root and `quorate.effectiveAnnotations`. */}}
{{- define "quorate.olderRevisions" -}}
  {{- $root := index . 0 -}}
  {{- $installed := index . 1 -}}
  {{- with $installed.recorded -}}
    {{- $voters := get . "quorate.dev/voters" -}}
    {{- $isAsRecorded := and (eq $installed.keyPrefix $installed.recordedKeyPrefix) (eq $voters (get $installed "quorate.dev/voters")) -}}
    {{- /* A rollback would give injected Pods the recorded settings, and the release's own candidates the effective ones. */ -}}
    {{- $hasOneKey := or $isAsRecorded (not (include "quorate.servesInjectedPods" $root)) -}}
    {{- include "quorate.hashOfVoters" $voters }} {{ $hasOneKey | ternary (include "quorate.installedRollbackKey" $installed) "none" -}}
  {{- else -}}
    {{- get $installed "quorate.dev/older-revisions" -}}
  {{- end -}}
{{- end -}}

{{/* Not empty if candidates of a revision may run next to the present ones. Takes its key, the present key and
`quorate.olderRevisions`. */}}
{{- define "quorate.isRollbackSafe" -}}
  {{- $key := index . 0 -}}
  {{- $present := index . 1 -}}
  {{- $older := index . 2 | splitList " " -}}
  {{- if eq $key (first $older) -}}
    {{- $key = last $older -}}
  {{- else if not (contains "." $key) -}}
    {{- /* Such a revision has recorded no election, so it counts as having that of the last such revision. */ -}}
    {{- $key = print (regexFind `^.*\.\w+` (last $older)) "-" $key -}}
  {{- end -}}
  {{- /* After a change of voters, candidates with both of its lists follow the new one. */ -}}
  {{- if has $present (list $key (regexReplaceAll `(\.\w+)-\w+(-\w+)$` $key "${1}${2}")) }}true{{ end -}}
{{- end -}}

{{/* The name of a revision's pre-rollback hook. Helm's error shows only this name, so it states cause and remedy. Takes the root and
the revision's key. */}}
{{- define "quorate.rollbackHookName" -}}
  {{- $root := index . 0 -}}
  {{- $key := index . 1 -}}
  {{- include "quorate.fullname" $root }}.voters-have-changed-since-this-revision.roll-back-to-the-last-upgrade.{{ $key -}}
{{- end -}}

{{/* The hook of this revision, and the immutable ConfigMaps that block the hooks of revisions with other settings. */}}
{{- define "quorate.rollbackGuard" -}}
{{- if include "quorate.hasRollbackGuard" . }}
{{- $presentKey := include "quorate.rollbackKey" . }}
{{- $installed := include "quorate.installedAnnotations" . | fromJson }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "quorate.rollbackHookName" (list . $presentKey) }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "quorate.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: pre-rollback
    # Not before-hook-creation, which would delete what refuses it.
    helm.sh/hook-delete-policy: hook-succeeded
data:
  rollback: allowed
{{- range $key := include "quorate.rollbackKeys" (list . $installed) | splitList " " }}
{{- $name := include "quorate.rollbackHookName" (list $ $key) }}
{{- if not (include "quorate.isRollbackSafe" (list $key $presentKey (include "quorate.olderRevisions" (list $ $installed)))) }}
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
  rollback: refused, because candidates with the election or the voters of that revision could elect a second leader
{{ include "quorate.deletionHook" (list $ "v1" (dict "kind" "ConfigMap" "metadata" (dict "name" $name)) "post-delete") }}
{{- else }}
{{- /* These settings are in use again. */}}
{{- with lookup "v1" "ConfigMap" $.Release.Namespace $name }}
{{ include "quorate.deletionHook" (list $ "v1" . "post-install,post-upgrade") }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- end -}}
