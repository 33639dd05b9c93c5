{{/* Names and labels. */}}

{{- define "quorate.name" -}}
{{- default .Chart.Name .Values.nameOverride | trunc 63 | trimSuffix "-" -}}
{{- end -}}

{{/* At most 49 characters, so that every suffix of ours fits into 63. */}}
{{- define "quorate.fullname" -}}
{{- if .Values.fullnameOverride -}}
{{- .Values.fullnameOverride | trunc 49 | trimSuffix "-" -}}
{{- else -}}
{{- $name := include "quorate.name" . | include "quorate.kebab" -}}
{{- ternary .Release.Name (printf "%s-%s" .Release.Name $name) (contains $name .Release.Name) | trunc 49 | trimSuffix "-" -}}
{{- end -}}
{{- end -}}

{{/* The StatefulSet of the voters. With more than 52 characters it would get no Pods: their revision label has the name and a hash. */}}
{{- define "quorate.voterName" -}}
{{- $full := include "quorate.fullname" . -}}
{{- gt (len $full) 46 | ternary (printf "%s-%s" (trunc 37 $full | trimSuffix "-") (sha256sum $full | trunc 8)) $full -}}-voter
{{- end -}}

{{- define "quorate.election" -}}
{{- default (printf "%s-%s" .Release.Namespace .Release.Name) .Values.election -}}
{{- end -}}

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

{{/* With more of them, which win. Takes the root and those. */}}
{{- define "quorate.labelsWith" -}}
{{- mergeOverwrite (include "quorate.labels" (index . 0) | fromYaml) (default dict (index . 1)) | toYaml -}}
{{- end -}}

{{/* More labels of a Pod. Takes the root and those of this kind of Pod, which win. */}}
{{- define "quorate.podLabels" -}}
{{- with merge dict (default dict (index . 1)) (default dict (index . 0).Values.commonLabels) -}}
{{- toYaml . -}}
{{- end -}}
{{- end -}}

{{- define "quorate.candidate" -}}
{{ include "quorate.selector" . }}
app.kubernetes.io/component: candidate
{{- end -}}

{{- define "quorate.voter" -}}
{{ include "quorate.selector" . }}
app.kubernetes.io/component: voter
{{- end -}}

{{- define "quorate.serviceAccount" -}}
{{- default (ternary (include "quorate.fullname" .) "default" .Values.serviceAccount.create) .Values.serviceAccount.name -}}
{{- end -}}

{{/* Candidates: `replicaCount` is what many charts call their number. */}}
{{- define "quorate.replicas" -}}
{{- if and (kindIs "invalid" .Values.replicaCount | not) (ne (toString .Values.replicaCount) "") -}}
{{- .Values.replicaCount -}}
{{- else -}}
{{- .Values.replicas -}}
{{- end -}}
{{- end -}}

{{/* An image by digest if it has one, else by tag. Takes the root, the values of the image and the default tag. */}}
{{- define "quorate.image" -}}
{{- $image := index . 1 -}}
{{- $repository := include "quorate.repository" (list (index . 0) $image.repository) -}}
{{- if $image.digest -}}
{{- printf "%s@%s" $repository $image.digest -}}
{{- else -}}
{{- printf "%s:%s" $repository (default (index . 2) $image.tag) -}}
{{- end -}}
{{- end -}}

{{/* Names of Secrets for the registry, as text or as objects, those of the parent chart included, as far as they are names. Empty if
there are none. */}}
{{- define "quorate.pullSecrets" -}}
{{- $secrets := list -}}
{{- $shared := (default dict .Values.global).imagePullSecrets -}}
{{- range concat (default list .Values.imagePullSecrets) (kindIs "slice" $shared | ternary $shared list) -}}
{{- $name := . -}}
{{- if kindIs "map" . }}{{ $name = .name }}{{ end -}}
{{- if and $name (kindIs "string" $name) -}}
{{- $secrets = append $secrets (dict "name" $name) -}}
{{- end -}}
{{- end -}}
{{- with $secrets -}}
imagePullSecrets: {{- uniq . | toYaml | nindent 2 }}
{{- end -}}
{{- end -}}

{{/* What all Pods of the chart have in common. */}}
{{- define "quorate.everyPod" -}}
{{- include "quorate.pullSecrets" . }}
{{- with .Values.runtimeClassName }}
runtimeClassName: {{ . }}
{{- end }}
{{- with .Values.schedulerName }}
schedulerName: {{ . }}
{{- end }}
{{- end -}}

{{/* An object of the values in which one key has a list of such objects as `quorate.texts` takes. Takes it and the key. */}}
{{- define "quorate.withTexts" -}}
{{- $object := index . 0 | deepCopy -}}
{{- with get $object (index . 1) -}}
{{- $_ := set $object (index $ 1) (include "quorate.texts" . | fromYamlArray) -}}
{{- end -}}
{{- toYaml $object -}}
{{- end -}}

{{/* How Pods that run Quorate look up names. */}}
{{- define "quorate.resolving" -}}
{{- with .Values.dnsPolicy }}
dnsPolicy: {{ . }}
{{- end }}
{{- with .Values.dnsConfig }}
dnsConfig: {{- include "quorate.withTexts" (list . "options") | nindent 2 }}
{{- end }}
{{- with .Values.hostAliases }}
hostAliases: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end -}}

{{/* An affinity, with a preference for nodes that have none of the selected Pods joined to it. Not a soft spread constraint: the
scheduler weighs those only on nodes that have the labels of all of them, and many clusters have no zones. Takes the affinity,
the selector, and labels that the Pods must share besides. */}}
{{- define "quorate.apart" -}}
{{- $affinity := default dict (index . 0) | deepCopy -}}
{{- $term := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" (dict "matchLabels" (index . 1 | fromYaml)) -}}
{{- with index . 2 }}{{ $_ := set $term "matchLabelKeys" . }}{{ end -}}
{{- $apart := default dict $affinity.podAntiAffinity -}}
{{- $preferred := default list $apart.preferredDuringSchedulingIgnoredDuringExecution -}}
{{- $_ := set $apart "preferredDuringSchedulingIgnoredDuringExecution" (append $preferred (dict "weight" 100 "podAffinityTerm" $term)) -}}
{{- $_ := set $affinity "podAntiAffinity" $apart -}}
{{- $affinity | toYaml -}}
{{- end -}}

{{/* Kubernetes refuses two spread constraints with the same key and action. Takes those of the values, a key and an action. */}}
{{- define "quorate.hasConstraint" -}}
{{- range index . 0 -}}
{{- if and (eq .topologyKey (index $ 1)) (eq .whenUnsatisfiable (index $ 2)) }}true{{ end -}}
{{- end -}}
{{- end -}}

{{/* A spread constraint of the values, which counts the selected Pods unless it says which. Takes it and the selector. */}}
{{- define "quorate.constraint" -}}
{{- $constraint := index . 0 -}}
{{- if not (hasKey $constraint "labelSelector") -}}
{{- $constraint = set (deepCopy $constraint) "labelSelector" (dict "matchLabels" (index . 1 | fromYaml)) -}}
{{- end -}}
{{- toYaml $constraint -}}
{{- end -}}
