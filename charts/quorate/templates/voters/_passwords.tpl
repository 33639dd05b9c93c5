{{/* The voters' credentials, and the passwords that the chart generates. */}}

{{/* The credentials for voters without their own `auth`. Returns YAML. */}}
{{- define "quorate.commonAuth" -}}
  {{- if include "quorate.hasOwnVoters" . -}}
    {{- .Values.auth | toYaml -}}
  {{- else -}}
    {{- include "quorate.bundledAuth" . -}}
  {{- end -}}
{{- end -}}

{{/* The Secret and user of the bundled voters. Returns YAML. */}}
{{- define "quorate.bundledAuth" -}}
existingSecret: {{ default (printf "%s-voters" (include "quorate.fullname" .)) .Values.bundledVoters.existingSecret | trim | quote }}
username: quorate
passwordKey: password
previousPasswordKey: previousPassword
{{- end -}}

{{/* Not empty if the chart generates the passwords of bundled voters. */}}
{{- define "quorate.generatesPasswords" -}}
  {{- if and (include "quorate.bundledVoterCount" .) (not (or .Values.bundledVoters.existingSecret .Values.bundledVoters.only)) }}true{{ end -}}
{{- end -}}

{{/* The number of the bundled voters' password. It never falls, so an upgrade whose values lack it changes nothing. Takes
`bundledVoters.passwordRotation` and the installed Secret. */}}
{{- define "quorate.effectivePasswordRotation" -}}
  {{- $wanted := index . 0 -}}
  {{- $installed := index . 1 -}}
  {{- max (int64 (default 0 $wanted)) (include "quorate.installedPasswordRotation" $installed | int64) -}}
{{- end -}}

{{/* The number of the password in a Secret; 0 if there is none. */}}
{{- define "quorate.installedPasswordRotation" -}}
  {{- dig "metadata" "annotations" "quorate.dev/password-rotation" "0" . | int64 -}}
{{- end -}}

{{/* The present and the previous password, as the `data` of a Secret. Takes `bundledVoters.passwordRotation` and the installed
Secret. */}}
{{- define "quorate.voterPasswords" -}}
{{- $installed := index . 1 -}}
{{- $password := dig "data" "password" "" $installed -}}
{{- $previous := dig "data" "previousPassword" "" $installed -}}
{{- $isRotated := ne (include "quorate.effectivePasswordRotation" .) (include "quorate.installedPasswordRotation" $installed) -}}
{{- $generated := randAlphaNum 32 | b64enc -}}
password: {{ ternary $generated (default $generated $password) $isRotated }}
previousPassword: {{ default (randAlphaNum 32 | b64enc) (ternary $password $previous $isRotated) }}
{{- end -}}

{{/* The warning for a running release that goes over to rendered manifests. The chart may not see whether the release runs. */}}
{{- define "quorate.existingSecretAdvice" -}}
  If the release runs already, keep its present Secret and let nothing prune it, or the work of injected Pods stops:
  {{- " set" }} bundledVoters.existingSecret={{ include "quorate.fullname" . }}-voters{{ if .Values.bundledVoters.existingSecret }} if the release has used that generated Secret so far{{ end }}.
  {{- with include "quorate.otherNamespaces" . | fromJsonArray }} First annotate its copies in {{ join ", " . }} with helm.sh/resource-policy=keep, or Helm deletes them.{{ end }}
{{- end -}}
