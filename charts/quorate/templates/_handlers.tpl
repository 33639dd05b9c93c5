{{/* A probe or hook with only what the candidate knows, by the rules of `quorate inject`. The defaults of `protocol` and `mode` are
never passed on, because the image 0.2.0 refuses these fields, under any tag. Takes the root, the handler, and whether it is a probe.
Returns JSON with these keys:
- `handler` is empty if a value is unknown, because a request in the wrong protocol would always fail.
- `unknown` lists the fields that were left out.
- `newer` names a field that the image is too old for. The handler then only opens the port. */}}
{{- define "quorate.knownHandler" -}}
{{- $given := index . 1 | deepCopy -}}
{{- $actions := dict "exec" (list "command") "sleep" (list "seconds") "tcpSocket" (list "host" "port") "grpc" (list "port" "service" "mode")
      "httpGet" (list "scheme" "host" "port" "path" "httpHeaders" "protocol") -}}
{{- $choices := dict "scheme" (list "HTTP" "HTTPS") "protocol" (list "HTTP1" "HTTP2") "mode" (list "Plaintext" "TLS") -}}
{{- $handler := pick $given "initialDelaySeconds" "periodSeconds" "timeoutSeconds" "successThreshold" "failureThreshold" "terminationGracePeriodSeconds" -}}
{{- $unknown := list -}}
{{- $newer := "" -}}
{{- $isUsable := true -}}
{{- range $kind, $action := $given -}}
{{- if not (or (hasKey $actions $kind) (hasKey $handler $kind)) -}}
{{- $unknown = append $unknown $kind -}}
{{- else if kindIs "map" $action -}}
{{- $kept := dict -}}
{{- range $field, $value := $action -}}
{{- if not (has $field (get $actions $kind)) -}}
{{- $unknown = append $unknown (print $kind "." $field) -}}
{{- else if eq $field "httpHeaders" -}}
{{- $headers := list -}}
{{- range $value -}}
{{- $headers = append $headers (pick . "name" "value") -}}
{{- range omit . "name" "value" | keys }}{{ $unknown = append $unknown (print "httpGet.httpHeaders." .) }}{{ end -}}
{{- end -}}
{{- $_ := set $kept $field $headers -}}
{{- else if not (hasKey $choices $field) -}}
{{- $_ := set $kept $field $value -}}
{{- else if not (has $value (get $choices $field)) -}}
{{- $isUsable = and $isUsable (empty $value) -}}
{{- else if eq $field "scheme" -}}
{{- $_ := set $kept $field $value -}}
{{- else if and (last $) (ne $value (get $choices $field | first)) -}}
{{- $_ := set $kept $field $value -}}
{{- if include "quorate.olderProgram" (first $) }}{{ $newer = print $kind "." $field }}{{ end -}}
{{- end -}}
{{- end -}}
{{- if $newer }}{{ $_ := set $handler "tcpSocket" (pick $kept "host" "port") }}{{ else }}{{ $_ := set $handler $kind $kept }}{{ end -}}
{{- end -}}
{{- end -}}
{{- dict "handler" (ternary $handler dict $isUsable) "unknown" (uniq $unknown | sortAlpha) "newer" $newer | toJson -}}
{{- end -}}
