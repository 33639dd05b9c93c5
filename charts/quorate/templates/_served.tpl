{{/* What a release gives to other namespaces than its own. */}}

{{/* The configuration of injected Pods in other namespaces. Voters know one another by their names alone, so other addresses of the
same servers make the same election. Takes the root and the configuration. Returns YAML. */}}
{{- define "quorate.configurationElsewhere" -}}
{{- $root := first . -}}
{{- $configuration := last . | deepCopy -}}
{{- range $voter := include "quorate.allVoters" $root | fromYamlArray -}}
{{- $url := include "quorate.urlElsewhere" (list $root $voter) -}}
{{- range $entry := concat $configuration.voters (default list $configuration.formerVoters) -}}
{{- if eq $entry.name $voter.name }}{{ $_ := set $entry "url" $url }}{{ end -}}
{{- end -}}
{{- /* The certificate of a single server is still checked for the name in the values. A voter's settings are in its first entry. */ -}}
{{- $isRenamed := and (ne $url $voter.url) (not $voter.qualifiedUrl) (regexMatch `^(redis|valkey)s://` $url) -}}
{{- if and $isRenamed (not (or ($voter.tls).serverName $root.Values.tls.serverName)) -}}
{{- $tls := dict "tls" (dict "serverName" (include "quorate.hosts" $voter.url | splitList ":" | first)) -}}
{{- range $entry := concat $configuration.voters (default list $configuration.formerVoters) -}}
{{- if eq $entry.name $voter.name }}{{ $_ := merge $entry $tls }}{{ $tls = dict }}{{ end -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- toYaml $configuration -}}
{{- end -}}

{{/* A voter's URL for other namespaces. A host without a dot is a Service of the release's namespace: elsewhere that name would lead
nowhere, or to another server. Takes the root and the voter. */}}
{{- define "quorate.urlElsewhere" -}}
{{- $root := first . -}}
{{- $voter := last . -}}
{{- if $voter.qualifiedUrl -}}
{{- $voter.qualifiedUrl -}}
{{- else if hasPrefix "unix://" $voter.url -}}
{{- $voter.url -}}
{{- else -}}
{{- $start := regexFind `^[a-z+]+://[^/?]*` $voter.url -}}
{{- $parts := splitList "://" $start -}}
{{- $hosts := list -}}
{{- range last $parts | splitList "," -}}
{{- $qualified := regexReplaceAll `^([A-Za-z0-9_-]+)(:[0-9]*)?$` . (printf "${1}.%s.svc${2}" $root.Release.Namespace) -}}
{{- $hosts = append $hosts (regexMatch `^(?i)localhost(:|$)` . | ternary . $qualified) -}}
{{- end -}}
{{- first $parts }}://{{ join "," $hosts }}{{ trimPrefix $start $voter.url -}}
{{- end -}}
{{- end -}}

{{/* The voters with a host such as `redis-0.redis`, between commas. That may be a Pod of a Service in the release's namespace, or a
Service in another, and only the second is found from everywhere. */}}
{{- define "quorate.ambiguousVoters" -}}
{{- $names := list -}}
{{- range include "quorate.allVoters" . | fromYamlArray -}}
{{- if and (not .qualifiedUrl) (include "quorate.hosts" .url | regexMatch `(^| )[^. ]+-[0-9]+\.[^. ]+:`) -}}
{{- $names = append $names .name -}}
{{- end -}}
{{- end -}}
{{- join ", " $names -}}
{{- end -}}

{{/* The Secrets that injected Pods use and the chart does not make, between commas. */}}
{{- define "quorate.foreignSecrets" -}}
{{- $names := include "quorate.secrets" . | fromYaml | values -}}
{{- range (include "quorate.pullSecrets" . | fromYaml).imagePullSecrets }}{{ $names = append $names .name }}{{ end -}}
{{- if include "quorate.makesPasswords" . -}}
{{- $names = without $names (printf "%s-voters" (include "quorate.fullname" .)) -}}
{{- end -}}
{{- $names | uniq | sortAlpha | join ", " -}}
{{- end -}}

{{/* The names of `traffic.serviceAccounts`, by namespace. Returns JSON. */}}
{{- define "quorate.trafficAccounts" -}}
{{- $accounts := dict -}}
{{- range include "quorate.listed" (.Values.traffic).serviceAccounts | fromJsonArray | sortAlpha -}}
{{- $parts := splitList "/" . -}}
{{- $_ := set $accounts (first $parts) (append (get $accounts (first $parts) | default list) (last $parts)) -}}
{{- end -}}
{{- toJson $accounts -}}
{{- end -}}
