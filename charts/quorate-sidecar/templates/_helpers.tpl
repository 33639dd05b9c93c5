{{/* The sidecar's names and checks, and its versions of the helpers that _shared.tpl includes. */}}

{{/* The name of the sidecar's container: the dependency's alias, or else the chart's name. */}}
{{- define "quorate-sidecar.alias" -}}
{{- include "quorate-sidecar.kebabCase" .Chart.Name -}}
{{- end -}}

{{/* The name of the sidecar's port. Kubernetes allows 15 characters. */}}
{{- define "quorate-sidecar.name" -}}
{{- include "quorate-sidecar.alias" . | trunc 15 | trimSuffix "-" -}}
{{- end -}}

{{/* The name of the sidecar's objects. */}}
{{- define "quorate-sidecar.fullname" -}}
{{- default (printf "%s-%s" .Release.Name (include "quorate-sidecar.alias" .)) .Values.fullnameOverride | trunc 63 | trimSuffix "-" -}}
{{- end -}}

{{- define "quorate-sidecar.labels" -}}
helm.sh/chart: {{ printf "quorate-sidecar-%s" .Chart.Version | replace "+" "_" }}
app.kubernetes.io/instance: {{ .Release.Name | quote }}
app.kubernetes.io/part-of: quorate
app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- end -}}

{{- define "quorate-sidecar.election" -}}
{{- default (printf "%s-%s" .Release.Namespace .Release.Name) .Values.election -}}
{{- end -}}

{{- define "quorate-sidecar.statusFile" -}}
{{- if and .Values.statusFile (not (include "quorate-sidecar.isAgent" .)) }}/run/{{ include "quorate-sidecar.alias" . }}/status{{ end -}}
{{- end -}}

{{- define "quorate-sidecar.socket" -}}
{{- if include "quorate-sidecar.isAgent" . }}/run/{{ include "quorate-sidecar.alias" . }}/agent.sock{{ end -}}
{{- end -}}

{{- define "quorate-sidecar.voters" -}}
{{- .Values.voters | toYaml -}}
{{- end -}}

{{- define "quorate-sidecar.formerVoters" -}}
{{- default list .Values.formerVoters | toYaml -}}
{{- end -}}

{{/* The end of an error message: how to keep the installed voters as former voters. */}}
{{- define "quorate-sidecar.formerVotersAdvice" -}}
{{- $root := first . -}}
keep the installed ones in {{ $root.Chart.Name }}.formerVoters
{{- end -}}

{{/* Refuses to remove the former voters unless the values say that the change has finished. This chart has no hook whose success it
could look up. */}}
{{- define "quorate-sidecar.validateVoterChangeFinished" -}}
{{- if ne (include "quorate-sidecar.voterChangeStage" .) "finished" -}}
{{- fail (printf "quorate: the voters are being changed, and this chart cannot see whether that is finished: run `quorate change-voters`, then remove the former voters with %s.voterChange.stage=finished" .Chart.Name) -}}
{{- end -}}
{{- end -}}

{{/* The container of the installed sidecars. Returns JSON. Only the parent chart knows the workload, so this searches the namespace for
one that mounts the ConfigMap. It stops at the first kind that has one, because each kind needs a right of its own. */}}
{{- define "quorate-sidecar.lookupCandidate" -}}
{{- $candidate := dict -}}
{{- range $kind := list "Deployment" "StatefulSet" "DaemonSet" "Pod" -}}
{{- if not $candidate -}}
{{- range (lookup (eq $kind "Pod" | ternary "v1" "apps/v1") $kind $.Release.Namespace "").items -}}
{{- $pod := (.spec.template).spec | default .spec -}}
{{- range $pod.volumes -}}
{{- if eq (toString (.configMap).name) (include "quorate-sidecar.fullname" $) -}}
{{- range $pod.initContainers }}{{ if eq .name (include "quorate-sidecar.alias" $) }}{{ $candidate = . }}{{ end }}{{ end -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- toJson $candidate -}}
{{- end -}}

{{- define "quorate-sidecar.commonAuth" -}}
{{- .Values.auth | toYaml -}}
{{- end -}}

{{/* Empty, because only the parent chart knows the number of Pods. */}}
{{- define "quorate-sidecar.replicas" -}}
{{- end -}}

{{/* Empty, because injected Pods belong to a release of the chart `quorate`. */}}
{{- define "quorate-sidecar.servesInjectedPods" -}}
{{- end -}}

{{/* Empty, because the library has no bundled voters. */}}
{{- define "quorate-sidecar.ownVotersAdvice" -}}
{{- end -}}

{{/* A sidecar starts no work, so it has no trials. */}}
{{- define "quorate-sidecar.hasTrials" -}}
{{- end -}}

{{/* Runs all checks of the values. */}}
{{- define "quorate-sidecar.validateValues" -}}
{{- if not .Values.voters -}}
{{- fail (printf "quorate: no voters: name 3, 5, 7 or 9 independent Redis servers in %s.voters" .Chart.Name) -}}
{{- end -}}
{{- if include "quorate-sidecar.isAgent" . -}}
{{- $health := default dict .Values.health -}}
{{- $candidateSettings := dict "elections" .Values.elections "health.http" $health.http "health.command" $health.command
    "readiness" (eq (toString .Values.readiness) "leader") "watchdog" (has .Values.watchdog (list "exit" "kill")) -}}
{{- range $key, $isSet := $candidateSettings -}}
{{- if $isSet -}}
{{- fail (printf "quorate: %s.%s cannot be used with mode=agent, in which the application asks for its leases and keeps them while it is healthy: remove it" $.Chart.Name $key) -}}
{{- end -}}
{{- end -}}
{{- else if .Values.timing.drainTimeout -}}
{{- fail (printf "quorate: %s.timing.drainTimeout needs mode=agent, because a sidecar does not wait for its worker: remove it" .Chart.Name) -}}
{{- end -}}
{{- include "quorate-sidecar.validateTiming" . -}}
{{- include "quorate-sidecar.validateVoters" . -}}
{{- include "quorate-sidecar.validateElectionNames" (list . (printf "%s." .Chart.Name)) -}}
{{- include "quorate-sidecar.validateUpgrade" . -}}
{{- include "quorate-sidecar.validateSiblingCharts" . -}}
{{- end -}}

{{/* For gates, the parent chart sets QUORATE_GATES_… and grants the rights. */}}
{{- define "quorate-sidecar.gatesConfig" -}}
{{- end -}}

{{/* The security context of the sidecar's containers. It is complete, because the Pod's context is the worker's. */}}
{{- define "quorate-sidecar.securityContext" -}}
{{- $context := dict "allowPrivilegeEscalation" false "readOnlyRootFilesystem" true "runAsNonRoot" true
    "capabilities" (dict "drop" (list "ALL")) "seccompProfile" (dict "type" "RuntimeDefault") -}}
{{- mergeOverwrite $context (include "quorate-sidecar.runAsUserAndGroup" . | fromYaml) (default dict .Values.securityContext) | toYaml -}}
{{- end -}}
