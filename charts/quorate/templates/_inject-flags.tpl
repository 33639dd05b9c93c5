{{/* The flags with which `quorate inject` and the injector use this release. Returns a JSON list. */}}
{{- define "quorate.injectFlags" -}}
{{- $full := include "quorate.fullname" . -}}
{{- $flags := list "--release" .Release.Name -}}
{{- if or .Values.fullnameOverride (ne (include "quorate.name" .) "quorate") -}}
{{- $flags = concat $flags (list "--fullname" $full) -}}
{{- end -}}
{{- range $use, $secret := include "quorate.secrets" . | fromYaml -}}
{{- if ne $secret (printf "%s-voters" $full) | or (ne $use "auth") -}}
{{- $flags = concat $flags (list "--secret" (printf "%s=%s" $use $secret)) -}}
{{- end -}}
{{- end -}}
{{- $image := include "quorate.image" (list . .Values.image .Chart.AppVersion) -}}
{{- if ne $image (print "quorate:" .Chart.AppVersion) -}}
{{- $flags = concat $flags (list "--image" $image) -}}
{{- end -}}
{{- range (include "quorate.pullSecrets" . | fromYaml).imagePullSecrets -}}
{{- $flags = concat $flags (list "--image-pull-secret" .name) -}}
{{- end -}}
{{- /* Without the flag Kubernetes chooses the policy by the tag. */ -}}
{{- if and .Values.image.pullPolicy (ne .Values.image.pullPolicy (hasSuffix ":latest" $image | ternary "Always" "IfNotPresent")) -}}
{{- $flags = concat $flags (list "--image-pull-policy" .Values.image.pullPolicy) -}}
{{- end -}}
{{- /* The command recognizes the tags 0.1.0 and 0.2.0 by itself, but a digest hides the tag. */ -}}
{{- if and (include "quorate.formerWrapping" .) (or .Values.work.wrapping .Values.image.digest) -}}
{{- $flags = concat $flags (list "--wrapping" "0.1") -}}
{{- else if and (include "quorate.isFor02" .) (or .Values.work.wrapping .Values.image.digest) -}}
{{- $flags = concat $flags (list "--wrapping" "0.2") -}}
{{- end -}}
{{- toJson $flags -}}
{{- end -}}
