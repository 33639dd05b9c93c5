{{/* The work that candidates run in mode `exec`: its options, trials and security context. */}}

{{/* Not empty if `work.options` has a flag. Takes the root and the flag. */}}
{{- define "quorate.hasWorkOption" -}}
  {{- $root := index . 0 -}}
  {{- $flag := index . 1 -}}
  {{- range $root.Values.work.options -}}
    {{- if eq (splitList "=" . | first) $flag }}true{{ end -}}
  {{- end -}}
{{- end -}}

{{/* The flag of `work.options` that makes the work a job, which gives up if another Pod leads; empty if it has none. */}}
{{- define "quorate.jobOption" -}}
  {{- if include "quorate.hasWorkOption" (list . "--once") -}}
    --once
  {{- else if include "quorate.hasWorkOption" (list . "--acquire-timeout") -}}
    --acquire-timeout
  {{- end -}}
{{- end -}}

{{/* Not empty if `work.options` has --on-exit restart. That is for work that ends with 0, and must not hide a crash. */}}
{{- define "quorate.restartsInPlace" -}}
  {{- if regexMatch `"--on-exit(=|",")restart"` (toJson .Values.work.options) }}true{{ end -}}
{{- end -}}

{{/* Not empty if the chart adds --on-failure=exit, so that a crash of the work shows as a restart of its container. */}}
{{- define "quorate.addsExitOnFailure" -}}
  {{- $hasOwnExit := and (include "quorate.hasWorkOption" (list . "--on-exit")) (not (include "quorate.restartsInPlace" .)) -}}
  {{- if and (eq .Values.mode "exec") (not $hasOwnExit) (not (include "quorate.hasWorkOption" (list . "--on-failure"))) }}true{{ end -}}
{{- end -}}

{{/* Not empty if a new revision is Ready only after its work has run. A server with --promote runs in every Pod anyway, and a job
does not wait for its turn. */}}
{{- define "quorate.hasTrials" -}}
  {{- $isExempt := or (include "quorate.hasWorkOption" (list . "--promote")) (include "quorate.jobOption" .) -}}
  {{- if and (eq .Values.mode "exec") (ne (toString .Values.work.trials) "false") (not $isExempt) -}}
    true
  {{- end -}}
{{- end -}}

{{/* Not empty if a Pod does nothing but the work, and standbys are Ready. Such a Pod becomes unready without a quorum, so that
Kubernetes shows the outage. `readiness_path` in crates/program/inject/src/candidate/parts.rs has the same rule. */}}
{{- define "quorate.runsOnlyWork" -}}
  {{- $mayServe := or (include "quorate.hasWorkOption" (list . "--promote")) (include "quorate.otherContainers" . | fromYamlArray) -}}
  {{- if and (eq .Values.mode "exec") (ne .Values.readiness "leader") (not $mayServe) }}true{{ end -}}
{{- end -}}

{{/* `work.trials`, if that is a number. */}}
{{- define "quorate.trialCount" -}}
  {{- regexFind "^[0-9]+$" (toString .Values.work.trials) -}}
{{- end -}}

{{/* The path of the work's status file; empty if there is none. */}}
{{- define "quorate.statusFile" -}}
  {{- if and (eq .Values.mode "exec") .Values.work.statusFile }}/run/quorate/status{{ end -}}
{{- end -}}

{{/* Mode `exec`: the candidate needs the capability KILL to signal work that changes its user. It is added only next to an added SETUID,
so the Pod keeps its Pod Security level. crates/program/inject/src/candidate/capabilities.rs has the same rules, and their reasons. Returns JSON:
`context` is the security context of the work's container, and `warnings` are for the notes. */}}
{{- define "quorate.workSecurity" -}}
  {{- $context := include "quorate.candidateSecurityContext" (list . .Values.work.securityContext) | fromYaml -}}
  {{- $user := "" -}}
  {{- $isNonRoot := false -}}
  {{- range list (include "quorate.candidatePodSecurityContext" . | fromYaml) $context -}}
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
        {{- $_ := set $context.capabilities "add" (append $context.capabilities.add "KILL") -}}
      {{- end -}}
    {{- end -}}
    {{- $commandLine := concat (default list .Values.work.command) (default list .Values.work.args) | join " " -}}
    {{- $mayRunSetuid := or (regexMatch `(^|[\s;&|(/])(sudo|su|doas)($|[\s;&|(])` $commandLine) (and $isNonRoot $addsSetuid) -}}
    {{- if and $mayRunSetuid (ne $user "0") (ne (toString $context.allowPrivilegeEscalation) "false") -}}
      {{- $warnings = append $warnings "A candidate that is not root cannot follow sudo or another\nsetuid program: set work.securityContext.runAsUser to the work's final user, and allowPrivilegeEscalation to false." -}}
    {{- end -}}
  {{- end -}}
  {{- dict "context" $context "warnings" $warnings | toJson -}}
{{- end -}}
