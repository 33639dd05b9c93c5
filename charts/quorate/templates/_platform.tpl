{{/* What differs between clusters: registries, and who assigns users; and what Kubernetes asks of names and texts. */}}

{{/* An image by digest or tag, at `global.imageRegistry` unless it names a registry. Other charts may have another use for that value:
anything but text is left to them. Takes the root, the values of the image and the default tag. */}}
{{- define "quorate.image" -}}
{{- $image := index . 1 -}}
{{- $registry := $image.registry -}}
{{- $shared := ((first .).Values.global).imageRegistry -}}
{{- if and (not $registry) (kindIs "string" $shared) (not (regexMatch `^([^/]*[.:][^/]*|localhost)/` $image.repository)) -}}
{{- $registry = $shared -}}
{{- end -}}
{{- with $registry }}{{ trimSuffix "/" . }}/{{ end }}{{ $image.repository }}
{{- with $image.digest }}@{{ . }}{{ else }}:{{ $image.tag | default (last .) }}{{ end -}}
{{- end -}}

{{/* Not empty where OpenShift assigns users and groups, and refuses those that a Pod asks for. */}}
{{- define "quorate.isOpenShift" -}}
{{- $told := toString .Values.openshift -}}
{{- if or (eq $told "true") (and (ne $told "false") (.Capabilities.APIVersions.Has "security.openshift.io/v1")) -}}true{{- end -}}
{{- end -}}

{{/* The user and group of containers of ours. No file of ours is written, so that one number serves every image. */}}
{{- define "quorate.user" -}}
{{- if not (include "quorate.isOpenShift" .) }}
runAsUser: 65532
runAsGroup: 65532
{{- end }}
{{- end -}}

{{/* An alias as a part of names: it may have capitals and underscores, and they may not. */}}
{{- define "quorate.kebab" -}}
{{- regexReplaceAll "([a-z0-9])([A-Z])" . "${1}-${2}" | replace "_" "-" | lower -}}
{{- end -}}

{{/* Objects with a `value` that Kubernetes takes as text only, such as environment variables. YAML reads `5` and `true` as something
else. */}}
{{- define "quorate.texts" -}}
{{- $all := list -}}
{{- range . -}}
{{- $one := deepCopy . -}}
{{- if not (or (typeIs "string" .value) (kindIs "invalid" .value)) -}}
{{- $_ := set $one "value" (toJson .value) -}}
{{- end -}}
{{- $all = append $all $one -}}
{{- end -}}
{{- toYaml $all -}}
{{- end -}}
