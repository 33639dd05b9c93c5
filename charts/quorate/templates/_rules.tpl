{{/* By how much the counter ${2} has grown in the window, as the replacement of a regular expression; ${1} is the indentation.
increase() misses the first value of a series, misses a restart after which the counter is as high as before, and extrapolates.
This adds up steps of five seconds. From each sample it subtracts the first of these that exists:
- the sample before, if that is of the same process
- the sample itself, if the process is older than the window: it is scraped for the first time, and its events may be old
- nothing. */}}
{{- define "quorate.increase" -}}
{{- $start := `quorate_start_timestamp_seconds{$$scope}` -}}
${1}sum_over_time((
${1}  last_over_time(${2}[5s]) - (
${1}      last_over_time(${2}[1h] offset 5s) <= last_over_time(${2}[5s])
${1}        unless ignoring (kind, reason, result, voter)
${1}      last_over_time({{ $start }}[1h] offset 5s) != last_over_time({{ $start }}[5s])
${1}    or
${1}      last_over_time(${2}[5s])
${1}        and ignoring (kind, reason, result, voter)
${1}      time() - last_over_time({{ $start }}[5s]) > $$seconds
${1}    or
${1}      0 * last_over_time(${2}[5s])
${1}  )
${1})[$$window:5s])
{{- end -}}

{{/* A text of files/alerts.yaml with its placeholders filled. Takes the text, the rule and the group. */}}
{{- define "quorate.ruleText" -}}
{{- $text := index . 0 -}}
{{- $rule := index . 1 -}}
{{- $group := index . 2 -}}
{{/* Twice, because parts have parts. */}}
{{- range until 2 -}}
{{- range $line := regexFindAll `(?m)^ *\$[a-zA-Z]+$` $text -1 -}}
{{- $part := get $rule.parts (trim $line | trimPrefix "$") | trim | indent (sub (len $line) (len (trim $line)) | int) -}}
{{- $text = replace (printf "\n%s\n" $line) (printf "\n%s\n" $part) $text -}}
{{- end -}}
{{- end -}}
{{- $text = regexReplaceAll `( *)\$increase\((.+)\[\$window\]\)` $text (include "quorate.increase" .) -}}
{{- with $rule.window -}}
{{- $seconds := div (include "quorate.milliseconds" .) 1000 -}}
{{- $number := regexFind "[0-9]+" . -}}
{{- $unit := get (dict "s" "second" "m" "minute" "h" "hour") (trimPrefix $number .) -}}
{{- $text = $text | replace "$window" . | replace "$seconds" (toString $seconds) | replace "$longer" (printf "%ds" (add $seconds 60)) -}}
{{- $text = $text | replace "$words" (printf "%s %s%s" $number $unit (eq $number "1" | ternary "" "s")) -}}
{{- end -}}
{{- $gracePeriod := max 60 (div (mul 3 $group.ttl) 1000) -}}
{{- $text = $text | replace "$gracePeriod" (toString $gracePeriod) | replace "$outage" (add $gracePeriod 300 | toString) -}}
{{- $text = $text | replace "$perPod" (eq $group.variant "several" | ternary "quorate_set_size" "quorate_is_leader") -}}
{{- $text = $text | replace "$capacity" (toString $group.capacity) -}}
{{- $text = $text | replace "$service" (eq (default "" $group.place) "hosts" | ternary "service" "election") -}}
{{- $text = $text | replace "$whose" "{{ with $labels.namespace }} of {{ . }}{{ end }}{{ with $labels.election }}/{{ . }}{{ end }}" -}}
{{/* The scope last: the name of an election may look like a placeholder. */}}
{{- $text | replace "$threshold" (toString $rule.threshold) | replace "$scope" $group.scope | trim -}}
{{- end -}}

{{/* The expression of an alert about voters, with one result for the elections of several scopes. Takes the rule and the group. */}}
{{- define "quorate.votersExpression" -}}
{{- $rule := index . 0 -}}
{{- $group := index . 1 -}}
{{- $each := list -}}
{{- range $group.voters.scopes -}}
{{- $text := include "quorate.ruleText" (list $rule.expr $rule (set (deepCopy $group) "scope" .)) -}}
{{- $each = append $each (printf "(\n%s\n)" (indent 2 $text)) -}}
{{- end -}}
max by ({{ concat $group.voters.by $rule.ofVoters | join ", " }}) (
{{ join "\nor\n" $each | indent 2 }}
)
{{- end -}}

{{/* One alert, after the series that it records. Takes the values of prometheusRule, the rule and the group. */}}
{{- define "quorate.rule" -}}
{{- $values := index . 0 -}}
{{- $rule := index . 1 -}}
{{- $group := index . 2 -}}
{{- with $rule.figure }}
{{- $threshold := printf "0 * %s{$scope} + $threshold" .name }}
{{- range $name, $expr := dict .name .expr (printf "%s_threshold" .name) $threshold }}
- record: {{ $name }}
  expr: |-
    {{- include "quorate.ruleText" (list $expr $rule $group) | nindent 4 }}
  {{- with $group.labels }}
  labels: {{- toYaml . | nindent 4 }}
  {{- end }}
{{- end }}
{{- end }}
{{- $expr := $rule.expr }}
{{- if and $rule.uncounted (not $group.replicas) }}
{{- $expr = printf "(\n%s\n)\nand\n%s" (trim $expr | indent 2) $rule.uncounted }}
{{- end }}
{{- $expr = include "quorate.ruleText" (list $expr $rule $group) }}
{{- $groupLabels := $group.labels }}
{{- if and (hasKey $rule "ofVoters") $group.voters }}
{{- $expr = include "quorate.votersExpression" (list $rule $group) }}
{{- $groupLabels = merge (dict) $group.labels (default dict $group.voters.labels) }}
{{- end }}
{{- if eq (default "" $rule.needs) "capacity" }}
{{- $groupLabels = merge (dict "namespace" $group.votersNamespace) $group.labels }}
{{- end }}
- alert: Quorate{{ $rule.alert }}
  expr: |-
    {{- $expr | nindent 4 }}
  {{- $least := mul (int (default 0 $rule.forTtls)) $group.ttl }}
  {{- if gt $least (include "quorate.milliseconds" (default "0s" $rule.for) | int64) }}
  for: {{ $least }}ms
  {{- else if $rule.for }}
  for: {{ $rule.for }}
  {{- end }}
  {{- $annotations := dict "summary" $rule.summary "description" (include "quorate.ruleText" (list $rule.description $rule $group)) }}
  {{- with $values.runbookUrl }}
  {{- $_ := set $annotations "runbook_url" (printf "%s#quorate%s" . (lower $rule.alert)) }}
  {{- end }}
  {{- $own := get $values.alerts $rule.alert | default dict }}
  {{- $labels := mergeOverwrite (dict "severity" $rule.severity) (default dict $values.alertLabels) (pick $own "severity") }}
  labels: {{- mergeOverwrite $labels (default dict $own.labels) $groupLabels | toYaml | nindent 4 }}
  annotations:
    {{- range $name, $text := mergeOverwrite $annotations (default dict $values.alertAnnotations) (default dict $own.annotations) }}
    {{ quote $name }}: {{ quote $text }}
    {{- end }}
{{- end -}}

{{/* Refuses settings of alerts that would be ignored, or never let an alert clear. Takes prometheusRule.alerts and the rules. */}}
{{- define "quorate.guardAlerts" -}}
{{- $known := dict -}}
{{- range index . 1 }}{{ $_ := set $known .alert . }}{{ end -}}
{{- range $name, $own := index . 0 -}}
{{- if not (hasKey $known $name) -}}
{{- fail (printf "quorate: prometheusRule.alerts has %s, and there is no such alert: there are %s" $name (keys $known | sortAlpha | join ", ")) -}}
{{- end -}}
{{- range $key, $value := pick (default dict $own) "threshold" "window" -}}
{{- $setting := printf "quorate: prometheusRule.alerts.%s.%s=%v" $name $key $value -}}
{{- $milliseconds := include "quorate.milliseconds" (toString $value) | int64 -}}
{{- if not (hasKey (get $known $name) $key) -}}
{{- fail (printf "%s: this alert has no %s; `for` sets how long it waits" $setting $key) -}}
{{- else if and (eq $key "threshold") (le (float64 $value) 0.0) -}}
{{- fail (printf "%s: the alert would never clear; take a number above 0" $setting) -}}
{{- else if and (eq $key "window") (or (lt $milliseconds 10000) (gt $milliseconds 86400000)) -}}
{{- fail (printf "%s: events are counted in steps of 5s; take 10s to 24h" $setting) -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{/* One group of rules. Takes the values of prometheusRule, the rules and the group. If several groups share their voters, one of
them has the alerts about voters for all `voters.scopes`, and the others are `withoutVoters`. */}}
{{- define "quorate.ruleGroup" -}}
{{- $values := index . 0 -}}
{{- $group := index . 2 -}}
{{- $isOnHosts := eq (default "" $group.place) "hosts" -}}
{{- $isSet := eq $group.variant "several" -}}
{{- if $isOnHosts -}}
{{- /* The job for sets has the name of the other one, and a suffix. Each namespace has its own voters. */ -}}
{{- $_ := set $group "voters" (dict "scopes" (list (printf `job=~"%s(-sets)?"` $group.name)) "by" (list "namespace")) -}}
{{- $_ := set $group "withoutVoters" $isSet -}}
{{- end -}}
- name: {{ quote $group.name }}
  rules:
    {{- range $rule := index . 1 }}
    {{- $own := get $values.alerts $rule.alert | default dict }}
    {{- $variant := get $rule $group.variant | default dict | deepCopy }}
    {{- $place := get $rule (default "" $group.place) | default dict | deepCopy }}
    {{- $rule = mergeOverwrite (deepCopy $rule) $variant $place (pick $own "threshold" "window" "for") }}
    {{- if $own.for }}{{ $_ := unset $rule "forTtls" }}{{ end }}
    {{- $least := get (dict "pods" 1 "standbys" 2) (default "" $rule.needs) | int }}
    {{- /* It compares the leaders with the number of names, and the agents of a release may have different names. */}}
    {{- $isMisled := and $group.isAgent (eq $rule.alert "SplitBrain") }}
    {{- $lacksAgents := and (eq (default "" $rule.needs) "agents") (not (and $isSet (or $group.isAgent $isOnHosts))) }}
    {{- $isOfOtherGroup := ne (eq (default "" $rule.needs) "injector") (eq $group.variant "injector") }}
    {{- $lacksCapacity := and (eq (default "" $rule.needs) "capacity") (not $group.capacity) }}
    {{- $isLeftOut := or $lacksAgents $lacksCapacity $isOfOtherGroup (and (hasKey $rule "ofVoters") $group.withoutVoters) }}
    {{- $isEnabled := dig "enabled" (and (not $isMisled) (or (not $group.replicas) (ge (int $group.replicas) $least))) $own }}
    {{- if and $isEnabled (not $isLeftOut) }}
    {{- include "quorate.rule" (list $values $rule $group) | trim | nindent 4 }}
    {{- end }}
    {{- end }}
{{- end -}}

{{/* The alerts of the release's election or set, of the pods that `quorate inject` made its candidates, and of its injector. */}}
{{- define "quorate.ruleGroups" -}}
{{- $values := .Values.prometheusRule -}}
{{- $rules := .Files.Get "files/alerts.yaml" | fromYamlArray -}}
{{- include "quorate.guardAlerts" (list $values.alerts $rules) -}}
{{- $election := include "quorate.election" . -}}
{{- $matched := $election | replace "\\" "\\\\" | replace "\"" "\\\"" -}}
{{/* Empty if the number is not known. */}}
{{- $replicas := include "quorate.replicas" . -}}
{{- $isAgent := include "quorate.isAgent" . -}}
{{- $groups := list (dict "name" (printf "quorate.%s" $election) "scope" (printf `election="%s"` $matched) "labels" dict
      "variant" (or .Values.elections $isAgent | empty | ternary "" "several") "replicas" $replicas) -}}
{{- $injected := dig "injected" "auto" $values | toString -}}
{{- $served := include "quorate.namespaces" . | fromJsonArray -}}
{{- $isShared := gt (len $served) 1 -}}
{{- $isForInjected := or (eq $injected "true") (eq $replicas "0") $isShared (.Values.injector).enabled -}}
{{- /* The library chart serves no injected pods. */ -}}
{{- if and (ne $injected "false") (or $isForInjected (hasKey .Values "bundledVoters")) -}}
{{- $scope := printf `namespace%s"%s",quorate_dev_release="%s",election!="%s"` (ternary "=~" "=" $isShared) (join "|" $served) .Release.Name $matched -}}
{{- $group := dict "name" (printf "quorate-injected.%s" .Release.Name) "scope" $scope
      "labels" (dict "quorate_dev_release" .Release.Name) "variant" "injected" "replicas" "" -}}
{{- if hasKey .Values "bundledVoters" -}}
{{- $_ := set $group "capacity" (include "quorate.bundledCapacity" . | int) -}}
{{- $_ := set $group "votersNamespace" .Release.Namespace -}}
{{- end -}}
{{- if $isForInjected -}}
{{- $first := set (first $groups) "withoutVoters" true -}}
{{- $_ := set $group "voters" (dict "scopes" (list $first.scope $scope) "by" list "labels" (dict "namespace" .Release.Namespace)) -}}
{{- else -}}
{{- /* The release's own candidates watch the voters. */ -}}
{{- $_ := set $group "withoutVoters" true -}}
{{- end -}}
{{- $groups = append $groups $group -}}
{{- end -}}
{{- if and (.Values.injector).enabled (dig "PodWithoutCandidate" "enabled" true $values.alerts) -}}
{{- $groups = append $groups (dict "name" (printf "quorate-injector.%s" .Release.Name) "scope" (printf `pod_namespace=~"%s"` (join "|" $served))
      "labels" (dict "quorate_dev_release" .Release.Name) "variant" "injector" "replicas" "") -}}
{{- end -}}
{{- range $index, $group := $groups }}
{{- $_ := set $group "ttl" (include "quorate.ttl" $ | int64) }}
{{- $_ := set $group "isAgent" $isAgent }}
{{- if $index }}{{ "\n" }}{{ end -}}
{{- include "quorate.ruleGroup" (list $values $rules $group) }}
{{- end }}
{{- end -}}
