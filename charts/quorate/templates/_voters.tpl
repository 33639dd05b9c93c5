{{/* The voters, your own or the bundled ones, as one list. Returns YAML. Upgrades compare `url`. Pods use `localUrl`, which holds in
whatever namespace the manifests are applied, if they have the cluster's search domains. */}}
{{- define "quorate.voters" -}}
{{- if .Values.bundledVoters.enabled -}}
{{- range $index := until (int .Values.bundledVoters.replicas) }}
{{- $host := printf "%s-%d.%s-voters" (include "quorate.voterName" $) $index (include "quorate.fullname" $) }}
- name: voter-{{ $index }}
  url: redis://{{ $host }}.{{ $.Release.Namespace }}.svc:6379
  {{- if not (has $.Values.dnsPolicy (list "None" "Default")) }}
  localUrl: redis://{{ $host }}:6379
  {{- end }}
{{- end }}
{{- else -}}
{{- .Values.voters | toYaml -}}
{{- end -}}
{{- end -}}

{{/* Which password of the bundled voters it is, the first being 0. Of the chart's own Secret never an earlier one than there
is: an upgrade whose values lack the number changes nothing. */}}
{{- define "quorate.passwordRotation" -}}
{{- $there := lookup "v1" "Secret" .Release.Namespace (printf "%s-voters" (include "quorate.fullname" .)) -}}
{{- include "quorate.laterRotation" (list .Values.bundledVoters.passwordRotation (ternary $there dict (eq .Values.bundledVoters.existingSecret ""))) -}}
{{- end -}}

{{- define "quorate.laterRotation" -}}
{{- max (int64 (default 0 (index . 0))) (include "quorate.presentRotation" (index . 1) | int64) -}}
{{- end -}}

{{- define "quorate.presentRotation" -}}
{{- dig "metadata" "annotations" "quorate.dev/password-rotation" "0" . | int64 -}}
{{- end -}}

{{/* The two passwords, given the number that is wanted and the Secret that is there. Returns YAML. */}}
{{- define "quorate.voterPasswords" -}}
{{- $there := index . 1 -}}
{{- $password := dig "data" "password" "" $there -}}
{{- $previous := dig "data" "previousPassword" "" $there -}}
{{- $isRotated := ne (include "quorate.laterRotation" .) (include "quorate.presentRotation" $there) -}}
{{- $fresh := randAlphaNum 32 | b64enc -}}
password: {{ ternary $fresh (default $fresh $password) $isRotated }}
previousPassword: {{ default (randAlphaNum 32 | b64enc) (ternary $password $previous $isRotated) }}
{{- end -}}

{{/* The Secret and user of everybody, the bundled voters included. Returns YAML. */}}
{{- define "quorate.commonAuth" -}}
{{- if .Values.bundledVoters.enabled -}}
existingSecret: {{ default (printf "%s-voters" (include "quorate.fullname" .)) .Values.bundledVoters.existingSecret }}
username: quorate
passwordKey: password
previousPasswordKey: previousPassword
{{- else -}}
{{- .Values.auth | toYaml -}}
{{- end -}}
{{- end -}}

{{/* The scripts of the bundled voters, by their names in the container. Returns YAML. */}}
{{- define "quorate.voterScripts" -}}
{{- range $name := list "start.sh" "may-vote.sh" "before-stop.sh" }}
{{ $name }}: |
  {{- printf "files/voter-%s" $name | $.Files.Get | nindent 2 }}
{{- end }}
{{- end -}}

{{/* A rule for name servers. A policy sees the port of the Pod that answers, which is 5353 on OpenShift. */}}
{{- define "quorate.dnsEgress" -}}
- ports:
    {{- range $port := list 53 5353 }}
    - {port: {{ $port }}, protocol: UDP}
    - {port: {{ $port }}, protocol: TCP}
    {{- end }}
{{- end -}}
