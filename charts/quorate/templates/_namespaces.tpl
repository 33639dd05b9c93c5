{{/* The namespaces that a release serves. */}}

{{/* The release's own namespace and the listed ones, unique and sorted. Returns a JSON list. */}}
{{- define "quorate.namespaces" -}}
{{- append (include "quorate.listed" .Values.namespaces | fromJsonArray) .Release.Namespace | uniq | sortAlpha | toJson -}}
{{- end -}}

{{/* The same without the release's own. Returns a JSON list. */}}
{{- define "quorate.otherNamespaces" -}}
{{- without (include "quorate.namespaces" . | fromJsonArray) .Release.Namespace | toJson -}}
{{- end -}}

{{/* The entries of a list of names, which may also be one text with commas or blanks. `--set 'KEY={}'` gives one empty entry, and the
values of an earlier version have no list. Returns a JSON list. */}}
{{- define "quorate.listed" -}}
{{- regexSplit `[\s,]+` (default list . | join ",") -1 | compact | uniq | toJson -}}
{{- end -}}
