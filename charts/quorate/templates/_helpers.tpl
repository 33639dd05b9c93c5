{{/* Names, labels and the number of candidates. After `helm upgrade --reuse-values`, values that are newer than the installed chart
are missing, so all templates have defaults for them. */}}

{{- define "quorate.name" -}}
  {{- default .Chart.Name .Values.nameOverride | trunc 63 | trimSuffix "-" -}}
{{- end -}}

{{/* The name prefix of the release's objects. At most 49 characters, so that every suffix fits into 63. */}}
{{- define "quorate.fullname" -}}
  {{- if .Values.fullnameOverride -}}
    {{- .Values.fullnameOverride | trunc 49 | trimSuffix "-" -}}
  {{- else -}}
    {{- $name := include "quorate.name" . | include "quorate.kebabCase" -}}
    {{- ternary .Release.Name (printf "%s-%s" .Release.Name $name) (contains $name .Release.Name) | trunc 49 | trimSuffix "-" -}}
  {{- end -}}
{{- end -}}

{{/* The name of the voters' StatefulSet. With more than 52 characters it would get no Pods, because their revision label has the name
and a hash. */}}
{{- define "quorate.voterName" -}}
  {{- $fullname := include "quorate.fullname" . -}}
  {{- gt (len $fullname) 46 | ternary (printf "%s-%s" (trunc 37 $fullname | trimSuffix "-") (sha256sum $fullname | trunc 8)) $fullname -}}-voter
{{- end -}}

{{- define "quorate.election" -}}
  {{- default (printf "%s-%s" .Release.Namespace .Release.Name) .Values.election -}}
{{- end -}}

{{/* The labels that all Pods of the release have. */}}
{{- define "quorate.selector" -}}
app.kubernetes.io/name: {{ include "quorate.name" . }}
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end -}}

{{- define "quorate.labels" -}}
{{- $common := default dict .Values.commonLabels -}}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" }}
{{ include "quorate.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/part-of: {{ default "quorate" (get $common "app.kubernetes.io/part-of") }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- with omit $common "app.kubernetes.io/part-of" }}
{{ toYaml . }}
{{- end }}
{{- end -}}

{{/* The common labels, overridden by extra labels. Takes the root and the extra labels. */}}
{{- define "quorate.labelsWith" -}}
  {{- $root := index . 0 -}}
  {{- $extraLabels := index . 1 -}}
  {{- mergeOverwrite (include "quorate.labels" $root | fromYaml) (default dict $extraLabels) | toYaml -}}
{{- end -}}

{{/* `commonLabels`, overridden by the labels for one kind of Pod. Takes the root and these labels. */}}
{{- define "quorate.podLabels" -}}
  {{- $root := index . 0 -}}
  {{- $podLabels := index . 1 -}}
  {{- with merge dict (default dict $podLabels) (default dict $root.Values.commonLabels) -}}
    {{- toYaml . -}}
  {{- end -}}
{{- end -}}

{{- define "quorate.candidateSelector" -}}
{{ include "quorate.selector" . }}
app.kubernetes.io/component: candidate
{{- end -}}

{{- define "quorate.voterSelector" -}}
{{ include "quorate.selector" . }}
app.kubernetes.io/component: voter
{{- end -}}

{{- define "quorate.serviceAccount" -}}
  {{- default (ternary (include "quorate.fullname" .) "default" .Values.serviceAccount.create) .Values.serviceAccount.name -}}
{{- end -}}

{{/* Not empty if the chart can compare the values with the installed release. Without a cluster `lookup` gives nothing, and with one at
least an empty list. */}}
{{- define "quorate.seesCluster" -}}
  {{- if not .Values.renderedOnly -}}
    {{- if or (lookup "v1" "ConfigMap" .Release.Namespace (include "quorate.fullname" .)) (lookup "v1" "ConfigMap" .Release.Namespace "") }}true{{ end -}}
  {{- end -}}
{{- end -}}

{{/* The number of candidates, or the autoscaler's minimum. `replicas: 0` always stops all candidates, which a reset of the voters
needs. */}}
{{- define "quorate.replicas" -}}
  {{- $count := has .Values.replicaCount (list nil "") | ternary .Values.replicas .Values.replicaCount -}}
  {{- if or (eq (toString .Values.replicas) "0") (eq (toString $count) "0") -}}
    0
  {{- else if (.Values.autoscaling).enabled -}}
    {{- .Values.autoscaling.minReplicas | default 2 -}}
  {{- else -}}
    {{- $count | default 1 -}}
  {{- end -}}
{{- end -}}
