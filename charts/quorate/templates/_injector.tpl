{{/* The injector. With `--reuse-values`, a release of an earlier version has none of its values, so each has its default here, too. */}}

{{- define "quorate.hasInjector" -}}
{{- if (.Values.injector).enabled }}true{{ end -}}
{{- end -}}

{{- define "quorate.injectorName" -}}
{{ include "quorate.fullname" . }}-injector
{{- end -}}

{{/* The name of its objects that have no namespace. */}}
{{- define "quorate.injectorClusterName" -}}
{{ include "quorate.fullname" . }}.{{ .Release.Namespace }}.quorate.dev
{{- end -}}

{{- define "quorate.injector" -}}
{{ include "quorate.selector" . }}
app.kubernetes.io/component: injector
{{- end -}}

{{- define "quorate.injectorLabels" -}}
{{ include "quorate.labels" . }}
app.kubernetes.io/component: injector
{{- end -}}

{{/* The API server calls webhooks in the order of these names. Others are to see the Pod as after the filter: a mesh has to rewrite
the candidate's probes, or they fail under strict mTLS. */}}
{{- define "quorate.webhookName" -}}
0-{{ include "quorate.injectorClusterName" . }}
{{- end -}}

{{- define "quorate.injectorNamespaceSelector" -}}
matchExpressions:
  - {key: kubernetes.io/metadata.name, operator: In, values: {{ include "quorate.namespaces" . }}}
{{- end -}}

{{- define "quorate.injectorPort" -}}
{{- .Values.injector.port | default 10250 | int -}}
{{- end -}}

{{- define "quorate.injectorReplicas" -}}
{{- .Values.injector.replicas | default 2 | int -}}
{{- end -}}

{{/* The Secret with its certificate. */}}
{{- define "quorate.injectorSecret" -}}
{{ include "quorate.injectorName" . }}{{ if (.Values.injector.certManager).enabled }}-tls{{ end }}
{{- end -}}

{{/* The pull secrets that it may read. Returns a JSON list. */}}
{{- define "quorate.injectorPullSecrets" -}}
{{- $registry := default dict .Values.injector.registry -}}
{{- eq (toString $registry.enabled) "false" | ternary list $registry.pullSecrets | include "quorate.listed" -}}
{{- end -}}

{{/* Its command line. Returns a JSON list. */}}
{{- define "quorate.injectorArguments" -}}
{{- $registry := default dict .Values.injector.registry -}}
{{- $words := list "injector" (printf "--listen=[::]:%s" (include "quorate.injectorPort" .)) -}}
{{- range include "quorate.namespaces" . | fromJsonArray }}{{ $words = append $words (print "--namespace=" .) }}{{ end -}}
{{- $words = append $words (print "--certificate-secret=" (include "quorate.injectorSecret" .)) -}}
{{- if not (.Values.injector.certManager).enabled -}}
{{- $words = append $words (print "--webhook-configuration=" (include "quorate.webhookName" .)) -}}
{{- $words = append $words (printf "--host=%s.%s.svc" (include "quorate.injectorName" .) .Release.Namespace) -}}
{{- end -}}
{{- range include "quorate.injectorPullSecrets" . | fromJsonArray }}{{ $words = append $words (print "--pull-secret=" .) }}{{ end -}}
{{- range include "quorate.listed" (.Values.traffic).serviceAccounts | fromJsonArray }}{{ $words = append $words (print "--traffic-account=" .) }}{{ end -}}
{{- with (.Values.log).level }}{{ $words = append $words (print "--log-level=" .) }}{{ end -}}
{{- with (.Values.log).format }}{{ $words = append $words (print "--log-format=" .) }}{{ end -}}
{{- $words = concat $words (list "--") (include "quorate.injectFlags" . | fromJsonArray) -}}
{{- if eq (toString $registry.enabled) "false" -}}
{{- $words = append $words "--no-registry" -}}
{{- else -}}
{{- range include "quorate.listed" $registry.insecure | fromJsonArray }}{{ $words = append $words (print "--insecure-registry=" .) }}{{ end -}}
{{- range include "quorate.listed" $registry.mirrors | fromJsonArray }}{{ $words = append $words (print "--registry-mirror=" .) }}{{ end -}}
{{- range include "quorate.listed" $registry.allowed | fromJsonArray }}{{ $words = append $words (print "--allowed-registry=" .) }}{{ end -}}
{{- if $registry.caConfigMap }}{{ $words = append $words "--registry-ca=/etc/quorate-registry/ca.crt" }}{{ end -}}
{{- end -}}
{{- toJson $words -}}
{{- end -}}

{{/* Not empty if the release has admission policies. Kubernetes has their API from version 1.30. */}}
{{- define "quorate.hasPolicies" -}}
{{- if and (include "quorate.hasInjector" .) (ne (toString (.Values.injector.policy).enabled) "false") (semverCompare ">=1.30.0-0" .Capabilities.KubeVersion.Version) }}true{{ end -}}
{{- end -}}

{{- define "quorate.guardInjector" -}}
{{- if and (include "quorate.hasInjector" .) (eq (toString .Values.image.tag) "0.1.0") -}}
{{- fail (printf "quorate: injector.enabled=true, and the image 0.1.0 has no injector, so no labelled Pod would start: take the image %s" .Chart.AppVersion) -}}
{{- else if and (include "quorate.hasInjector" .) .Values.injector.hostNetwork (eq (include "quorate.injectorPort" .) "10250") -}}
{{- fail "quorate: injector.hostNetwork=true, and the kubelet has the port 10250 on each node: set injector.port" -}}
{{- else if and (include "quorate.hasInjector" .) (eq (toString .Values.image.tag) "0.2.0") (or (.Values.injector.registry).mirrors (.Values.injector.registry).allowed) -}}
{{- fail (printf "quorate: the injector of the image 0.2.0 would not start with injector.registry.mirrors or allowed: take the image %s" .Chart.AppVersion) -}}
{{- end -}}
{{- $registry := include "quorate.hasInjector" . | empty | ternary dict (default dict (.Values.injector).registry) -}}
{{- range include "quorate.listed" $registry.allowed | fromJsonArray -}}
{{- if not (regexMatch `(?i)^(https?://)?[\w.*-]+(:[0-9]+)?/*$` (trim .)) -}}
{{- fail (printf "quorate: injector.registry.allowed has %q: write HOST[:PORT], without a path" .) -}}
{{- end -}}
{{- end -}}
{{- /* As in the name of an image, a host has a dot or a port. */ -}}
{{- $host := `(https://)?(localhost|[\w.-]+:[0-9]+|[\w-]+\.[\w.-]+)` -}}
{{- range include "quorate.listed" $registry.mirrors | fromJsonArray -}}
{{- if not (regexMatch (printf `(?i)^(\*|_default|%s/?) *= *%s(/[\w./-]*)?$` $host $host) (trim .)) -}}
{{- fail (printf "quorate: injector.registry.mirrors has %q: write REGISTRY=HOST[:PORT][/PATH], with a dot or a port in each host. List a mirror without TLS in injector.registry.insecure, too" .) -}}
{{- end -}}
{{- end -}}
{{- end -}}
