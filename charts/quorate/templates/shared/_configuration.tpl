{{/* The candidates' configuration file, and the Secrets that it refers to. */}}

{{/* The configuration file of the candidates. */}}
{{- define "quorate.configuration" -}}
{{- $secrets := "/etc/quorate-secrets" -}}
{{- $common := include "quorate.commonAuth" . | fromYaml -}}
{{- $isAgent := include "quorate.isAgent" . -}}
{{- if $isAgent -}}
metrics: {setName: {{ include "quorate.election" . | quote }}}
{{- else if .Values.elections -}}
electionFile: /etc/quorate/elections
metrics: {setName: {{ include "quorate.election" . | quote }}}
{{- else -}}
election: {{ include "quorate.election" . | quote }}
{{- end }}
keyPrefix: {{ .Values.keyPrefix | quote }}
{{- with .Values.cluster }}
cluster: {{ . | quote }}
{{- end }}
{{- with .Values.priority }}
priority: {{ . }}
{{- end }}
{{- if and .Values.failback (ne (toString .Values.failback) "never") }}
failback: {{ .Values.failback }}
{{- end }}
voters:
{{- $voters := include "quorate.voters" . | fromYamlArray }}
{{- range $index, $voter := $voters }}
{{- include "quorate.voterEntry" (list $voter $index $secrets) }}
{{- end }}
{{- with $former := include "quorate.formerVoters" . | fromYamlArray }}
formerVoters:
{{- range $index, $voter := include "quorate.allVoters" $ | fromYamlArray }}
{{- range $former }}
{{- if eq .name $voter.name }}
{{- /* A voter of both lists has its settings in `voters`. */}}
{{- include "quorate.voterEntry" (list (lt $index (len $voters) | ternary (pick . "name" "url" "localUrl") .) $index $secrets) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- if .Values.allowSingleVoter }}
allowSingleVoter: true
{{- end }}
{{- with include "quorate.trustServers" . }}
trustServers: {{ . }}
{{- end }}
{{- if $common.existingSecret }}
auth: {{- include "quorate.authConfig" (list $common (printf "%s/auth" $secrets)) | trim | nindent 2 }}
{{- end }}
{{- if or .Values.tls.existingSecret .Values.tls.serverName }}
tls: {{- include "quorate.tlsConfig" (list .Values.tls (printf "%s/tls" $secrets)) | trim | nindent 2 }}
{{- end }}
timing:
{{- range $key, $value := .Values.timing }}
{{- if eq $key "drainTimeout" }}{{ $value = default "30s" $value }}{{ end }}
{{- if and $value (not (and (eq $key "preset") $.Values.timing.ttl)) }}
  {{ $key }}: {{ $value }}
{{- end }}
{{- end }}
{{- with .Values.readiness }}
readiness: {{ . }}
{{- end }}
{{- with .Values.watchdog }}
watchdog: {{ . }}
{{- end }}
{{- with include "quorate.statusFile" . }}
statusFile: {{ . }}
{{- end }}
onEpochReset: {{ .Values.onEpochReset }}
{{- with include "quorate.gatesConfig" . }}
{{ . }}
{{- end }}
http: {listen: "[::]:{{ .Values.service.port }}"
{{- /* Any user may open the socket: nobody outside the pod can reach it. */}}
{{- if $isAgent }}, socket: {{ include "quorate.socket" . }}, socketMode: "0666"{{ end }}}
log: {{- .Values.log | toYaml | nindent 2 }}
{{- end -}}

{{/* An entry of a list of voters. Takes the voter, its number, and the directory of all Secrets. */}}
{{- define "quorate.voterEntry" -}}
{{- $voter := index . 0 -}}
{{- $index := index . 1 -}}
{{- $secrets := index . 2 }}
  - name: {{ $voter.name | quote }}
    url: {{ $voter.localUrl | default $voter.url | quote }}
{{- if or $voter.auth $voter.sentinelAuth }}
    auth:
{{- end }}
{{- with $voter.auth }}
      {{- include "quorate.authConfig" (list . (printf "%s/auth-%d" $secrets $index)) | trim | nindent 6 }}
{{- end }}
{{- with $voter.sentinelAuth }}
{{- with .username }}
      sentinelUsername: {{ . | quote }}
{{- end }}
      sentinelPasswordFile: {{ $secrets }}/sentinel-{{ $index }}/{{ default "password" .passwordKey }}
{{- end }}
{{- with $voter.tls }}
    tls: {{- include "quorate.tlsConfig" (list . (printf "%s/tls-%d" $secrets $index)) | trim | nindent 6 }}
{{- end }}
{{- end -}}

{{/* `auth` of the configuration. Takes values of auth and the directory where the Secret is mounted. */}}
{{- define "quorate.authConfig" -}}
{{- $auth := index . 0 -}}
{{- $directory := index . 1 -}}
{{- with $auth.username }}
username: {{ . | quote }}
{{- end }}
passwordFile: {{ $directory }}/{{ default "password" $auth.passwordKey }}
{{- with $auth.previousPasswordKey }}
previousPasswordFile: {{ $directory }}/{{ . }}
{{- end }}
{{- end -}}

{{/* `tls` of the configuration. Takes values of tls and the directory where the Secret is mounted. */}}
{{- define "quorate.tlsConfig" -}}
{{- $tls := index . 0 -}}
{{- $directory := index . 1 -}}
{{- if $tls.existingSecret }}
caFile: {{ $directory }}/{{ default "ca.crt" $tls.caKey }}
{{- with $tls.certKey }}
certFile: {{ $directory }}/{{ . }}
{{- end }}
{{- with $tls.keyKey }}
keyFile: {{ $directory }}/{{ . }}
{{- end }}
{{- end }}
{{- with $tls.serverName }}
serverName: {{ . | quote }}
{{- end }}
{{- end -}}

{{/* Not empty if the container runs `quorate agent`, which only the library chart offers. */}}
{{- define "quorate.isAgent" -}}
  {{- if eq (toString .Values.mode) "agent" }}true{{ end -}}
{{- end -}}

{{/* The value of `trustServers`; empty for the default. */}}
{{- define "quorate.trustServers" -}}
  {{- with .Values.trustServers }}{{ if ne . "none" }}{{ . }}{{ end }}{{ end -}}
{{- end -}}

{{/* The ConfigMap's entry with the names of several elections. Candidates read this file again when it changes. */}}
{{- define "quorate.electionFileData" -}}
  {{- with .Values.elections -}}
    elections: {{ kindIs "string" . | ternary (list .) . | join "\n" | quote }}
  {{- end -}}
{{- end -}}

{{/* Every Secret that candidates mount, by the directory below /etc/quorate-secrets. Returns YAML. */}}
{{- define "quorate.mountedSecrets" -}}
  {{- $common := include "quorate.commonAuth" . | fromYaml -}}
  {{- $secrets := dict -}}
  {{- with $common.existingSecret }}{{ $_ := set $secrets "auth" . }}{{ end -}}
  {{- with .Values.tls.existingSecret }}{{ $_ := set $secrets "tls" . }}{{ end -}}
  {{- range $index, $voter := include "quorate.allVoters" . | fromYamlArray -}}
    {{- with ($voter.auth | default dict).existingSecret }}{{ $_ := set $secrets (printf "auth-%d" $index) . }}{{ end -}}
    {{- with ($voter.sentinelAuth | default dict).existingSecret }}{{ $_ := set $secrets (printf "sentinel-%d" $index) . }}{{ end -}}
    {{- with ($voter.tls | default dict).existingSecret }}{{ $_ := set $secrets (printf "tls-%d" $index) . }}{{ end -}}
  {{- end -}}
  {{- $secrets | toYaml -}}
{{- end -}}
