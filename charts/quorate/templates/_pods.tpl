{{/* Parts that several Pods have. */}}

{{/* Where the status file of the work is; empty: there is none. */}}
{{- define "quorate.statusFile" -}}
{{- if and (eq .Values.mode "exec") .Values.work.statusFile }}/run/quorate/status{{ end -}}
{{- end -}}

{{/* `resources`. If the work gets them, then without the default limit of memory, which is enough for Quorate alone. */}}
{{- define "quorate.resources" -}}
{{- $resources := default dict .Values.resources | deepCopy -}}
{{- if and (eq .Values.mode "exec") (not .Values.work.resources) (eq (toString ($resources.limits).memory) "64Mi") -}}
{{- $_ := unset $resources.limits "memory" -}}
{{- end -}}
{{- toYaml $resources -}}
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
