{{/* The flags of `quorate exec` that follow from the values, as a YAML list. `quorate inject` writes the same flags. deployment.yaml
leaves out each flag that `work.options` has. */}}
{{- define "quorate.derivedExecFlags" -}}
{{- $work := .Values.work }}
{{- $hooks := default dict $work.lifecycle }}
{{- $hasTrials := include "quorate.hasTrials" . }}

{{- $hasHandler := false }}
{{- range $key := list "startupProbe" "livenessProbe" "readinessProbe" "postStart" "preStop" }}
  {{- with $handler := get $work $key | default (get $hooks $key) }}
    {{- $hasHandler = true }}
    {{- $valueName := print (hasKey $hooks $key | ternary "work.lifecycle." "work.") $key }}
- {{ printf "--%s=%s" (kebabcase $key) (include "quorate.handlerJson" (list $ $valueName $handler)) | quote }}
  {{- end }}
{{- end }}
{{- range $container := include "quorate.otherContainers" . | fromYamlArray }}
  {{- with and $hasTrials (include "quorate.otherContainerProbe" (list $ $container)) }}
    {{- $hasHandler = true }}
- {{ print "--other-container-probe=" . | quote }}
  {{- end }}
{{- end }}
{{- if $hasHandler }}
- --probe-host=$(POD_IP)
{{- end }}
{{- with $hooks.stopSignal }}
- --stop-signal={{ . }}
{{- end }}
{{- if include "quorate.addsExitOnFailure" . }}
- --on-failure=exit
{{- end }}
- --state-dir=/run/quorate-state
{{- with $work.unreadyTimeout }}
- --unready-timeout={{ . }}
{{- end }}

{{- if $hasTrials }}
- --revision=$({{ include "quorate.revisionVariable" . }})
- --workload=$(POD_NAMESPACE)/deployment/{{ include "quorate.fullname" . }}
  {{- /* The default of --min-ready is 5s. */}}
  {{- if gt (int64 .Values.minReadySeconds) 5 }}
- --min-ready={{ int64 .Values.minReadySeconds }}s
  {{- end }}
  {{- with include "quorate.trialCount" . }}
- --trials={{ . }}
  {{- end }}
  {{- with $work.trialTimeout }}
- --trial-timeout={{ . }}
  {{- end }}
{{- end }}

{{- /* The defaults of --once are for cron, and override the configuration. With them the kubelet could not probe the candidate. */}}
{{- if include "quorate.hasWorkOption" (list . "--once") }}
- --listen=[::]:{{ int .Values.service.port }}
  {{- with .Values.log.level }}
- --log-level={{ . }}
  {{- end }}
- --pid-namespace=auto
{{- end }}
{{- end -}}

{{/* The name of the variable with the Pod's revision. It gives way to a `POD_REVISION` in the values. */}}
{{- define "quorate.revisionVariable" -}}
  {{- $name := "POD_REVISION" -}}
  {{- range concat (default list .Values.extraEnv) (default list .Values.work.env) -}}
    {{- if eq (toString .name) "POD_REVISION" }}{{ $name = "POD_REVISION_FOR_QUORATE" }}{{ end -}}
  {{- end -}}
  {{- $name -}}
{{- end -}}
