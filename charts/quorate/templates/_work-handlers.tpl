{{/* The probes and hooks that the candidate runs in place of the kubelet, as arguments of `quorate exec`. */}}

{{/* A probe or hook as JSON in an argument: with port numbers, and with each `$` hidden from the kubelet. Takes the root, the name of
the value, and the value. */}}
{{- define "quorate.handlerJson" -}}
  {{- $root := index . 0 -}}
  {{- $name := index . 1 -}}
  {{- $given := index . 2 -}}
  {{- $known := include "quorate.knownHandler" (list $given (hasSuffix "Probe" $name)) | fromJson -}}
  {{- $handler := $known.handler -}}
  {{- $ports := dict -}}
  {{- range $root.Values.work.ports }}{{ $_ := set $ports .name .containerPort }}{{ end -}}
  {{- range $kind, $action := pick $handler "httpGet" "tcpSocket" -}}
    {{- if kindIs "string" $action.port -}}
      {{- if not (hasKey $ports $action.port) -}}
        {{- fail (printf "quorate: %s.%s.port is %q, and work.ports has no port of that name: add it there, or give a number" $name $kind $action.port) -}}
      {{- end -}}
      {{- $_ := set $action "port" (get $ports $action.port) -}}
    {{- end -}}
  {{- end -}}
  {{- toJson $handler | replace "$" "$$" -}}
{{- end -}}

{{/* The containers that run next to the work, as a list. */}}
{{- define "quorate.otherContainers" -}}
  {{- $sidecars := list -}}
  {{- range .Values.initContainers }}{{ if eq (toString .restartPolicy) "Always" }}{{ $sidecars = append $sidecars . }}{{ end }}{{ end -}}
  {{- concat $sidecars (default list .Values.extraContainers) | toYaml -}}
{{- end -}}

{{/* The probe of another container that a trial waits for, as JSON in an argument; empty if it has no usable one. A command would run
in the wrong container, and a probe of the candidate may wait for ready work. Takes the root and the container. */}}
{{- define "quorate.otherContainerProbe" -}}
  {{- $root := index . 0 -}}
  {{- $container := index . 1 -}}
  {{- $ports := dict -}}
  {{- range $container.ports }}{{ $_ := set $ports (toString .name) .containerPort }}{{ end -}}
  {{- $usable := list -}}
  {{- range $key := list "readinessProbe" "startupProbe" "livenessProbe" -}}
    {{- $probe := (include "quorate.knownHandler" (list (get $container $key | default dict) true) | fromJson).handler -}}
    {{- range $action := pick $probe "httpGet" "tcpSocket" "grpc" | values | compact -}}
      {{- $port := get $ports (toString $action.port) | default $action.port | int -}}
      {{- if and $port (ne $port (int $root.Values.service.port)) -}}
        {{- $_ := set $action "port" $port -}}
        {{- $usable = append $usable (toJson $probe | replace "$" "$$") -}}
      {{- end -}}
    {{- end -}}
  {{- end -}}
  {{- first $usable | default "" -}}
{{- end -}}

{{/* A probe or hook with only what the candidate knows, by the rules of `quorate inject`. The defaults of `protocol` and `mode` are
left out. Takes the handler, and whether it is a probe. Returns JSON with these keys:
- `handler` is empty if a value is unknown, because a request in the wrong protocol would always fail.
- `unknown` lists the fields that were left out. */}}
{{- define "quorate.knownHandler" -}}
  {{- $given := index . 0 | deepCopy -}}
  {{- $isProbe := index . 1 -}}
  {{- $actions := dict "exec" (list "command") "sleep" (list "seconds") "tcpSocket" (list "host" "port") "grpc" (list "port" "service" "mode")
      "httpGet" (list "scheme" "host" "port" "path" "httpHeaders" "protocol") -}}
  {{- $choices := dict "scheme" (list "HTTP" "HTTPS") "protocol" (list "HTTP1" "HTTP2") "mode" (list "Plaintext" "TLS") -}}
  {{- $handler := pick $given "initialDelaySeconds" "periodSeconds" "timeoutSeconds" "successThreshold" "failureThreshold" "terminationGracePeriodSeconds" -}}
  {{- $unknown := list -}}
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
        {{- else if and $isProbe (ne $value (get $choices $field | first)) -}}
          {{- $_ := set $kept $field $value -}}
        {{- end -}}
      {{- end -}}
      {{- $_ := set $handler $kind $kept -}}
    {{- end -}}
  {{- end -}}
  {{- dict "handler" (ternary $handler dict $isUsable) "unknown" (uniq $unknown | sortAlpha) | toJson -}}
{{- end -}}
