{{/* Mode `exec`: the candidate needs the capability KILL to signal work that changes its user. It is added only next to an added SETUID,
so the Pod keeps its Pod Security level. crates/program/inject/src/candidate/capabilities.rs has the same rules, and their reasons. Returns JSON:
`context` is the security context of the work's container, and `warnings` are for the notes. */}}
{{- define "quorate.workSecurity" -}}
{{- $context := include "quorate.candidateSecurity" (list . .Values.work.securityContext) | fromYaml -}}
{{- $user := "" -}}
{{- $isNonRoot := false -}}
{{- range list (include "quorate.candidatePodSecurity" . | fromYaml) $context -}}
{{- if not (kindIs "invalid" .runAsUser) }}{{ $user = toString .runAsUser }}{{ end -}}
{{- if kindIs "bool" .runAsNonRoot }}{{ $isNonRoot = .runAsNonRoot }}{{ end -}}
{{- end -}}
{{- if $user }}{{ $isNonRoot = ne $user "0" }}{{ end -}}
{{- $add := ($context.capabilities).add | join " " | upper | splitList " " -}}
{{- $drop := ($context.capabilities).drop | join " " | upper | splitList " " -}}
{{- $addsSetuid := or (has "SETUID" $add) (has "CAP_SETUID" $add) (has "ALL" $add) -}}
{{- $warnings := list -}}
{{- if or $context.privileged (and (not (has "SETUID" $drop)) (or $addsSetuid (not (has "ALL" $drop)))) -}}
{{- if not (or $isNonRoot $context.privileged) -}}
{{- if or (has "KILL" $drop) (has "CAP_KILL" $drop) -}}
{{- $warnings = append $warnings "Move KILL from work.securityContext.capabilities.drop to add." -}}
{{- else if and (has "ALL" $drop) (not (has "KILL" $add)) -}}
{{- if include "quorate.formerWrapping" . -}}
{{- $warnings = append $warnings "Add KILL to work.securityContext.capabilities.add." -}}
{{- else -}}
{{- $_ := set $context.capabilities "add" (append $context.capabilities.add "KILL") -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- $line := concat (default list .Values.work.command) (default list .Values.work.args) | join " " -}}
{{- $isLikely := or (regexMatch `(^|[\s;&|(/])(sudo|su|doas)($|[\s;&|(])` $line) (and $isNonRoot $addsSetuid) -}}
{{- if and $isLikely (ne $user "0") (ne (toString $context.allowPrivilegeEscalation) "false") -}}
{{- $warnings = append $warnings "A candidate that is not root cannot follow sudo or another\nsetuid program: set work.securityContext.runAsUser to the work's final user, and allowPrivilegeEscalation to false." -}}
{{- end -}}
{{- end -}}
{{- dict "context" $context "warnings" $warnings | toJson -}}
{{- end -}}
