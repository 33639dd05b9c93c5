{{/* Mode `exec`: the options of `quorate exec` that keep for the work what the kubelet would have done for it. They are those that
`quorate inject` writes. Values that are newer than chart 0.1.0 may be missing, after `helm upgrade --reuse-values`. */}}

{{/* The setting that asks for the wrapping of Quorate 0.1.0, whose program knows none of these options. Empty if there is none. */}}
{{- define "quorate.formerWrapping" -}}
{{- if eq (toString .Values.work.wrapping) "0.1" -}}
work.wrapping=0.1
{{- else if eq (toString .Values.image.tag) "0.1.0" -}}
image.tag=0.1.0
{{- end -}}
{{- end -}}

{{/* Not empty if the manifests are for the program of Quorate 0.2.0. */}}
{{- define "quorate.isFor02" -}}
{{- if or (eq (toString .Values.work.wrapping) "0.2") (eq (toString .Values.image.tag) "0.2.0") }}true{{ end -}}
{{- end -}}

{{/* The setting by which the program is older than Quorate 0.3.0. Empty if there is none. */}}
{{- define "quorate.olderProgram" -}}
{{- if has (toString .Values.image.tag) (list "0.1.0" "0.2.0") -}}
image.tag={{ .Values.image.tag }}
{{- else if include "quorate.isFor02" . -}}
work.wrapping=0.2
{{- end -}}
{{- end -}}

{{/* Refuses something if the program is older. Takes the root and its name; an empty name refuses nothing. */}}
{{- define "quorate.needs03" -}}
{{- if and (last .) (include "quorate.olderProgram" (first .)) -}}
{{- fail (printf "quorate: %s needs Quorate 0.3.0, and does not go with %s: remove one of the two" (last .) (include "quorate.olderProgram" (first .))) -}}
{{- end -}}
{{- end -}}

{{/* `work.trials`, if that is a number. */}}
{{- define "quorate.trialCount" -}}
{{- regexFind "^[0-9]+$" (toString .Values.work.trials) -}}
{{- end -}}

{{/* Not empty if `work.options` has --on-exit restart. That is for work that ends with 0, and must not hide a crash. */}}
{{- define "quorate.restartsInPlace" -}}
{{- if regexMatch `"--on-exit(=|",")restart"` (toJson .Values.work.options) }}true{{ end -}}
{{- end -}}

{{/* Not empty if there is work, and it gets these options. */}}
{{- define "quorate.isSupervised" -}}
{{- if and (eq .Values.mode "exec") (not (include "quorate.formerWrapping" .)) }}true{{ end -}}
{{- end -}}

{{/* Not empty if `work.options` has a flag. Takes the root and the flag. */}}
{{- define "quorate.hasOption" -}}
{{- range (first .).Values.work.options -}}
{{- if eq (splitList "=" . | first) (last $) }}true{{ end -}}
{{- end -}}
{{- end -}}

{{/* The flag of `work.options` that makes the work a job, which gives up if another Pod leads; empty if it has none. */}}
{{- define "quorate.jobOption" -}}
{{- if include "quorate.hasOption" (list . "--once") -}}
--once
{{- else if include "quorate.hasOption" (list . "--acquire-timeout") -}}
--acquire-timeout
{{- end -}}
{{- end -}}

{{/* Not empty if a new revision is Ready only after its work has run. A server with --promote runs in every Pod anyway, and a job
does not wait for its turn. */}}
{{- define "quorate.hasTrials" -}}
{{- $isExempt := or (include "quorate.hasOption" (list . "--promote")) (include "quorate.jobOption" .) -}}
{{- if and (include "quorate.isSupervised" .) (ne (toString .Values.work.trials) "false") (not $isExempt) -}}
true
{{- end -}}
{{- end -}}

{{/* The probe of another container that a trial waits for, as JSON in an argument; empty if it has no usable one. A command would run
in the wrong container, and a probe of the candidate may wait for ready work. Takes the root and the container. */}}
{{- define "quorate.otherProbe" -}}
{{- $container := last . -}}
{{- $ports := dict -}}
{{- range $container.ports }}{{ $_ := set $ports (toString .name) .containerPort }}{{ end -}}
{{- $usable := list -}}
{{- range $key := list "readinessProbe" "startupProbe" "livenessProbe" -}}
{{- $probe := (include "quorate.knownHandler" (list (first $) (get $container $key | default dict) true) | fromJson).handler -}}
{{- range $action := pick $probe "httpGet" "tcpSocket" "grpc" | values | compact -}}
{{- $port := get $ports (toString $action.port) | default $action.port | int -}}
{{- if and $port (ne $port (int (first $).Values.service.port)) -}}
{{- $_ := set $action "port" $port -}}
{{- $usable = append $usable (toJson $probe | replace "$" "$$") -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- first $usable | default "" -}}
{{- end -}}

{{/* The containers that run next to the work, as a list. */}}
{{- define "quorate.otherContainers" -}}
{{- $sidecars := list -}}
{{- range .Values.initContainers }}{{ if eq (toString .restartPolicy) "Always" }}{{ $sidecars = append $sidecars . }}{{ end }}{{ end -}}
{{- concat $sidecars (default list .Values.extraContainers) | toYaml -}}
{{- end -}}

{{/* A probe or hook as JSON in an argument: with port numbers, and with each `$` hidden from the kubelet. Takes the root, the name of
the value, and the value. */}}
{{- define "quorate.handler" -}}
{{- $name := index . 1 -}}
{{- $known := include "quorate.knownHandler" (list (first .) (last .) (hasSuffix "Probe" $name)) | fromJson -}}
{{- with $known.newer }}{{ include "quorate.needs03" (list (first $) (print $name "." .)) }}{{ end -}}
{{- $handler := $known.handler -}}
{{- $ports := dict -}}
{{- range (first .).Values.work.ports }}{{ $_ := set $ports .name .containerPort }}{{ end -}}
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

{{/* Not empty if the chart adds --on-failure=exit, so that a crash of the work shows as a restart of its container. */}}
{{- define "quorate.addsExitOnFailure" -}}
{{- $hasOwnExit := and (include "quorate.hasOption" (list . "--on-exit")) (not (include "quorate.restartsInPlace" .)) -}}
{{- if and (include "quorate.isSupervised" .) (not $hasOwnExit) (not (include "quorate.hasOption" (list . "--on-failure"))) }}true{{ end -}}
{{- end -}}
