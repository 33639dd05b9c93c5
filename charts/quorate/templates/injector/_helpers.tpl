{{/* The names and settings of the injector, and the flags of `quorate inject`. */}}

{{- define "quorate.hasInjector" -}}
  {{- if (.Values.injector).enabled }}true{{ end -}}
{{- end -}}

{{- define "quorate.injectorName" -}}
  {{ include "quorate.fullname" . }}-injector
{{- end -}}

{{/* The name of the injector's cluster-scoped objects. */}}
{{- define "quorate.injectorClusterScopedName" -}}
  {{ include "quorate.fullname" . }}.{{ .Release.Namespace }}.quorate.dev
{{- end -}}

{{- define "quorate.injectorSelector" -}}
{{ include "quorate.selector" . }}
app.kubernetes.io/component: injector
{{- end -}}

{{- define "quorate.injectorLabels" -}}
{{ include "quorate.labels" . }}
app.kubernetes.io/component: injector
{{- end -}}

{{/* The name of the webhook configuration. The API server calls webhooks in the order of these names, and this webhook must be
first: a mesh has to rewrite the candidate's probes, or they fail under strict mTLS. */}}
{{- define "quorate.webhookName" -}}
  0-{{ include "quorate.injectorClusterScopedName" . }}
{{- end -}}

{{- define "quorate.injectorNamespaceSelector" -}}
matchExpressions:
  - {key: kubernetes.io/metadata.name, operator: In, values: {{ include "quorate.servedNamespaces" . }}}
{{- end -}}

{{- define "quorate.injectorPort" -}}
  {{- .Values.injector.port | default 10250 | int -}}
{{- end -}}

{{/* The name of the Secret with the injector's certificate. */}}
{{- define "quorate.injectorSecret" -}}
  {{ include "quorate.injectorName" . }}{{ if (.Values.injector.certManager).enabled }}-tls{{ end }}
{{- end -}}

{{/* The pull secrets that the injector may read. Returns a JSON list. */}}
{{- define "quorate.injectorPullSecrets" -}}
  {{- $registry := default dict .Values.injector.registry -}}
  {{- eq (toString $registry.enabled) "false" | ternary list $registry.pullSecrets | include "quorate.nameList" -}}
{{- end -}}

{{/* Not empty if the release has admission policies. Kubernetes has their API from version 1.30. */}}
{{- define "quorate.hasAdmissionPolicies" -}}
  {{- if and (include "quorate.hasInjector" .) (ne (toString (.Values.injector.policy).enabled) "false") (semverCompare ">=1.30.0-0" .Capabilities.KubeVersion.Version) }}true{{ end -}}
{{- end -}}

{{/* Not empty if the release has the policy that refuses updates of workloads. The values of an earlier version lack the key. */}}
{{- define "quorate.hasWorkloadPolicy" -}}
  {{- $enabled := toString (.Values.workloadPolicy).enabled -}}
  {{- if eq $enabled "true" }}true{{ else if ne $enabled "false" }}{{ include "quorate.hasAdmissionPolicies" . }}{{ end -}}
{{- end -}}

{{/* The flags with which `quorate inject` and the injector use this release. Returns a JSON list. */}}
{{- define "quorate.injectFlags" -}}
  {{- $fullname := include "quorate.fullname" . -}}
  {{- $flags := list "--release" .Release.Name -}}
  {{- if or .Values.fullnameOverride (ne (include "quorate.name" .) "quorate") -}}
    {{- $flags = concat $flags (list "--fullname" $fullname) -}}
  {{- end -}}
  {{- range $use, $secret := include "quorate.mountedSecrets" . | fromYaml -}}
    {{- if ne $secret (printf "%s-voters" $fullname) | or (ne $use "auth") -}}
      {{- $flags = concat $flags (list "--secret" (printf "%s=%s" $use $secret)) -}}
    {{- end -}}
  {{- end -}}
  {{- $image := include "quorate.image" (list . .Values.image .Chart.AppVersion) -}}
  {{- if ne $image (print (include "quorate.defaultRepository" .) ":" .Chart.AppVersion) -}}
    {{- $flags = concat $flags (list "--image" $image) -}}
  {{- end -}}
  {{- range (include "quorate.imagePullSecrets" . | fromYaml).imagePullSecrets -}}
    {{- $flags = concat $flags (list "--image-pull-secret" .name) -}}
  {{- end -}}
  {{- /* Without the flag Kubernetes chooses the policy by the tag. */ -}}
  {{- if and .Values.image.pullPolicy (ne .Values.image.pullPolicy (hasSuffix ":latest" $image | ternary "Always" "IfNotPresent")) -}}
    {{- $flags = concat $flags (list "--image-pull-policy" .Values.image.pullPolicy) -}}
  {{- end -}}
  {{- toJson $flags -}}
{{- end -}}
