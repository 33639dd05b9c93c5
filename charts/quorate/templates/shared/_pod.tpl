{{/* The image, user, rollout strategy, probes and variables of a candidate. */}}

{{/* The default of `image.repository` and of `quorate inject`. In a release, scripts/dist.sh writes the published image here. */}}
{{- define "quorate.defaultRepository" }}quorate{{ end -}}

{{/* An image by digest or tag, at `global.imageRegistry` unless it names a registry. Other charts may have another use for that value:
anything but text is left to them. Takes the root, the values of the image and the default tag. */}}
{{- define "quorate.image" -}}
  {{- $root := index . 0 -}}
  {{- $image := index . 1 -}}
  {{- $defaultTag := index . 2 -}}
  {{- $registry := $image.registry -}}
  {{- $globalRegistry := ($root.Values.global).imageRegistry -}}
  {{- $repository := $image.repository -}}
  {{- /* A mirror has the image as REGISTRY/quorate, whether the chart comes from a checkout or from a release. */ -}}
  {{- if and (eq $repository (include "quorate.defaultRepository" .)) (or $registry (and (kindIs "string" $globalRegistry) $globalRegistry)) -}}
    {{- $repository = "quorate" -}}
  {{- end -}}
  {{- if and (not $registry) (kindIs "string" $globalRegistry) (not (regexMatch `^([^/]*[.:][^/]*|localhost)/` $repository)) -}}
    {{- $registry = $globalRegistry -}}
  {{- end -}}
  {{- with $registry }}{{ trimSuffix "/" . }}/{{ end }}{{ $repository }}
  {{- with $image.digest }}@{{ . }}{{ else }}:{{ $image.tag | default $defaultTag }}{{ end -}}
{{- end -}}

{{/* Not empty where OpenShift assigns users and groups, and refuses those that a Pod asks for. */}}
{{- define "quorate.isOpenShift" -}}
  {{- $setting := toString .Values.openshift -}}
  {{- if or (eq $setting "true") (and (ne $setting "false") (.Capabilities.APIVersions.Has "security.openshift.io/v1")) -}}true{{- end -}}
{{- end -}}

{{/* The user and group of Quorate's containers. They write no files of their image, so one number serves every image. */}}
{{- define "quorate.runAsUserAndGroup" -}}
{{- if not (include "quorate.isOpenShift" .) }}
runAsUser: 65532
runAsGroup: 65532
{{- end }}
{{- end -}}

{{/* Converts a chart's alias, which may have capitals and underscores, to a part of an object's name. */}}
{{- define "quorate.kebabCase" -}}
  {{- regexReplaceAll "([a-z0-9])([A-Z])" . "${1}-${2}" | replace "_" "-" | lower -}}
{{- end -}}

{{/* Converts the `value` of each object in a list to a string, as Kubernetes requires for variables. YAML reads `5` and `true` as
other types. */}}
{{- define "quorate.stringifyValues" -}}
  {{- $all := list -}}
  {{- range . -}}
    {{- $entry := deepCopy . -}}
    {{- if not (or (typeIs "string" .value) (kindIs "invalid" .value)) -}}
      {{- $_ := set $entry "value" (toJson .value) -}}
    {{- end -}}
    {{- $all = append $all $entry -}}
  {{- end -}}
  {{- toYaml $all -}}
{{- end -}}

{{/* Under the `spec` of a Deployment: how its Pods are replaced. With `readiness: leader` only one of them is ever Ready, so a rollout
must not wait for another, and must have no deadline. */}}
{{- define "quorate.rollout" -}}
{{- $isOnlyLeaderReady := eq (toString .Values.readiness) "leader" -}}
{{- $strategy := .Values.strategy | default .Values.updateStrategy | default dict -}}
{{- $rolling := mergeOverwrite (dict "maxSurge" 1) (default dict $strategy.rollingUpdate) -}}
{{- $unavailable := include "quorate.defaultMaxUnavailable" (list . $rolling.maxSurge) | fromYaml -}}
{{- $rolling = mergeOverwrite (deepCopy $unavailable) $rolling -}}
{{- if eq (toString $strategy.type) "Recreate" -}}
strategy: {type: Recreate}
{{- else if and $isOnlyLeaderReady (not (has $rolling.maxUnavailable (list "100%" $unavailable.maxUnavailable))) -}}
{{- fail (printf "quorate: maxUnavailable=%v with readiness=leader: only the leader is ever Ready, so a rollout would never end: remove it from strategy, or set 100%%" $rolling.maxUnavailable) -}}
{{- else -}}
strategy:
  type: RollingUpdate
  rollingUpdate: {{- toYaml $rolling | nindent 4 }}
{{- end }}
{{- with ternary 2147483647 .Values.progressDeadlineSeconds $isOnlyLeaderReady }}
progressDeadlineSeconds: {{ int64 . }}
{{- end }}
{{- end -}}

{{/* The default of `maxUnavailable`. Takes the root and `maxSurge`. Returns YAML. If `maxUnavailable` is as large as `replicas`,
Kubernetes deletes the last good Pod at once, and `--wait` of Helm 3, which waits for `replicas - maxUnavailable` new Pods, waits for
none.
- 99 % rounds down to all Pods but one, for up to 100. Only a trial makes a new Pod Ready while the old leader stays.
- A single replica stays until its successor is Ready, unless there is no room for a second Pod. */}}
{{- define "quorate.defaultMaxUnavailable" -}}
  {{- $root := index . 0 -}}
  {{- $maxSurge := index . 1 -}}
  {{- $replicas := include "quorate.replicas" $root | int -}}
  {{- $scaling := default dict $root.Values.autoscaling -}}
  {{- $maxReplicas := empty $scaling.enabled | ternary $replicas (int $scaling.maxReplicas) -}}
  {{- if eq (toString $root.Values.readiness) "leader" -}}
    maxUnavailable: {{ and (le $maxReplicas 100) (include "quorate.hasTrials" $root) | empty | ternary "100%" "99%" }}
  {{- else if and (eq $replicas 1) (eq (toString $root.Values.mode) "exec") (not (has (toString $maxSurge) (list "0" "0%"))) -}}
    maxUnavailable: 0
  {{- else -}}
    maxUnavailable: 1
  {{- end -}}
{{- end -}}

{{/* The probes of a candidate's container, with the timings that `quorate inject` gives them. /livez never fails because a voter is
down: restarting a candidate would not help. Takes the root, the port, the timings of the startup probe, if there is to be one, and
whether the Pod becomes unready without a quorum. */}}
{{- define "quorate.candidateProbes" -}}
{{- $values := (index . 0).Values -}}
{{- $port := index . 1 -}}
{{- $startupTimings := index . 2 -}}
{{- $readinessPath := index . 3 | empty | ternary "/readyz" (quote "/readyz?quorum=required") -}}
{{- $period := eq (toString $values.readiness) "leader" | ternary 1 5 -}}
{{- $probes := dict
      "startupProbe" $startupTimings
      "livenessProbe" (mergeOverwrite (dict "periodSeconds" 10 "failureThreshold" 3) (default dict $values.livenessProbe))
      "readinessProbe" (mergeOverwrite (dict "periodSeconds" $period "failureThreshold" 1) (default dict $values.readinessProbe)) -}}
{{- range $key := list "startupProbe" "livenessProbe" "readinessProbe" }}
{{- with get $probes $key }}
{{ $key }}:
  httpGet: {path: {{ eq $key "readinessProbe" | ternary $readinessPath "/livez" }}, port: {{ $port }}}
  {{- mergeOverwrite (dict "timeoutSeconds" 5) . | toYaml | nindent 2 }}
{{- end }}
{{- end }}
{{- end -}}

{{/* The values of the configuration's flags among options, by the names of their variables. Returns JSON. */}}
{{- define "quorate.flagValues" -}}
  {{- $options := default list . -}}
  {{- $names := include "quorate.flagVariables" . | fromYaml -}}
  {{- $values := dict -}}
  {{- range $index, $option := $options -}}
    {{- $option = regexReplaceAll `^-c=?(.)` $option "--config=${1}" -}}
    {{- $parts := splitn "=" 2 (eq $option "-c" | ternary "--config" $option) -}}
    {{- with $name := get $names $parts._0 -}}
      {{- $value := contains "=" $option | ternary $parts._1 (index (append $options "") (add1 $index)) -}}
      {{- if and (eq $option "--allow-single-voter") (ne $value "false") }}{{ $value = "true" }}{{ end -}}
      {{- /* A repeated flag is a list. Names of elections may have commas, so the program separates them by U+001E. */ -}}
      {{- if hasKey $values $name }}{{ $value = print (get $values $name) (eq $name "QUORATE_ELECTION" | ternary "\x1e" ",") $value }}{{ end -}}
      {{- $_ := set $values $name $value -}}
    {{- end -}}
  {{- end -}}
  {{- toJson $values -}}
{{- end -}}

{{/* The `env` of a candidate, with a variable for each flag of the configuration among its options. `quorate status` in its container
sees the variables and the file, but not the candidate's flags. Takes the variables and the options. */}}
{{- define "quorate.envWithFlagVariables" -}}
  {{- $env := index . 0 -}}
  {{- $values := dict -}}
  {{- range $name, $value := include "quorate.flagValues" (index . 1) | fromJson -}}
    {{- /* A flag that refers to its own variable needs that variable as it is. */ -}}
    {{- if not (contains (printf "$(%s)" $name) $value) }}{{ $_ := set $values $name $value }}{{ end -}}
  {{- end -}}
  {{- /* A flag is stronger than a variable, and server-side apply refuses two variables of one name. */ -}}
  {{- $all := list -}}
  {{- range $env -}}
    {{- if not (hasKey $values (toString .name)) }}{{ $all = append $all . }}{{ end -}}
  {{- end -}}
  {{- /* Last, because a flag may refer to any variable as $(NAME). */ -}}
  {{- range $name, $value := $values }}{{ $all = append $all (dict "name" $name "value" $value) }}{{ end -}}
  {{- with $all }}{{ include "quorate.stringifyValues" . }}{{ end -}}
{{- end -}}
