{{/* What Pods and their containers may do: as little as their programs need. */}}

{{/* What every container of ours may do: nothing. */}}
{{- define "quorate.restricted" -}}
allowPrivilegeEscalation: false
readOnlyRootFilesystem: true
capabilities: {drop: [ALL]}
{{- end -}}

{{- define "quorate.podSecurity" -}}
runAsNonRoot: true
{{- include "quorate.user" . }}
{{- if not (include "quorate.isOpenShift" .) }}
fsGroup: 65532
{{- end }}
seccompProfile: {type: RuntimeDefault}
{{- end -}}

{{/* A security context with values over it. They may have the `enabled` of other charts, whose `false` leaves out all that is below
them. Takes the context and a list of values, the stronger ones last. */}}
{{- define "quorate.securityWith" -}}
{{- $context := index . 0 | fromYaml -}}
{{- range index . 1 -}}
{{- $own := default dict . | deepCopy -}}
{{- if eq (toString $own.enabled) "false" -}}
{{- $context = dict -}}
{{- else -}}
{{- if eq (toString $own.runAsUser) "0" -}}
{{- if $own.runAsNonRoot -}}
{{- fail "quorate: a security context has runAsUser=0 and runAsNonRoot=true, with which no container starts: remove one of them" -}}
{{- end -}}
{{/* The number alone asks for root. */}}
{{- $_ := set $own "runAsNonRoot" false -}}
{{- end -}}
{{- $context = omit $own "enabled" | mergeOverwrite $context -}}
{{- end -}}
{{- end -}}
{{- toYaml $context -}}
{{- end -}}

{{/* That of containers that run Quorate. Takes the root and values that are stronger than `securityContext`. */}}
{{- define "quorate.candidateSecurity" -}}
{{- include "quorate.securityWith" (list (include "quorate.restricted" .) (list (index . 0).Values.securityContext (index . 0).Values.containerSecurityContext (index . 1))) -}}
{{- end -}}

{{/* That of Pods that run Quorate. Some container runtimes leave ports below 1024 to root, unless the Pod says otherwise. */}}
{{- define "quorate.candidatePodSecurity" -}}
{{- $context := include "quorate.securityWith" (list (include "quorate.podSecurity" .) (list .Values.podSecurityContext)) | fromYaml -}}
{{- $lowest := .Values.service.port -}}
{{- range .Values.work.ports }}{{ $lowest = min $lowest .containerPort }}{{ end -}}
{{- $start := dict "name" "net.ipv4.ip_unprivileged_port_start" "value" (toString $lowest) -}}
{{- $sysctls := default list $context.sysctls -}}
{{- if and $context (lt (int $lowest) 1024) (not (contains $start.name (toJson $sysctls))) -}}
{{- $_ := set $context "sysctls" (append $sysctls $start) -}}
{{- end -}}
{{- toYaml $context -}}
{{- end -}}

{{/* Secrets are for the group that the Pod's security context sets, and for all users of the container if it is left out. */}}
{{- define "quorate.secretMode" -}}
{{- ternary "0444" "0440" (eq (toString (default dict .Values.podSecurityContext).enabled) "false") -}}
{{- end -}}
