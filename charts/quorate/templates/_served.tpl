{{/* What a release gives to other namespaces than its own. */}}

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
