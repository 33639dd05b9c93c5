{{/* With `bundledVoters.only` the release runs one voter of `voters`, and the others run elsewhere. Candidates treat all of them as
servers of your own. With `--reuse-values`, a release of an earlier version has none of these values. */}}

{{/* The entry of that voter, with the `auth` that applies to it, its `address` and its `port`. Returns YAML; empty without one. */}}
{{- define "quorate.onlyVoter" -}}
{{- $voter := dict -}}
{{- /* A voter of both lists has its settings in `voters`, so that entry comes last. */ -}}
{{- range concat (default list .Values.formerVoters) (default list .Values.voters) -}}
{{- if eq .name (default "" $.Values.bundledVoters.only) -}}
{{- $address := include "quorate.hosts" .url -}}
{{- $auth := merge (deepCopy (default $.Values.auth .auth)) (pick $.Values.auth "username") -}}
{{- $voter = dict "name" .name "url" .url "auth" $auth "address" $address "port" (splitList ":" $address | last) -}}
{{- end -}}
{{- end -}}
{{- with $voter }}{{ toYaml . }}{{ end -}}
{{- end -}}

{{/* Not empty if a URL names database 0 of a single server. The voter's scripts read nothing else. */}}
{{- define "quorate.isSimpleUrl" -}}
{{- if regexMatch `^(redis|valkey)s?://[^/?]+(/0?|/?\?db=0)?$` . }}true{{ end -}}
{{- end -}}

{{- define "quorate.isTlsUrl" -}}
{{- if regexMatch `^(redis|valkey)s://` . }}true{{ end -}}
{{- end -}}

{{/* The addresses of the voters that its scripts ask, between blanks. They have one login and one authority, so it is empty if the
voters differ in those. The client checks no host name, so with public authorities it could give the password to a stranger.
During a change of voters it is the former list: another one would restart the voter in the middle of the change. */}}
{{- define "quorate.askedVoters" -}}
{{- $hasTls := include "quorate.isTlsUrl" (include "quorate.onlyVoter" . | fromYaml).url -}}
{{- $canAsk := or (not $hasTls) .Values.tls.existingSecret -}}
{{- $addresses := list -}}
{{- range .Values.formerVoters | default .Values.voters -}}
{{- if or .auth .tls (not (include "quorate.isSimpleUrl" .url)) (ne (include "quorate.isTlsUrl" .url) $hasTls) }}{{ $canAsk = false }}{{ end -}}
{{- $addresses = append $addresses (include "quorate.hosts" .url | replace "[" "" | replace "]" "") -}}
{{- end -}}
{{- if and $canAsk (gt (len $addresses) 1) }}{{ sortAlpha $addresses | join " " }}{{ end -}}
{{- end -}}
