{{/* An *override* is a flag or a variable that replaces a value which upgrades are checked for. The charts refuse overrides in their
free-form lists. Charts before 0.10.0 accepted some, so the annotations of their releases may be wrong. */}}

{{/* The flags that are overrides, with the value to set instead. Their variables are overrides, too. */}}
{{- define "quorate.overrideFlags" -}}
--election: election
--election-file: elections
--key-prefix: keyPrefix
--voter: voters
--former-voter: formerVoters
--trust-servers: trustServers
--ttl: timing.ttl
--preset: timing.preset
--config: ""
{{- end -}}

{{/* The overrides among variables and options, which it takes. Returns a JSON object, by flag. Each has its `source`, which is the flag
or the variable, the `key` of the chart's value, and the `value` for that key unless the chart cannot know it. An option whose name
comes from a variable may be any flag, so it has no key, and is listed under that name. */}}
{{- define "quorate.givenOverrides" -}}
  {{- $variables := dict -}}
  {{- range index . 0 }}{{ $_ := set $variables (toString .name) . }}{{ end -}}
  {{- $flagValues := include "quorate.flagValues" (index . 1) | fromJson -}}
  {{- $names := include "quorate.flagVariables" . | fromYaml -}}
  {{- $overrides := dict -}}
  {{- range $flag, $key := include "quorate.overrideFlags" . | fromYaml -}}
    {{- $name := get $names $flag -}}
    {{- $isFlag := hasKey $flagValues $name -}}
    {{- $variable := get $variables $name | default dict -}}
    {{- $text := $isFlag | ternary (get $flagValues $name) (kindIs "invalid" $variable.value | ternary "" $variable.value) -}}
    {{- $text = kindIs "string" $text | ternary $text (toJson $text) | trimSuffix "\n" | trimSuffix "\r" -}}
    {{- /* An empty variable counts as not set. */ -}}
    {{- if or $isFlag $text $variable.valueFrom -}}
      {{- $override := dict "source" ($isFlag | ternary $flag $name) "key" $key -}}
      {{- if contains "\x1e" $text }}{{ $_ := set $override "key" "elections" }}{{ end -}}
      {{- /* Kubernetes replaces $(NAME) and $$. */ -}}
      {{- if or (not $text) (regexMatch `\$[($]` $text) (has $flag (list "--config" "--election-file")) -}}
      {{- else if has $key (list "voters" "formerVoters") -}}
        {{- with include "quorate.parseVoters" $text | fromJsonArray }}{{ $_ := set $override "value" . }}{{ end -}}
      {{- else -}}
        {{- $_ := set $override "value" (contains "\x1e" $text | ternary (splitList "\x1e" $text) $text) -}}
      {{- end -}}
      {{- $_ := set $overrides $flag $override -}}
    {{- end -}}
  {{- end -}}
  {{- $isValue := false -}}
  {{- range index . 1 -}}
    {{- $name := splitList "=" . | first -}}
    {{- if and (contains "$(" $name) (not $isValue) }}{{ $_ := set $overrides $name (dict "source" $name "key" "") }}{{ end -}}
    {{- /* These flags need no value, so a flag may follow them. */ -}}
    {{- $isValue = and (regexMatch `^(-c|--[a-z][a-z-]*)$` .) (not (has . (list "--once" "--allow-single-voter" "--print-config"))) -}}
  {{- end -}}
  {{- toJson $overrides -}}
{{- end -}}

{{/* Those of `quorate.givenOverrides` that take effect. */}}
{{- define "quorate.overrides" -}}
  {{- $overrides := include "quorate.givenOverrides" . | fromJson -}}
  {{- /* Of two settings that exclude each other, a flag beats a variable. Otherwise the TTL beats the preset. */ -}}
  {{- range list (list "--ttl" "--preset") (list "--election" "--election-file") -}}
    {{- if and (hasKey $overrides (first .)) (hasKey $overrides (last .)) -}}
      {{- $isLastStronger := and (eq (get $overrides (last .)).source (last .)) (ne (get $overrides (first .)).source (first .)) -}}
      {{- $_ := unset $overrides ($isLastStronger | ternary (first .) (last .)) -}}
    {{- end -}}
  {{- end -}}
  {{- toJson $overrides -}}
{{- end -}}

{{/* Parses the text of QUORATE_VOTERS. Returns a JSON list, which is empty unless each voter has a URL that values may have. So it
never has a password. */}}
{{- define "quorate.parseVoters" -}}
  {{- $voters := list -}}
  {{- $isValid := true -}}
  {{- /* Commas also separate the hosts in a URL. */ -}}
  {{- range regexReplaceAll `[,\s]+([\w.-]+=[a-z+]+://)` (trim . | trimSuffix ",") "\n${1}" | splitList "\n" -}}
    {{- /* A lone voter without a name is called a. */ -}}
    {{- $parts := splitn "=" 2 (regexMatch `^[\w.-]+=` . | ternary . (print "a=" .)) -}}
    {{- $isValid = and $isValid (include "quorate.isValidUrl" $parts._1) -}}
    {{- $voters = append $voters (dict "name" $parts._0 "url" $parts._1) -}}
  {{- end -}}
  {{- empty $isValid | ternary list $voters | toJson -}}
{{- end -}}

{{/* How to give an override's setting as values, including those values that would undo or contradict it. Takes the root and the
override. */}}
{{- define "quorate.overrideAdvice" -}}
  {{- $root := index . 0 -}}
  {{- $override := index . 1 -}}
  {{- $key := $override.key -}}
  {{- $path := $root.Chart.IsRoot | ternary "" (print $root.Chart.Name ".") -}}
  {{- if hasKey $override "value" -}}
    set {{ $path }}{{ $key }} to {{ toRawJson $override.value }}
  {{- else if $key -}}
    set {{ $path }}{{ $key }} to the same (`quorate run --print-config` shows it in a candidate's container)
  {{- else if contains "$(" $override.source -}}
    write out the flag that it stands for, as --FLAG=VALUE, of which only VALUE may come from a variable
  {{- else -}}
    give the settings of that file as values
  {{- end -}}
  {{- if and (eq $key "timing.preset") $root.Values.timing.ttl -}}
    , and set {{ $path }}timing.ttl to ""
  {{- else if and (eq $key "election") $root.Values.elections -}}
    , and set {{ $path }}elections to []
  {{- else if has $key (list "voters" "formerVoters") -}}
    {{- if and (eq $key "voters") (eq (default list $override.value | len) 1) (not $root.Values.allowSingleVoter) -}}
      , and set {{ $path }}allowSingleVoter to true
    {{- end -}}
    {{- include "quorate.ownVotersAdvice" (list $root $key $path) -}}
  {{- end -}}
{{- end -}}

{{/* Refuses overrides in the values. It names all at once, because the advice for a weaker one would undo that for a stronger one. */}}
{{- define "quorate.validateNoOverrides" -}}
  {{- $work := default dict .Values.work -}}
  {{- $path := .Chart.IsRoot | ternary "" (print .Chart.Name ".") -}}
  {{- $found := list -}}
  {{- range $list := list (list "work.options" list $work.options) (list "extraArgs" list .Values.extraArgs) (list "work.env" $work.env list) (list "extraEnv" .Values.extraEnv list) -}}
    {{- range include "quorate.givenOverrides" (rest $list) | fromJson -}}
      {{- $found = append $found (printf "%s%s has %s" $path (first $list) .source) -}}
    {{- end -}}
  {{- end -}}
  {{- if $found -}}
    {{- $env := concat (default list .Values.extraEnv) (default list $work.env) -}}
    {{- $overrides := include "quorate.overrides" (list $env (eq (toString .Values.mode) "exec" | ternary $work.options .Values.extraArgs)) | fromJson -}}
    {{- /* An agent ignores the names of elections. */ -}}
    {{- if include "quorate.isAgent" . }}{{ $overrides = omit $overrides "--election" "--election-file" }}{{ end -}}
    {{- $isOne := eq (len $found) 1 -}}
    {{- $steps := $isOne | ternary "remove it" "remove them all" | list -}}
    {{- range $overrides }}{{ $steps = append $steps (include "quorate.overrideAdvice" (list $ .)) }}{{ end -}}
    {{- $note := empty .Values.renderedOnly | ternary "" ".\nWith renderedOnly, the chart cannot check this step for a release that runs, and any other value can start a second leader: follow docs/kubernetes/platforms.md#move-a-setting-into-its-value" -}}
    {{- fail (printf "quorate: %s, which %s the chart's check for changes that can cause two leaders: %s%s" (join " and " $found) ($isOne | ternary "bypasses" "bypass") (join ", and " $steps) $note) -}}
  {{- end -}}
{{- end -}}

{{/* The installed release, as `quorate.effectiveAnnotations` returns it. Only the first upgrade from a chart that accepted overrides
reads the candidates. */}}
{{- define "quorate.installedAnnotations" -}}
  {{- $map := lookup "v1" "ConfigMap" .Release.Namespace (include "quorate.fullname" .) -}}
  {{- $candidate := dict -}}
  {{- if include "quorate.mayHaveOverrides" $map }}{{ $candidate = include "quorate.lookupCandidate" . | fromJson }}{{ end -}}
  {{- include "quorate.effectiveAnnotations" (list $map $candidate) -}}
{{- end -}}

{{/* Not empty if a chart that accepts overrides has written this ConfigMap. The annotation has to match the label, because Helm 3
leaves it in place when such a chart follows a failed upgrade. */}}
{{- define "quorate.mayHaveOverrides" -}}
  {{- if and . (ne (dig "metadata" "annotations" "quorate.dev/checked-by" "" .) (dig "metadata" "labels" "helm.sh/chart" "none" .)) }}true{{ end -}}
{{- end -}}

{{/* The annotations of the installed ConfigMap, corrected by the overrides of the installed candidates. Takes the ConfigMap and a
candidate's container, either of which may be empty. Returns JSON, with these further keys:
- `keyPrefix`, and `recordedKeyPrefix` without overrides, because the annotation of the election does not show where the prefix ends;
- `overrides`, as `quorate.overrides` returns them;
- `recorded`, the annotations as they are, if `quorate.mayHaveOverrides` holds. */}}
{{- define "quorate.effectiveAnnotations" -}}
  {{- $map := index . 0 -}}
  {{- $candidate := index . 1 -}}
  {{- $recorded := dig "metadata" "annotations" dict $map -}}
  {{- $effective := deepCopy $recorded -}}
  {{- $options := list -}}
  {{- $isOption := true -}}
  {{- range concat (default list $candidate.command) (default list $candidate.args) -}}
    {{- $isOption = and $isOption (ne . "--") -}}
    {{- if $isOption }}{{ $options = append $options . }}{{ end -}}
  {{- end -}}
  {{- $overrides := include "quorate.overrides" (list $candidate.env $options) | fromJson -}}

  {{- with $qualified := get $recorded "quorate.dev/election" -}}
    {{- $prefix := (dig "data" "quorate.yaml" "" $map | fromYaml).keyPrefix | toString -}}
    {{- /* The file may have been edited. */ -}}
    {{- if not (hasPrefix (print $prefix "/") $qualified) }}{{ $prefix = dir $qualified }}{{ end -}}
    {{- $_ := set $effective "recordedKeyPrefix" $prefix -}}
    {{- $name := trimPrefix (print $prefix "/") $qualified -}}
    {{- /* An agent ignores the names of elections. */ -}}
    {{- if eq $name " (any name)" }}{{ $overrides = omit $overrides "--election" "--election-file" }}{{ end -}}
    {{- $voters := get $recorded "quorate.dev/voters" | splitList " > " -}}
    {{- $lists := dict "voters" (last $voters) "formerVoters" (initial $voters | join "") -}}
    {{- range $overrides -}}
      {{- if eq .key "elections" -}}
        {{- $name = print (trimSuffix " (several)" $name) " (several)" -}}
      {{- else if not (hasKey . "value") -}}
      {{- else if eq .key "election" -}}
        {{- $name = .value -}}
      {{- else if eq .key "keyPrefix" -}}
        {{- $prefix = .value -}}
      {{- else if hasKey $lists .key -}}
        {{- $_ := set $lists .key (toYaml .value | include "quorate.encodeVoterList") -}}
      {{- else if eq .key "trustServers" -}}
        {{- $_ := set $effective "quorate.dev/trust-servers" .value -}}
      {{- else -}}
        {{- $_ := set $effective "quorate.dev/ttl-ms" (include "quorate.presetTtl" .value | default .value | include "quorate.milliseconds") -}}
      {{- end -}}
    {{- end -}}
    {{- $_ := set $effective "quorate.dev/election" (print $prefix "/" $name) -}}
    {{- $_ := set $effective "quorate.dev/voters" (list $lists.formerVoters $lists.voters | compact | join " > ") -}}
    {{- $_ := set $effective "keyPrefix" $prefix -}}
    {{- $_ := set $effective "overrides" $overrides -}}
    {{- if include "quorate.mayHaveOverrides" $map }}{{ $_ := set $effective "recorded" $recorded }}{{ end -}}
  {{- end -}}
  {{- toJson $effective -}}
{{- end -}}

{{/* The first override of the installed candidates whose effect the chart cannot know; empty if there is none. The names of several
elections are never compared. Takes `quorate.effectiveAnnotations`. Returns JSON. */}}
{{- define "quorate.unknownOverride" -}}
  {{- $unknown := list -}}
  {{- range .overrides }}{{ if not (or (hasKey . "value") (eq .key "elections")) }}{{ $unknown = append $unknown . }}{{ end }}{{ end -}}
  {{- with $unknown }}{{ first . | toJson }}{{ end -}}
{{- end -}}
