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
{{- with include "quorate.trust" . }}
trustServers: {{ . }}
{{- end }}
{{- if $common.existingSecret }}
auth: {{- include "quorate.authKeys" (list $common (printf "%s/auth" $secrets)) | trim | nindent 2 }}
{{- end }}
{{- if or .Values.tls.existingSecret .Values.tls.serverName }}
tls: {{- include "quorate.tlsKeys" (list .Values.tls (printf "%s/tls" $secrets)) | trim | nindent 2 }}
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
{{- with include "quorate.watchdog" . }}
{{ empty $.Values.watchdog | ternary "hardFence" "watchdog" }}: {{ . }}
{{- end }}
{{- with include "quorate.statusFile" . }}
statusFile: {{ . }}
{{- end }}
onEpochReset: {{ .Values.onEpochReset }}
{{- with include "quorate.gates" . }}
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
      {{- include "quorate.authKeys" (list . (printf "%s/auth-%d" $secrets $index)) | trim | nindent 6 }}
{{- end }}
{{- with $voter.sentinelAuth }}
{{- with .username }}
      sentinelUsername: {{ . | quote }}
{{- end }}
      sentinelPasswordFile: {{ $secrets }}/sentinel-{{ $index }}/{{ default "password" .passwordKey }}
{{- end }}
{{- with $voter.tls }}
    tls: {{- include "quorate.tlsKeys" (list . (printf "%s/tls-%d" $secrets $index)) | trim | nindent 6 }}
{{- end }}
{{- end -}}

{{/* Not empty if the container runs `quorate agent`, which only the library chart offers. */}}
{{- define "quorate.isAgent" -}}
{{- if eq (toString .Values.mode) "agent" }}true{{ end -}}
{{- end -}}

{{/* What is trusted of the voters; empty for the default. */}}
{{- define "quorate.trust" -}}
{{- with .Values.trustServers }}{{ if ne . "none" }}{{ . }}{{ end }}{{ end -}}
{{- end -}}

{{/* What ends work that has not stopped in time, by its present or its former name. */}}
{{- define "quorate.watchdog" -}}
{{- $watchdog := .Values.watchdog -}}
{{- $former := .Values.hardFence -}}
{{- if and $watchdog $former (ne $watchdog $former) -}}
{{- fail (printf "quorate: watchdog=%s contradicts hardFence=%s, its former name: keep one of the two" $watchdog $former) -}}
{{- end -}}
{{- $watchdog | default $former | default "" -}}
{{- end -}}

{{/* The names of several elections, next to the configuration: a file that candidates read again when it changes. */}}
{{- define "quorate.electionFile" -}}
{{- with .Values.elections -}}
elections: {{ kindIs "string" . | ternary (list .) . | join "\n" | quote }}
{{- end -}}
{{- end -}}
