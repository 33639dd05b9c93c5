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

{{/* The variables in which it differs from other bundled voters. Returns YAML. */}}
{{- define "quorate.onlyVoterEnvironment" -}}
{{- $asked := include "quorate.askedVoters" . -}}
SELF: {{ (include "quorate.onlyVoter" . | fromYaml).address | replace "[" "" | replace "]" "" | quote }}
SOCKET: /tmp/voter.sock
VOTERS: {{ quote $asked }}
VOTERS_USER: quorate
{{- if .Values.bundledVoters.tlsSecret }}
CERTIFICATE: /etc/quorate-certificate
{{- if $asked }}
{{- $keys := include "quorate.tlsKeys" (list .Values.tls "/etc/quorate-tls") | fromYaml }}
{{- range $key, $name := dict "caFile" "TLS_CA" "certFile" "TLS_CERT" "keyFile" "TLS_KEY" "serverName" "TLS_SERVER_NAME" }}
{{- with get $keys $key }}
{{ $name }}: {{ quote . }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- end -}}

{{/* The Secrets that it mounts, each as /etc/quorate-NAME. Returns YAML. */}}
{{- define "quorate.onlyVoterSecrets" -}}
{{- $auth := (include "quorate.onlyVoter" . | fromYaml).auth -}}
secrets:
  secretName: {{ quote $auth.existingSecret }}
  items:
    - {key: {{ default "password" $auth.passwordKey | quote }}, path: password}
    {{- with $auth.previousPasswordKey }}
    - {key: {{ quote . }}, path: previousPassword}
    {{- end }}
{{- with .Values.bundledVoters.tlsSecret }}
certificate: {secretName: {{ quote . }}}
{{- if include "quorate.askedVoters" $ }}
tls: {secretName: {{ quote $.Values.tls.existingSecret }}}
{{- end }}
{{- end }}
{{- end -}}

{{- define "quorate.guardOnlyVoter" -}}
{{- $bundled := .Values.bundledVoters -}}
{{- $voter := include "quorate.onlyVoter" . | fromYaml -}}
{{- if not $bundled.only -}}
{{- if or $bundled.tlsSecret (ne (default "ClusterIP" ($bundled.service).type) "ClusterIP") -}}
{{- fail "quorate: bundledVoters.tlsSecret and bundledVoters.service are for one voter of a list: name it in bundledVoters.only, or remove them (docs/two-clusters.md)" -}}
{{- end -}}
{{- else if not $voter -}}
{{- fail (printf "quorate: bundledVoters.only is %s, and voters has no entry of that name: list the voters of all places there, including this one" $bundled.only) -}}
{{- else if eq (toString $bundled.enabled) "false" -}}
{{- fail "quorate: bundledVoters.only contradicts bundledVoters.enabled=false: set bundledVoters.enabled=true to run that voter" -}}
{{- else if $bundled.formerReplicas -}}
{{- fail "quorate: bundledVoters.only and bundledVoters.formerReplicas would need the same Pods: run the new voter in a release of its own, with replicas=0" -}}
{{- else if not (include "quorate.isSimpleUrl" $voter.url) -}}
{{- fail (printf "quorate: the chart runs voter %s as a single server: write its URL as rediss://HOST:PORT, without a database" $voter.name) -}}
{{- else if or $bundled.existingSecret (not $voter.auth.existingSecret) -}}
{{- fail (printf "quorate: voter %s needs the password that the candidates of all places use: name its Secret in auth.existingSecret, and leave bundledVoters.existingSecret empty" $voter.name) -}}
{{- else if ne (toString $voter.auth.username) "quorate" -}}
{{- fail (printf "quorate: voter %s admits only the user quorate: set auth.username=quorate" $voter.name) -}}
{{- else if and (include "quorate.isTlsUrl" $voter.url) (not $bundled.tlsSecret) -}}
{{- fail (printf "quorate: the URL of voter %s asks for TLS: name a Secret with its tls.crt and tls.key in bundledVoters.tlsSecret. If it is a server of your own, remove bundledVoters.only" $voter.name) -}}
{{- else if and $bundled.tlsSecret (not (include "quorate.isTlsUrl" $voter.url)) -}}
{{- fail (printf "quorate: with bundledVoters.tlsSecret, voter %s speaks only TLS: begin its URL with rediss://" $voter.name) -}}
{{- else if and (eq (toString ($bundled.service).type) "LoadBalancer") (not $bundled.tlsSecret) (not $bundled.service.loadBalancerSourceRanges) -}}
{{- fail (printf "quorate: voter %s would take its password in plain text from any address: set bundledVoters.tlsSecret, or name your private networks in bundledVoters.service.loadBalancerSourceRanges" $voter.name) -}}
{{- else if ($bundled.service).loadBalancerIP -}}
{{- $prefix := print $bundled.service.loadBalancerIP ":" -}}
{{- range .Values.voters -}}
{{- if and (hasPrefix $prefix (include "quorate.hosts" .url)) (not (hasPrefix $prefix $voter.address)) -}}
{{- fail (printf "quorate: bundledVoters.service.loadBalancerIP is the address of voter %s, but bundledVoters.only is %s: correct one of them" .name $voter.name) -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{/* Not empty if the cluster has no name, and another one could use the same voters, because one is not a Service of this cluster. */}}
{{- define "quorate.mayNeedClusterName" -}}
{{- if not (or .Values.cluster .Values.bundledVoters.only) -}}
{{- range .Values.voters -}}
{{- if not (regexMatch `^$|^([^.\[]+|\S+\.svc(\.cluster\.local)?\.?):` (include "quorate.hosts" .url)) }}true{{ end -}}
{{- end -}}
{{- end -}}
{{- end -}}
