{{/* Written from templates of charts/quorate by scripts/share-templates.sh: change those, not this. */}}

{{/* The candidates' configuration file, and the Secrets that it refers to. */}}

{{/* The configuration file of the candidates. */}}
{{- define "quorate-sidecar.configuration" -}}
{{- $secrets := "/etc/quorate-secrets" -}}
{{- $common := include "quorate-sidecar.commonAuth" . | fromYaml -}}
{{- $isAgent := include "quorate-sidecar.isAgent" . -}}
{{- if $isAgent -}}
metrics: {setName: {{ include "quorate-sidecar.election" . | quote }}}
{{- else if .Values.elections -}}
electionFile: /etc/quorate/elections
metrics: {setName: {{ include "quorate-sidecar.election" . | quote }}}
{{- else -}}
election: {{ include "quorate-sidecar.election" . | quote }}
{{- end }}
keyPrefix: {{ .Values.keyPrefix | quote }}
{{- with .Values.cluster }}
cluster: {{ . | quote }}
{{- end }}
{{- with .Values.priority }}
priority: {{ . }}
{{- end }}
{{- if and .Values.failback (ne (toString .Values.failback) "never") }}
failback: {{ .Values.failback }}
{{- end }}
voters:
{{- $voters := include "quorate-sidecar.voters" . | fromYamlArray }}
{{- range $index, $voter := $voters }}
{{- include "quorate-sidecar.voterEntry" (list $voter $index $secrets) }}
{{- end }}
{{- with $former := include "quorate-sidecar.formerVoters" . | fromYamlArray }}
formerVoters:
{{- range $index, $voter := include "quorate-sidecar.allVoters" $ | fromYamlArray }}
{{- range $former }}
{{- if eq .name $voter.name }}
{{- /* A voter of both lists has its settings in `voters`. */}}
{{- include "quorate-sidecar.voterEntry" (list (lt $index (len $voters) | ternary (pick . "name" "url" "localUrl") .) $index $secrets) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- if .Values.allowSingleVoter }}
allowSingleVoter: true
{{- end }}
{{- with include "quorate-sidecar.trustServers" . }}
trustServers: {{ . }}
{{- end }}
{{- if $common.existingSecret }}
auth: {{- include "quorate-sidecar.authConfig" (list $common (printf "%s/auth" $secrets)) | trim | nindent 2 }}
{{- end }}
{{- if or .Values.tls.existingSecret .Values.tls.serverName }}
tls: {{- include "quorate-sidecar.tlsConfig" (list .Values.tls (printf "%s/tls" $secrets)) | trim | nindent 2 }}
{{- end }}
timing:
{{- range $key, $value := .Values.timing }}
{{- if eq $key "drainTimeout" }}{{ $value = default "30s" $value }}{{ end }}
{{- if and $value (not (and (eq $key "preset") $.Values.timing.ttl)) }}
  {{ $key }}: {{ $value }}
{{- end }}
{{- end }}
{{- with .Values.readiness }}
readiness: {{ . }}
{{- end }}
{{- with .Values.watchdog }}
watchdog: {{ . }}
{{- end }}
{{- with include "quorate-sidecar.statusFile" . }}
statusFile: {{ . }}
{{- end }}
onEpochReset: {{ .Values.onEpochReset }}
{{- with include "quorate-sidecar.gatesConfig" . }}
{{ . }}
{{- end }}
http: {listen: "[::]:{{ .Values.service.port }}"
{{- /* Any user may open the socket: nobody outside the pod can reach it. */}}
{{- if $isAgent }}, socket: {{ include "quorate-sidecar.socket" . }}, socketMode: "0666"{{ end }}}
log: {{- .Values.log | toYaml | nindent 2 }}
{{- end -}}

{{/* An entry of a list of voters. Takes the voter, its number, and the directory of all Secrets. */}}
{{- define "quorate-sidecar.voterEntry" -}}
{{- $voter := index . 0 -}}
{{- $index := index . 1 -}}
{{- $secrets := index . 2 }}
  - name: {{ $voter.name | quote }}
    url: {{ $voter.localUrl | default $voter.url | quote }}
{{- if or $voter.auth $voter.sentinelAuth }}
    auth:
{{- end }}
{{- with $voter.auth }}
      {{- include "quorate-sidecar.authConfig" (list . (printf "%s/auth-%d" $secrets $index)) | trim | nindent 6 }}
{{- end }}
{{- with $voter.sentinelAuth }}
{{- with .username }}
      sentinelUsername: {{ . | quote }}
{{- end }}
      sentinelPasswordFile: {{ $secrets }}/sentinel-{{ $index }}/{{ default "password" .passwordKey }}
{{- end }}
{{- with $voter.tls }}
    tls: {{- include "quorate-sidecar.tlsConfig" (list . (printf "%s/tls-%d" $secrets $index)) | trim | nindent 6 }}
{{- end }}
{{- end -}}

{{/* `auth` of the configuration. Takes values of auth and the directory where the Secret is mounted. */}}
{{- define "quorate-sidecar.authConfig" -}}
{{- $auth := index . 0 -}}
{{- $directory := index . 1 -}}
{{- with $auth.username }}
username: {{ . | quote }}
{{- end }}
passwordFile: {{ $directory }}/{{ default "password" $auth.passwordKey }}
{{- with $auth.previousPasswordKey }}
previousPasswordFile: {{ $directory }}/{{ . }}
{{- end }}
{{- end -}}

{{/* `tls` of the configuration. Takes values of tls and the directory where the Secret is mounted. */}}
{{- define "quorate-sidecar.tlsConfig" -}}
{{- $tls := index . 0 -}}
{{- $directory := index . 1 -}}
{{- if $tls.existingSecret }}
caFile: {{ $directory }}/{{ default "ca.crt" $tls.caKey }}
{{- with $tls.certKey }}
certFile: {{ $directory }}/{{ . }}
{{- end }}
{{- with $tls.keyKey }}
keyFile: {{ $directory }}/{{ . }}
{{- end }}
{{- end }}
{{- with $tls.serverName }}
serverName: {{ . | quote }}
{{- end }}
{{- end -}}

{{/* Not empty if the container runs `quorate agent`, which only the library chart offers. */}}
{{- define "quorate-sidecar.isAgent" -}}
  {{- if eq (toString .Values.mode) "agent" }}true{{ end -}}
{{- end -}}

{{/* The value of `trustServers`; empty for the default. */}}
{{- define "quorate-sidecar.trustServers" -}}
  {{- with .Values.trustServers }}{{ if ne . "none" }}{{ . }}{{ end }}{{ end -}}
{{- end -}}

{{/* The ConfigMap's entry with the names of several elections. Candidates read this file again when it changes. */}}
{{- define "quorate-sidecar.electionFileData" -}}
  {{- with .Values.elections -}}
    elections: {{ kindIs "string" . | ternary (list .) . | join "\n" | quote }}
  {{- end -}}
{{- end -}}

{{/* Every Secret that candidates mount, by the directory below /etc/quorate-secrets. Returns YAML. */}}
{{- define "quorate-sidecar.mountedSecrets" -}}
  {{- $common := include "quorate-sidecar.commonAuth" . | fromYaml -}}
  {{- $secrets := dict -}}
  {{- with $common.existingSecret }}{{ $_ := set $secrets "auth" . }}{{ end -}}
  {{- with .Values.tls.existingSecret }}{{ $_ := set $secrets "tls" . }}{{ end -}}
  {{- range $index, $voter := include "quorate-sidecar.allVoters" . | fromYamlArray -}}
    {{- with ($voter.auth | default dict).existingSecret }}{{ $_ := set $secrets (printf "auth-%d" $index) . }}{{ end -}}
    {{- with ($voter.sentinelAuth | default dict).existingSecret }}{{ $_ := set $secrets (printf "sentinel-%d" $index) . }}{{ end -}}
    {{- with ($voter.tls | default dict).existingSecret }}{{ $_ := set $secrets (printf "tls-%d" $index) . }}{{ end -}}
  {{- end -}}
  {{- $secrets | toYaml -}}
{{- end -}}

{{/* The variable of each flag of the configuration. Written by `make pages`: change the flag, not this. */}}
{{- define "quorate-sidecar.flagVariables" -}}
--election: QUORATE_ELECTION
--election-file: QUORATE_ELECTION_FILE
--priority: QUORATE_PRIORITY
--voter: QUORATE_VOTERS
--former-voter: QUORATE_FORMER_VOTERS
--allow-single-voter: QUORATE_ALLOW_SINGLE_VOTER
--trust-servers: QUORATE_TRUST_SERVERS
--key-prefix: QUORATE_KEY_PREFIX
--identity: QUORATE_IDENTITY
--cluster: QUORATE_CLUSTER
--advertise: QUORATE_ADVERTISE
--username: QUORATE_AUTH_USERNAME
--password-file: QUORATE_AUTH_PASSWORD_FILE
--password-env: QUORATE_AUTH_PASSWORD_ENV
--sentinel-username: QUORATE_AUTH_SENTINEL_USERNAME
--sentinel-password-file: QUORATE_AUTH_SENTINEL_PASSWORD_FILE
--sentinel-password-env: QUORATE_AUTH_SENTINEL_PASSWORD_ENV
--ca-file: QUORATE_TLS_CA_FILE
--cert-file: QUORATE_TLS_CERT_FILE
--key-file: QUORATE_TLS_KEY_FILE
--preset: QUORATE_TIMING_PRESET
--ttl: QUORATE_TIMING_TTL
--readiness: QUORATE_READINESS
--watchdog: QUORATE_WATCHDOG
--status-file: QUORATE_STATUS_FILE
--listen: QUORATE_HTTP_LISTEN
--socket: QUORATE_SOCKET
--socket-mode: QUORATE_SOCKET_MODE
--log-format: QUORATE_LOG_FORMAT
--log-level: QUORATE_LOG_LEVEL
--config: QUORATE_CONFIG
{{- end -}}

{{/* The namespaces that the release serves. */}}

{{/* The release's own namespace and the listed ones, unique and sorted. Returns a JSON list. */}}
{{- define "quorate-sidecar.servedNamespaces" -}}
  {{- append (include "quorate-sidecar.nameList" .Values.namespaces | fromJsonArray) .Release.Namespace | uniq | sortAlpha | toJson -}}
{{- end -}}

{{/* The served namespaces other than the release's own. Returns a JSON list. */}}
{{- define "quorate-sidecar.otherNamespaces" -}}
  {{- without (include "quorate-sidecar.servedNamespaces" . | fromJsonArray) .Release.Namespace | toJson -}}
{{- end -}}

{{/* The entries of a list of names, which may also be one text with commas or blanks. `--set 'KEY={}'` gives one empty entry, and the
values of an earlier version have no list. Returns a JSON list. */}}
{{- define "quorate-sidecar.nameList" -}}
  {{- regexSplit `[\s,]+` (default list . | join ",") -1 | compact | uniq | toJson -}}
{{- end -}}

{{/* An *override* is a flag or a variable that replaces a value which upgrades are checked for. The charts refuse overrides in their
free-form lists. Charts before 0.10.0 accepted some, so the annotations of their releases may be wrong. */}}

{{/* The flags that are overrides, with the value to set instead. Their variables are overrides, too. */}}
{{- define "quorate-sidecar.overrideFlags" -}}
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
{{- define "quorate-sidecar.givenOverrides" -}}
  {{- $variables := dict -}}
  {{- range index . 0 }}{{ $_ := set $variables (toString .name) . }}{{ end -}}
  {{- $flagValues := include "quorate-sidecar.flagValues" (index . 1) | fromJson -}}
  {{- $names := include "quorate-sidecar.flagVariables" . | fromYaml -}}
  {{- $overrides := dict -}}
  {{- range $flag, $key := include "quorate-sidecar.overrideFlags" . | fromYaml -}}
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
        {{- with include "quorate-sidecar.parseVoters" $text | fromJsonArray }}{{ $_ := set $override "value" . }}{{ end -}}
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
{{- define "quorate-sidecar.overrides" -}}
  {{- $overrides := include "quorate-sidecar.givenOverrides" . | fromJson -}}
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
{{- define "quorate-sidecar.parseVoters" -}}
  {{- $voters := list -}}
  {{- $isValid := true -}}
  {{- /* Commas also separate the hosts in a URL. */ -}}
  {{- range regexReplaceAll `[,\s]+([\w.-]+=[a-z+]+://)` (trim . | trimSuffix ",") "\n${1}" | splitList "\n" -}}
    {{- /* A lone voter without a name is called a. */ -}}
    {{- $parts := splitn "=" 2 (regexMatch `^[\w.-]+=` . | ternary . (print "a=" .)) -}}
    {{- $isValid = and $isValid (include "quorate-sidecar.isValidUrl" $parts._1) -}}
    {{- $voters = append $voters (dict "name" $parts._0 "url" $parts._1) -}}
  {{- end -}}
  {{- empty $isValid | ternary list $voters | toJson -}}
{{- end -}}

{{/* How to give an override's setting as values, including those values that would undo or contradict it. Takes the root and the
override. */}}
{{- define "quorate-sidecar.overrideAdvice" -}}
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
    {{- include "quorate-sidecar.ownVotersAdvice" (list $root $key $path) -}}
  {{- end -}}
{{- end -}}

{{/* Refuses overrides in the values. It names all at once, because the advice for a weaker one would undo that for a stronger one. */}}
{{- define "quorate-sidecar.validateNoOverrides" -}}
  {{- $work := default dict .Values.work -}}
  {{- $path := .Chart.IsRoot | ternary "" (print .Chart.Name ".") -}}
  {{- $found := list -}}
  {{- range $list := list (list "work.options" list $work.options) (list "extraArgs" list .Values.extraArgs) (list "work.env" $work.env list) (list "extraEnv" .Values.extraEnv list) -}}
    {{- range include "quorate-sidecar.givenOverrides" (rest $list) | fromJson -}}
      {{- $found = append $found (printf "%s%s has %s" $path (first $list) .source) -}}
    {{- end -}}
  {{- end -}}
  {{- if $found -}}
    {{- $env := concat (default list .Values.extraEnv) (default list $work.env) -}}
    {{- $overrides := include "quorate-sidecar.overrides" (list $env (eq (toString .Values.mode) "exec" | ternary $work.options .Values.extraArgs)) | fromJson -}}
    {{- /* An agent ignores the names of elections. */ -}}
    {{- if include "quorate-sidecar.isAgent" . }}{{ $overrides = omit $overrides "--election" "--election-file" }}{{ end -}}
    {{- $isOne := eq (len $found) 1 -}}
    {{- $steps := $isOne | ternary "remove it" "remove them all" | list -}}
    {{- range $overrides }}{{ $steps = append $steps (include "quorate-sidecar.overrideAdvice" (list $ .)) }}{{ end -}}
    {{- $note := empty .Values.renderedOnly | ternary "" ".\nWith renderedOnly, the chart cannot check this step for a release that runs, and any other value can start a second leader: follow docs/kubernetes/platforms.md#move-a-setting-into-its-value" -}}
    {{- fail (printf "quorate: %s, which %s the chart's check for changes that can cause two leaders: %s%s" (join " and " $found) ($isOne | ternary "bypasses" "bypass") (join ", and " $steps) $note) -}}
  {{- end -}}
{{- end -}}

{{/* The installed release, as `quorate.effectiveAnnotations` returns it. Only the first upgrade from a chart that accepted overrides
reads the candidates. */}}
{{- define "quorate-sidecar.installedAnnotations" -}}
  {{- $map := lookup "v1" "ConfigMap" .Release.Namespace (include "quorate-sidecar.fullname" .) -}}
  {{- $candidate := dict -}}
  {{- if include "quorate-sidecar.mayHaveOverrides" $map }}{{ $candidate = include "quorate-sidecar.lookupCandidate" . | fromJson }}{{ end -}}
  {{- include "quorate-sidecar.effectiveAnnotations" (list $map $candidate) -}}
{{- end -}}

{{/* Not empty if a chart that accepts overrides has written this ConfigMap. The annotation has to match the label, because Helm 3
leaves it in place when such a chart follows a failed upgrade. */}}
{{- define "quorate-sidecar.mayHaveOverrides" -}}
  {{- if and . (ne (dig "metadata" "annotations" "quorate.dev/checked-by" "" .) (dig "metadata" "labels" "helm.sh/chart" "none" .)) }}true{{ end -}}
{{- end -}}

{{/* The annotations of the installed ConfigMap, corrected by the overrides of the installed candidates. Takes the ConfigMap and a
candidate's container, either of which may be empty. Returns JSON, with these further keys:
- `keyPrefix`, and `recordedKeyPrefix` without overrides, because the annotation of the election does not show where the prefix ends;
- `overrides`, as `quorate.overrides` returns them;
- `recorded`, the annotations as they are, if `quorate.mayHaveOverrides` holds. */}}
{{- define "quorate-sidecar.effectiveAnnotations" -}}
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
  {{- $overrides := include "quorate-sidecar.overrides" (list $candidate.env $options) | fromJson -}}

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
        {{- $_ := set $lists .key (toYaml .value | include "quorate-sidecar.encodeVoterList") -}}
      {{- else if eq .key "trustServers" -}}
        {{- $_ := set $effective "quorate.dev/trust-servers" .value -}}
      {{- else -}}
        {{- $_ := set $effective "quorate.dev/ttl-ms" (include "quorate-sidecar.presetTtl" .value | default .value | include "quorate-sidecar.milliseconds") -}}
      {{- end -}}
    {{- end -}}
    {{- $_ := set $effective "quorate.dev/election" (print $prefix "/" $name) -}}
    {{- $_ := set $effective "quorate.dev/voters" (list $lists.formerVoters $lists.voters | compact | join " > ") -}}
    {{- $_ := set $effective "keyPrefix" $prefix -}}
    {{- $_ := set $effective "overrides" $overrides -}}
    {{- if include "quorate-sidecar.mayHaveOverrides" $map }}{{ $_ := set $effective "recorded" $recorded }}{{ end -}}
  {{- end -}}
  {{- toJson $effective -}}
{{- end -}}

{{/* The first override of the installed candidates whose effect the chart cannot know; empty if there is none. The names of several
elections are never compared. Takes `quorate.effectiveAnnotations`. Returns JSON. */}}
{{- define "quorate-sidecar.unknownOverride" -}}
  {{- $unknown := list -}}
  {{- range .overrides }}{{ if not (or (hasKey . "value") (eq .key "elections")) }}{{ $unknown = append $unknown . }}{{ end }}{{ end -}}
  {{- with $unknown }}{{ first . | toJson }}{{ end -}}
{{- end -}}

{{/* The image, user, rollout strategy, probes and variables of a candidate. */}}

{{/* The default of `image.repository` and of `quorate inject`. In a release, scripts/dist.sh writes the published image here. */}}
{{- define "quorate-sidecar.defaultRepository" }}quorate{{ end -}}

{{/* An image by digest or tag, at `global.imageRegistry` unless it names a registry. Other charts may have another use for that value:
anything but text is left to them. Takes the root, the values of the image and the default tag. */}}
{{- define "quorate-sidecar.image" -}}
  {{- $root := index . 0 -}}
  {{- $image := index . 1 -}}
  {{- $defaultTag := index . 2 -}}
  {{- $registry := $image.registry -}}
  {{- $globalRegistry := ($root.Values.global).imageRegistry -}}
  {{- $repository := $image.repository -}}
  {{- /* A mirror has the image as REGISTRY/quorate, whether the chart comes from a checkout or from a release. */ -}}
  {{- if and (eq $repository (include "quorate-sidecar.defaultRepository" .)) (or $registry (and (kindIs "string" $globalRegistry) $globalRegistry)) -}}
    {{- $repository = "quorate" -}}
  {{- end -}}
  {{- if and (not $registry) (kindIs "string" $globalRegistry) (not (regexMatch `^([^/]*[.:][^/]*|localhost)/` $repository)) -}}
    {{- $registry = $globalRegistry -}}
  {{- end -}}
  {{- with $registry }}{{ trimSuffix "/" . }}/{{ end }}{{ $repository }}
  {{- with $image.digest }}@{{ . }}{{ else }}:{{ $image.tag | default $defaultTag }}{{ end -}}
{{- end -}}

{{/* Not empty where OpenShift assigns users and groups, and refuses those that a Pod asks for. */}}
{{- define "quorate-sidecar.isOpenShift" -}}
  {{- $setting := toString .Values.openshift -}}
  {{- if or (eq $setting "true") (and (ne $setting "false") (.Capabilities.APIVersions.Has "security.openshift.io/v1")) -}}true{{- end -}}
{{- end -}}

{{/* The user and group of Quorate's containers. They write no files of their image, so one number serves every image. */}}
{{- define "quorate-sidecar.runAsUserAndGroup" -}}
{{- if not (include "quorate-sidecar.isOpenShift" .) }}
runAsUser: 65532
runAsGroup: 65532
{{- end }}
{{- end -}}

{{/* Converts a chart's alias, which may have capitals and underscores, to a part of an object's name. */}}
{{- define "quorate-sidecar.kebabCase" -}}
  {{- regexReplaceAll "([a-z0-9])([A-Z])" . "${1}-${2}" | replace "_" "-" | lower -}}
{{- end -}}

{{/* Converts the `value` of each object in a list to a string, as Kubernetes requires for variables. YAML reads `5` and `true` as
other types. */}}
{{- define "quorate-sidecar.stringifyValues" -}}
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
{{- define "quorate-sidecar.rollout" -}}
{{- $isOnlyLeaderReady := eq (toString .Values.readiness) "leader" -}}
{{- $strategy := .Values.strategy | default .Values.updateStrategy | default dict -}}
{{- $rolling := mergeOverwrite (dict "maxSurge" 1) (default dict $strategy.rollingUpdate) -}}
{{- $unavailable := include "quorate-sidecar.defaultMaxUnavailable" (list . $rolling.maxSurge) | fromYaml -}}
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
{{- define "quorate-sidecar.defaultMaxUnavailable" -}}
  {{- $root := index . 0 -}}
  {{- $maxSurge := index . 1 -}}
  {{- $replicas := include "quorate-sidecar.replicas" $root | int -}}
  {{- $scaling := default dict $root.Values.autoscaling -}}
  {{- $maxReplicas := empty $scaling.enabled | ternary $replicas (int $scaling.maxReplicas) -}}
  {{- if eq (toString $root.Values.readiness) "leader" -}}
    maxUnavailable: {{ and (le $maxReplicas 100) (include "quorate-sidecar.hasTrials" $root) | empty | ternary "100%" "99%" }}
  {{- else if and (eq $replicas 1) (eq (toString $root.Values.mode) "exec") (not (has (toString $maxSurge) (list "0" "0%"))) -}}
    maxUnavailable: 0
  {{- else -}}
    maxUnavailable: 1
  {{- end -}}
{{- end -}}

{{/* The probes of a candidate's container, with the timings that `quorate inject` gives them. /livez never fails because a voter is
down: restarting a candidate would not help. Takes the root, the port, the timings of the startup probe, if there is to be one, and
whether the Pod becomes unready without a quorum. */}}
{{- define "quorate-sidecar.candidateProbes" -}}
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
{{- define "quorate-sidecar.flagValues" -}}
  {{- $options := default list . -}}
  {{- $names := include "quorate-sidecar.flagVariables" . | fromYaml -}}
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
{{- define "quorate-sidecar.envWithFlagVariables" -}}
  {{- $env := index . 0 -}}
  {{- $values := dict -}}
  {{- range $name, $value := include "quorate-sidecar.flagValues" (index . 1) | fromJson -}}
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
  {{- with $all }}{{ include "quorate-sidecar.stringifyValues" . }}{{ end -}}
{{- end -}}

{{/* Refuses a `helm rollback` to a revision with another election, key prefix or list of voters.

Each revision has a pre-rollback hook: a ConfigMap that is named after these settings. An upgrade to other settings leaves an
immutable ConfigMap of that name, so the API server refuses the hook, and Helm stops before it has changed anything. No Pod takes
part, so the check works during any outage and never delays a rollback. There is only one hook, because Helm would leave a first one
behind when a second is refused.

The name ends with the revision's *key*, `or-the-election-has-changed.ELECTION-VOTERS`, which has two hashes. Charts before 0.10.0
have only VOTERS as their key. After a downgrade they accept any key that ends with theirs. */}}

{{/* Not empty if Helm itself installs the release. `helm template` knows no kinds of resources. */}}
{{- define "quorate-sidecar.hasRollbackGuard" -}}
  {{- if and (.Capabilities.APIVersions.Has "v1/ConfigMap") (not .Values.renderedOnly) }}true{{ end -}}
{{- end -}}

{{/* Hashes a `quorate.votersAnnotation`. During a change of voters the result has two hashes, as `FORMER-VOTERS`. */}}
{{- define "quorate-sidecar.hashOfVoters" -}}
  {{- $hashes := list -}}
  {{- range splitList " > " . }}{{ $hashes = append $hashes (sha256sum . | trunc 10) }}{{ end -}}
  {{- join "-" $hashes -}}
{{- end -}}

{{/* The start of a key. Takes the key prefix and the `quorate.qualifiedElection`. */}}
{{- define "quorate-sidecar.rollbackKeyStart" -}}
  or-the-election-has-changed.{{ join "\n" . | sha256sum | trunc 10 -}}
{{- end -}}

{{/* The key of this revision. */}}
{{- define "quorate-sidecar.rollbackKey" -}}
  {{- include "quorate-sidecar.rollbackKeyStart" (list .Values.keyPrefix (include "quorate-sidecar.qualifiedElection" .)) }}-{{ include "quorate-sidecar.votersAnnotation" . | include "quorate-sidecar.hashOfVoters" -}}
{{- end -}}

{{/* The key for the effective settings of the installed release. Takes `quorate.effectiveAnnotations`. */}}
{{- define "quorate-sidecar.installedRollbackKey" -}}
  {{- $election := include "quorate-sidecar.unknownOverride" . | empty | ternary (get . "quorate.dev/election") "unknown" -}}
  {{- include "quorate-sidecar.rollbackKeyStart" (list .keyPrefix $election) }}-{{ get . "quorate.dev/voters" | include "quorate-sidecar.hashOfVoters" -}}
{{- end -}}

{{/* Each key that the release has had, separated by blanks. Takes the root and `quorate.effectiveAnnotations`. */}}
{{- define "quorate-sidecar.rollbackKeys" -}}
  {{- $root := index . 0 -}}
  {{- $installed := index . 1 -}}
  {{- $keys := get $installed "quorate.dev/voter-history" | splitList " " -}}
  {{- /* The installed settings always count, because a rollback drops the keys of later revisions from the annotation. */ -}}
  {{- $keys = append $keys (include "quorate-sidecar.olderRevisions" . | splitList " " | first) -}}
  {{- if $installed.keyPrefix }}{{ $keys = append $keys (include "quorate-sidecar.installedRollbackKey" $installed) }}{{ end -}}
  {{- append $keys (include "quorate-sidecar.rollbackKey" $root) | compact | uniq | join " " -}}
{{- end -}}

{{/* The key of the last revision that a chart before 0.10.0 has made, a blank, and the key for its effective settings; empty if there
is no such revision. Takes the root and `quorate.effectiveAnnotations`. */}}
{{- define "quorate-sidecar.olderRevisions" -}}
  {{- $root := index . 0 -}}
  {{- $installed := index . 1 -}}
  {{- with $installed.recorded -}}
    {{- $voters := get . "quorate.dev/voters" -}}
    {{- $isAsRecorded := and (eq $installed.keyPrefix $installed.recordedKeyPrefix) (eq $voters (get $installed "quorate.dev/voters")) -}}
    {{- /* A rollback would give injected Pods the recorded settings, and the release's own candidates the effective ones. */ -}}
    {{- $hasOneKey := or $isAsRecorded (not (include "quorate-sidecar.servesInjectedPods" $root)) -}}
    {{- include "quorate-sidecar.hashOfVoters" $voters }} {{ $hasOneKey | ternary (include "quorate-sidecar.installedRollbackKey" $installed) "none" -}}
  {{- else -}}
    {{- get $installed "quorate.dev/older-revisions" -}}
  {{- end -}}
{{- end -}}

{{/* Not empty if candidates of a revision may run next to the present ones. Takes its key, the present key and
`quorate.olderRevisions`. */}}
{{- define "quorate-sidecar.isRollbackSafe" -}}
  {{- $key := index . 0 -}}
  {{- $present := index . 1 -}}
  {{- $older := index . 2 | splitList " " -}}
  {{- if eq $key (first $older) -}}
    {{- $key = last $older -}}
  {{- else if not (contains "." $key) -}}
    {{- /* Such a revision has recorded no election, so it counts as having that of the last such revision. */ -}}
    {{- $key = print (regexFind `^.*\.\w+` (last $older)) "-" $key -}}
  {{- end -}}
  {{- /* After a change of voters, candidates with both of its lists follow the new one. */ -}}
  {{- if has $present (list $key (regexReplaceAll `(\.\w+)-\w+(-\w+)$` $key "${1}${2}")) }}true{{ end -}}
{{- end -}}

{{/* The name of a revision's pre-rollback hook. Helm's error shows only this name, so it states cause and remedy. Takes the root and
the revision's key. */}}
{{- define "quorate-sidecar.rollbackHookName" -}}
  {{- $root := index . 0 -}}
  {{- $key := index . 1 -}}
  {{- include "quorate-sidecar.fullname" $root }}.voters-have-changed-since-this-revision.roll-back-to-the-last-upgrade.{{ $key -}}
{{- end -}}

{{/* The hook of this revision, and the immutable ConfigMaps that block the hooks of revisions with other settings. */}}
{{- define "quorate-sidecar.rollbackGuard" -}}
{{- if include "quorate-sidecar.hasRollbackGuard" . }}
{{- $presentKey := include "quorate-sidecar.rollbackKey" . }}
{{- $installed := include "quorate-sidecar.installedAnnotations" . | fromJson }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "quorate-sidecar.rollbackHookName" (list . $presentKey) }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "quorate-sidecar.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: pre-rollback
    # Not before-hook-creation, which would delete what refuses it.
    helm.sh/hook-delete-policy: hook-succeeded
data:
  rollback: allowed
{{- range $key := include "quorate-sidecar.rollbackKeys" (list . $installed) | splitList " " }}
{{- $name := include "quorate-sidecar.rollbackHookName" (list $ $key) }}
{{- if not (include "quorate-sidecar.isRollbackSafe" (list $key $presentKey (include "quorate-sidecar.olderRevisions" (list $ $installed)))) }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  namespace: {{ $.Release.Namespace | quote }}
  labels: {{- include "quorate-sidecar.labels" $ | nindent 4 }}
  annotations:
    # As a part of the release it would make Helm 3 fail the next rollback after a refused one.
    helm.sh/hook: pre-upgrade
    helm.sh/hook-delete-policy: before-hook-creation
immutable: true
data:
  rollback: refused, because candidates with the election or the voters of that revision could elect a second leader
{{ include "quorate-sidecar.deletionHook" (list $ "v1" (dict "kind" "ConfigMap" "metadata" (dict "name" $name)) "post-delete") }}
{{- else }}
{{- /* These settings are in use again. */}}
{{- with lookup "v1" "ConfigMap" $.Release.Namespace $name }}
{{ include "quorate-sidecar.deletionHook" (list $ "v1" . "post-install,post-upgrade") }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- end -}}

{{/* Durations that Kubernetes has to know, derived as the candidates derive them (docs/reference/configuration.md). */}}

{{/* A Go-like duration in whole milliseconds. */}}
{{- define "quorate-sidecar.milliseconds" -}}
  {{- include "quorate-sidecar.exactMilliseconds" . | float64 | ceil | int64 -}}
{{- end -}}

{{/* A Go-like duration in milliseconds, with any fraction. */}}
{{- define "quorate-sidecar.exactMilliseconds" -}}
  {{- $sum := 0.0 -}}
  {{- range regexFindAll "[0-9.]+(ms|s|m|h)" . -1 -}}
    {{- $unit := regexFind "(ms|s|m|h)$" . -}}
    {{- $unitMilliseconds := get (dict "ms" 1.0 "s" 1000.0 "m" 60000.0 "h" 3600000.0) $unit -}}
    {{- $sum = addf $sum (mulf (trimSuffix $unit . | float64) $unitMilliseconds) -}}
  {{- end -}}
  {{- $sum -}}
{{- end -}}

{{/* The TTL of a preset; empty for any other word. */}}
{{- define "quorate-sidecar.presetTtl" -}}
  {{- get (dict "fast" "5s" "lan" "10s" "regions" "30s") . -}}
{{- end -}}

{{/* The TTL in milliseconds. Bundled voters wait for two TTLs before they stop, so a TTL out of range would hold up its own
correction. */}}
{{- define "quorate-sidecar.ttlMilliseconds" -}}
  {{- $preset := include "quorate-sidecar.presetTtl" .Values.timing.preset -}}
  {{- $ttl := include "quorate-sidecar.exactMilliseconds" (default $preset .Values.timing.ttl) | float64 -}}
  {{- if or (lt $ttl 1000.0) (gt $ttl 600000.0) (ne $ttl (floor $ttl)) -}}
    {{- fail (printf "quorate: timing.ttl=%s must be from 1s to 10m, in whole milliseconds" .Values.timing.ttl) -}}
  {{- end -}}
  {{- int64 $ttl -}}
{{- end -}}

{{/* Seconds from SIGTERM to the end of a candidate, at the longest: drain, stop, release, and two to spare. */}}
{{- define "quorate-sidecar.shutdownSeconds" -}}
  {{- $ttl := include "quorate-sidecar.ttlMilliseconds" . | float64 -}}
  {{- $stop := default (mulf $ttl 0.3 | int64) (and .Values.timing.stopGrace (include "quorate-sidecar.milliseconds" .Values.timing.stopGrace)) -}}
  {{- $drain := include "quorate-sidecar.milliseconds" (default "30s" .Values.timing.drainTimeout) -}}
  {{- addf 2 (divf (addf $stop $drain) 1000) | ceil | int64 -}}
{{- end -}}

{{/* Refuses upgrades that could make two leaders. */}}

{{/* The annotations of the release's ConfigMap that `quorate.validateUpgrade` reads. */}}
{{- define "quorate-sidecar.upgradeAnnotations" -}}
# What the next upgrade is compared with.
quorate.dev/election: {{ include "quorate-sidecar.qualifiedElection" . | quote }}
quorate.dev/voters: {{ include "quorate-sidecar.votersAnnotation" . | quote }}
quorate.dev/ttl-ms: {{ include "quorate-sidecar.ttlMilliseconds" . | quote }}
{{- with include "quorate-sidecar.trustServers" . }}
quorate.dev/trust-servers: {{ . }}
{{- end }}
{{- /* Also when empty: after a failed upgrade, Helm 3 would not remove the annotation. */}}
quorate.dev/voters-changed: {{ default "" .Values.votersChanged | quote }}
quorate.dev/checked-by: {{ get (include "quorate-sidecar.labels" . | fromYaml) "helm.sh/chart" | quote }}
{{- if include "quorate-sidecar.hasRollbackGuard" . }}
{{- $installed := include "quorate-sidecar.installedAnnotations" . | fromJson }}
quorate.dev/voter-history: {{ include "quorate-sidecar.rollbackKeys" (list . $installed) | quote }}
quorate.dev/older-revisions: {{ include "quorate-sidecar.olderRevisions" (list . $installed) | quote }}
{{- end }}
{{- end -}}

{{/* Refuses an upgrade that could make two leaders. Under `helm template` the installed release is unknown, and is not
compared. */}}
{{- define "quorate-sidecar.validateUpgrade" -}}
  {{- include "quorate-sidecar.validateNoOverrides" . -}}
  {{- include "quorate-sidecar.validateAgainstInstalled" (list . (include "quorate-sidecar.installedAnnotations" . | fromJson)) -}}
{{- end -}}

{{/* Compares the values with the installed release. Takes the root and `quorate.effectiveAnnotations`. */}}
{{- define "quorate-sidecar.validateAgainstInstalled" -}}
  {{- $root := index . 0 -}}
  {{- $installed := index . 1 -}}
  {{- $set := include "quorate-sidecar.votersAnnotation" $root -}}
  {{- $name := include "quorate-sidecar.qualifiedElection" $root -}}
  {{/* A confirmation counts only for the upgrade that sets it, because `--reuse-values` carries it into all later ones. */}}
  {{- $wasSet := get $installed "quorate.dev/voters-changed" -}}
  {{- $isConfirmed := and (eq $root.Values.votersChanged "iStoppedEverything") (not $wasSet) -}}
  {{- $note := "" -}}
  {{- if $wasSet -}}
    {{- $note = ".\nvotersChanged is still set from an earlier upgrade, and counts only once. First clear it, in an upgrade with votersChanged=\"\" and without this change. Then set it again" -}}
  {{- end -}}
  {{- if not $root.Chart.IsRoot -}}
    {{- $note = printf "%s.\nIn the parent chart, that value is called %s.votersChanged" $note $root.Chart.Name -}}
  {{- end -}}
  {{/* Helm refuses it as well, but only after this guard, which would speak of voters. */}}
  {{- $owner := get $installed "meta.helm.sh/release-name" | default $root.Release.Name -}}
  {{- $isEqual := and (eq $set (get $installed "quorate.dev/voters")) (eq $name (get $installed "quorate.dev/election")) -}}
  {{- if not (or (eq $owner $root.Release.Name) $isEqual $isConfirmed) -}}
    {{- fail (printf "quorate: the objects %s belong to the release %s: set fullnameOverride, so that %s has its own" (include "quorate-sidecar.fullname" $root) $owner $root.Release.Name) -}}
  {{- end -}}
  {{- with and (not $isConfirmed) (include "quorate-sidecar.unknownOverride" $installed) -}}
    {{- $override := fromJson . -}}
    {{- fail (printf "quorate: the installed candidates have %s, whose value the chart cannot compare. To keep it, %s, and upgrade with votersChanged=iStoppedEverything. Candidates may keep running only if nothing changes for them. Otherwise stop them all first (replicas=0), injected ones too%s" $override.source (include "quorate-sidecar.overrideAdvice" (list $root $override)) $note) -}}
  {{- end -}}
  {{- range $installed.overrides -}}
    {{- $note = printf "%s.\nThe installed candidates have %s. To keep its effect, %s" $note .source (include "quorate-sidecar.overrideAdvice" (list $root .)) -}}
  {{- end -}}
  {{- with get $installed "quorate.dev/voters" -}}
    {{- if and (ne . $set) (not $isConfirmed) -}}
      {{- include "quorate-sidecar.validateOtherVoters" (list $root . $note) -}}
    {{- end -}}
  {{- end -}}
  {{- if get $installed "quorate.dev/voters" -}}
    {{- $before := get $installed "quorate.dev/trust-servers" | default "none" -}}
    {{- $trust := include "quorate-sidecar.trustServers" $root | default "none" -}}
    {{- if and (ne $before $trust) (not $isConfirmed) -}}
      {{- fail (printf "quorate: trustServers is %s and would become %s, and candidates that differ from what the voters store cannot be elected: stop all candidates (replicas=0), injected ones too, run quorate reset, then upgrade with votersChanged=iStoppedEverything%s" $before $trust $note) -}}
    {{- end -}}
  {{- end -}}
  {{- with get $installed "quorate.dev/election" -}}
    {{- if and (ne . $name) (not $isConfirmed) -}}
      {{- $advice := include "quorate-sidecar.keepElectionAdvice" (list $root .) -}}
      {{- fail (printf "quorate: the election is %s and would become %s, and candidates of both names would lead side by side. To keep it, %s. To change it, stop all candidates (replicas=0), injected ones too, then upgrade with votersChanged=iStoppedEverything%s" . $name $advice $note) -}}
    {{- end -}}
  {{- end -}}
  {{- with get $installed "keyPrefix" -}}
    {{- if and (ne . $root.Values.keyPrefix) (not $isConfirmed) -}}
      {{- fail (printf "quorate: keyPrefix is %s and would become %s, and candidates of both prefixes would lead side by side. To change it, stop all candidates (replicas=0), injected ones too, then upgrade with votersChanged=iStoppedEverything%s" . $root.Values.keyPrefix $note) -}}
    {{- end -}}
  {{- end -}}
  {{- if and (include "quorate-sidecar.isTtlStepTooLarge" (list $root $installed)) (not $isConfirmed) -}}
    {{- fail (printf "quorate: the TTL is %s ms and would become %s ms, and candidates that differ by more than a factor of two cannot be elected: change it by at most that factor at a time, or stop all candidates (replicas=0), injected ones too, then upgrade with votersChanged=iStoppedEverything%s" (get $installed "quorate.dev/ttl-ms") (include "quorate-sidecar.ttlMilliseconds" $root) $note) -}}
  {{- end -}}
{{- end -}}

{{/* Not empty if the TTL would change by more than a factor of two. Takes the root and the installed annotations. */}}
{{- define "quorate-sidecar.isTtlStepTooLarge" -}}
  {{- $ttl := include "quorate-sidecar.ttlMilliseconds" (index . 0) | int64 -}}
  {{- $before := get (index . 1) "quorate.dev/ttl-ms" | int64 -}}
  {{- /* No candidate has ever run with a TTL that they refuse. */ -}}
  {{- $hasRun := and (ge $before 1000) (le $before 600000) -}}
  {{- if and $hasRun (or (gt $ttl (mul 2 $before)) (gt $before (mul 2 $ttl))) }}true{{ end -}}
{{- end -}}

{{/* The election with its key prefix, which may change only while no candidate runs. The names in `elections` are not part of it,
because candidates release those that are removed. */}}
{{- define "quorate-sidecar.qualifiedElection" -}}
  {{- if include "quorate-sidecar.isAgent" . -}}
    {{- printf "%s/ (any name)" .Values.keyPrefix -}}
  {{- else -}}
    {{- printf "%s/%s%s" .Values.keyPrefix (include "quorate-sidecar.election" .) (empty .Values.elections | ternary "" " (several)") -}}
  {{- end -}}
{{- end -}}

{{/* How to keep the installed election. Takes the root and the installed `quorate.qualifiedElection`. */}}
{{- define "quorate-sidecar.keepElectionAdvice" -}}
  {{- $root := index . 0 -}}
  {{- $installed := index . 1 -}}
  {{- $path := $root.Chart.IsRoot | ternary "" (print $root.Chart.Name ".") -}}
  {{- /* With a second slash, the key prefix may end at either. `--set` would read a number as another type, and split at a comma. */ -}}
  {{- $isPlain := regexMatch `^[A-Za-z][\w.:-]*/[A-Za-z][\w.:-]*$` $installed -}}
  {{- if and $isPlain (not (include "quorate-sidecar.isAgent" $root)) (not $root.Values.elections) -}}
    {{- $settings := list -}}
    {{- if ne (base $installed) (include "quorate-sidecar.election" $root) }}{{ $settings = append $settings (print $path "election=" (base $installed)) }}{{ end -}}
    {{- if ne (dir $installed) $root.Values.keyPrefix }}{{ $settings = append $settings (print $path "keyPrefix=" (dir $installed)) }}{{ end -}}
    add --set {{ join "," $settings }}
  {{- else -}}
    give the installed values of {{ $path }}election, {{ $path }}elections and {{ $path }}keyPrefix again, which `helm get values` shows
  {{- end -}}
{{- end -}}

{{/* Refuses other voters, except in the steps that are safe while candidates run: from OLD to `OLD > NEW`, and when `quorate
change-voters` has finished, to NEW. Takes the root, the installed `quorate.votersAnnotation`, which differs from that of the
values, and a note for the refusal that asks for `votersChanged`. */}}
{{- define "quorate-sidecar.validateOtherVoters" -}}
  {{- $root := index . 0 -}}
  {{- $installed := index . 1 | splitList " > " -}}
  {{- $note := index . 2 -}}
  {{- $set := include "quorate-sidecar.encodedVoters" $root -}}
  {{- $former := include "quorate-sidecar.encodedFormerVoters" $root -}}
  {{- $stage := include "quorate-sidecar.voterChangeStage" $root -}}
  {{- $advice := include "quorate-sidecar.formerVotersAdvice" (list $root (last $installed)) -}}
  {{- if gt (len $installed) 1 -}}
    {{- if and (not $former) (eq $set (last $installed)) -}}
      {{- include "quorate-sidecar.validateVoterChangeFinished" $root -}}
    {{- else if ne ($former | default $set) (first $installed) -}}
      {{- fail (printf "quorate: the voters are being changed from %s to %s. Finish that change, and upgrade once without former voters, before you begin another" (first $installed) (last $installed)) -}}
    {{- else if ne $stage "prepared" -}}
      {{- fail (printf "quorate: the voters are being changed from %s to %s, and a change that has begun cannot be undone or altered: upgrade with both of these lists to finish it. If `quorate status` shows the stage prepared and no `quorate change-voters` runs, it has not begun: then add voterChange.stage=prepared" (first $installed) (last $installed)) -}}
    {{- end -}}
  {{- else if $former -}}
    {{- if ne $former (last $installed) -}}
      {{- fail (printf "quorate: the former voters would be %s, and the installed voters are %s. Candidates of both lists could elect a leader: %s" $former (last $installed) $advice) -}}
    {{- else if $stage -}}
      {{- fail (printf "quorate: voterChange.stage=%s is left from an earlier change of voters: clear it" $stage) -}}
    {{- end -}}
  {{- else -}}
    {{- fail (printf "quorate: the voters are %s and would become %s. Candidates with the old and the new set could both elect a leader. To change them while candidates run, %s. Or stop all candidates (replicas=0), injected ones too, run quorate reset, then upgrade with votersChanged=iStoppedEverything. If one voter only moves to an empty server, candidates may keep running: stop its old server for good, then upgrade with that value. They may also keep running if a URL gains or loses one Sentinel or node%s" (last $installed) $set $advice $note) -}}
  {{- end -}}
{{- end -}}

{{/* The stage of a change, as the user has seen it in `quorate status`; usually empty. */}}
{{- define "quorate-sidecar.voterChangeStage" -}}
  {{- (.Values.voterChange).stage | default "" -}}
{{- end -}}

{{/* With `renderedOnly`, an immutable ConfigMap with the settings that may change only while no candidate runs. Without a cluster, no
template can compare them with the installed release. The API server does, because it refuses to change an immutable object.

During a change of voters the ConfigMap keeps the former list, which therefore must be the installed one. The new list is accepted only
under another name, which `voterChange.stage=finished` gives. */}}
{{- define "quorate-sidecar.immutableConfigMap" -}}
{{- if and .Values.renderedOnly (ne .Values.votersChanged "iStoppedEverything") -}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "quorate-sidecar.fullname" . }}-fixed{{ if eq (include "quorate-sidecar.voterChangeStage" .) "finished" }}-finished{{ end }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "quorate-sidecar.labels" . | nindent 4 }}
  annotations:
    # Argo CD applies it before the rest, and stops there if it is refused.
    argocd.argoproj.io/sync-wave: "-1"
immutable: true
data:
  election: {{ include "quorate-sidecar.qualifiedElection" . | quote }}
  voters: {{ include "quorate-sidecar.encodedFormerVoters" . | default (include "quorate-sidecar.encodedVoters" .) | quote }}
  {{- with include "quorate-sidecar.trustServers" . }}
  trustServers: {{ . }}
  {{- end }}
{{- end -}}
{{- end -}}

{{/* A hook that deletes an object which Helm does not manage. Helm deletes an object with the hook's name before it creates the hook,
and then deletes the hook. Takes the root, the API version, the object, and the hook's events. */}}
{{- define "quorate-sidecar.deletionHook" -}}
{{- $root := index . 0 -}}
{{- $apiVersion := index . 1 -}}
{{- $object := index . 2 -}}
{{- $events := index . 3 -}}
---
apiVersion: {{ $apiVersion }}
kind: {{ $object.kind }}
metadata:
  name: {{ $object.metadata.name }}
  namespace: {{ $root.Release.Namespace | quote }}
  labels: {{- include "quorate-sidecar.labels" $root | nindent 4 }}
  annotations:
    helm.sh/hook: {{ trim $events }}
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
{{- end -}}

{{/* Reads the URL of a voter. Each of these helpers takes the URL. */}}

{{/* `sentinel`, `cluster`, or empty for a single server. */}}
{{- define "quorate-sidecar.urlTopology" -}}
  {{- regexFind `^[a-z]+\+[a-z]+` . | splitList "+" | last -}}
{{- end -}}

{{/* Each host of a URL with its port, separated by blanks. Empty for a socket. */}}
{{- define "quorate-sidecar.urlHosts" -}}
  {{- if not (hasPrefix "unix://" .) -}}
    {{- $port := eq (include "quorate-sidecar.urlTopology" .) "sentinel" | ternary 26379 6379 -}}
    {{- $hosts := list -}}
    {{- range regexReplaceAll "^[a-z+]+://" . "" | splitList "?" | first | splitList "/" | first | lower | splitList "," -}}
      {{- $host := regexReplaceAll `^(localhost|\[::1\])(:|$)` . "127.0.0.1${2}" -}}
      {{- $host = regexReplaceAll `\.(:|$)` $host "${1}" -}}
      {{- $host = regexReplaceAll `:0+([0-9]+)$` $host ":${1}" -}}
      {{- $hosts = append $hosts (regexMatch ":[0-9]+$" $host | ternary $host (printf "%s:%d" (trimSuffix ":" $host) $port)) -}}
    {{- end -}}
    {{- join " " $hosts -}}
  {{- end -}}
{{- end -}}

{{/* The ids of a URL's server, separated by blanks. Two voters are the same server if they share an id. Sentinels may watch several
primaries, so their ids include the primary's name. */}}
{{- define "quorate-sidecar.urlServerIds" -}}
  {{- if hasPrefix "unix://" . -}}
    {{- trimPrefix "unix://" . | splitList "?" | first -}}
  {{- else if eq (include "quorate-sidecar.urlTopology" .) "sentinel" -}}
    {{- $name := printf "/%s" (index (splitList "?" . | first | splitList "/") 3) -}}
    {{- include "quorate-sidecar.urlHosts" . | replace " " (print $name " ") }}{{ $name -}}
  {{- else -}}
    {{- include "quorate-sidecar.urlHosts" . -}}
  {{- end -}}
{{- end -}}

{{/* Not empty if candidates take this URL, and it has no login and no options but db and sentinel_tls (crates/library/redis/src/settings/url.rs). */}}
{{- define "quorate-sidecar.isValidUrl" -}}
  {{- $host := `([A-Za-z0-9._-]+|\[[0-9A-Fa-f:.]+\])(:[0-9]*)?` -}}
  {{- $hosts := printf `%s(,%s){0,14}` $host $host -}}
  {{- $tls := `sentinel_tls=(true|false)` -}}
  {{- $forms := list
      (printf `://%s(/[0-9]*|/?\?db=[0-9]+)?` $host)
      (printf `\+cluster://%s(/0?)?` $hosts)
      (printf `\+sentinel://%s/([A-Za-z0-9._:-]|%%[0-9A-Fa-f]{2})+((/[0-9]*)?(\?%s)?|/?\?db=[0-9]+(&%s)?|/?\?%s&db=[0-9]+)` $hosts $tls $tls $tls) -}}
  {{- if regexMatch `^unix:///[^?#\s]+(\?db=[0-9]+)?$` . -}}
    true
  {{- else if regexMatch (printf `^(redis|valkey)s?(%s)$` (join "|" $forms)) . -}}
    {{- $all := include "quorate-sidecar.urlHosts" . | splitList " " -}}
    {{- $isValid := eq (len $all) (len (uniq $all)) -}}
    {{- range $all -}}
      {{- $port := splitList ":" . | last | int64 -}}
      {{- $isValid = and $isValid (ge $port 1) (le $port 65535) -}}
    {{- end -}}
    {{- if $isValid }}true{{ end -}}
  {{- end -}}
{{- end -}}

{{/* The checks of values that both charts need. */}}

{{/* Refuses the names that candidates refuse: an upgrade would take the correction for another election. Takes the root and the path
to its values. */}}
{{- define "quorate-sidecar.validateElectionNames" -}}
  {{- $root := index . 0 -}}
  {{- $valuesPath := index . 1 -}}
  {{- $set := default list $root.Values.elections -}}
  {{- range $index, $name := prepend (kindIs "string" $set | ternary (list $set) $set) (include "quorate-sidecar.election" $root) -}}
    {{- $key := print $valuesPath (eq $index 0 | ternary "election" "elections") -}}
    {{- if gt (len $name) 200 -}}
      {{- fail (printf "quorate: the election would be called %s, which is longer than 200 bytes: set %s" $name $key) -}}
    {{- else if regexMatch `^ | $` $name -}}
      {{- fail (printf "quorate: %s is %q and must not begin or end with a space: remove the space" $key $name) -}}
    {{- else if regexMatch `[\p{C}\p{Zl}\p{Zp}\x{A0}\x{1680}\x{2000}-\x{200A}\x{202F}\x{205F}\x{3000}]` $name -}}
      {{- fail (printf "quorate: %s is %+q and must be one line of printable text, with ordinary spaces: remove what is shown as \\u or \\n" $key $name) -}}
    {{- else if regexMatch `[\x{34F}\x{115F}\x{1160}\x{17B4}\x{17B5}\x{180B}-\x{180F}\x{3164}\x{FE00}-\x{FE0F}\x{FFA0}\x{E0000}-\x{E0FFF}]` $name -}}
      {{- fail (printf "quorate: %s is %+q and has an invisible character: remove it, because two names that look the same would be two elections" $key $name) -}}
    {{- end -}}
  {{- end -}}
{{- end -}}

{{/* Refuses the timings that candidates refuse (docs/reference/configuration.md): a rollout may replace all Pods by ones that cannot start. */}}
{{- define "quorate-sidecar.validateTiming" -}}
  {{- $ttl := include "quorate-sidecar.ttlMilliseconds" . | float64 -}}
  {{/* In milliseconds: the shortest, the longest, and what candidates take without it. */}}
  {{- $limits := dict
      "renewInterval" (list 10.0 (divf $ttl 2) (divf $ttl 5))
      "observeInterval" (list 10.0 (divf $ttl 4) (divf $ttl 20))
      "voterTimeout" (list 10.0 (divf $ttl 4) (divf $ttl 20))
      "stopGrace" (list 0.0 (divf $ttl 2) (mulf $ttl 0.3))
      "fenceMargin" (list 10.0 (divf $ttl 4) (divf $ttl 20))
      "drainTimeout" (list 0.0 3600000.0 0.0) -}}
  {{- $effective := dict -}}
  {{- range $key, $limit := $limits -}}
    {{- $given := get $.Values.timing $key -}}
    {{- $value := empty $given | ternary (last $limit) (include "quorate-sidecar.exactMilliseconds" (toString $given) | float64) -}}
    {{- if or (lt $value (first $limit)) (gt $value (index $limit 1)) -}}
      {{- fail (printf "quorate: timing.%s=%s must be from %vms to %vs with a TTL of %vs: change it, or leave it empty" $key $given (first $limit) (divf (index $limit 1) 1000) (divf $ttl 1000)) -}}
    {{- end -}}
    {{- $_ := set $effective $key $value -}}
  {{- end -}}
  {{- $needed := addf (mulf 2 $effective.renewInterval) $effective.voterTimeout $effective.stopGrace $effective.fenceMargin (mulf $ttl 0.01) 2 -}}
  {{- if ge $needed $ttl -}}
    {{- fail (printf "quorate: timing leaves no room for one missed renewal: 2 × renewInterval + voterTimeout + stopGrace + fenceMargin + the clocks' margin make %vms, which must be less than the TTL of %vms. Raise timing.ttl, or lower the others" $needed $ttl) -}}
  {{- end -}}
  {{- $wait := include "quorate-sidecar.exactMilliseconds" (toString .Values.failback) | float64 -}}
  {{- if and (hasPrefix "after " (toString .Values.failback)) (or (lt $wait 1000.0) (gt $wait 604800000.0)) -}}
    {{- fail (printf "quorate: failback=%s must wait for 1s to 168h: write `after 10m`, for example" .Values.failback) -}}
  {{- end -}}
{{- end -}}

{{/* Refuses the lists of voters that candidates refuse: an upgrade would take the correction for other voters. */}}
{{- define "quorate-sidecar.validateVoters" -}}
  {{- $voters := include "quorate-sidecar.voters" . | fromYamlArray -}}
  {{- $count := len $voters -}}
  {{- if and (eq $count 1) (not .Values.allowSingleVoter) -}}
    {{- fail "quorate: voters has one server, so nobody leads while it is down: name 3, 5, 7 or 9, or set allowSingleVoter=true to accept that" -}}
  {{- else if eq (mod $count 2) 0 -}}
    {{- fail (printf "quorate: voters has %d servers, an even number, which tolerates no more failures than %d: name 3, 5, 7 or 9" $count (sub $count 1)) -}}
  {{- end -}}
  {{- include "quorate-sidecar.validateVoterList" $voters -}}
  {{- with include "quorate-sidecar.formerVoters" . | fromYamlArray -}}
    {{- include "quorate-sidecar.validateVoterList" . -}}
    {{- include "quorate-sidecar.validateFormerVoters" (list $ $voters .) -}}
    {{- include "quorate-sidecar.validateVoterList" (include "quorate-sidecar.allVoters" $ | fromYamlArray) -}}
  {{- end -}}
{{- end -}}

{{/* Refuses former voters from which no change is possible. Takes the root, the voters and the former voters. */}}
{{- define "quorate-sidecar.validateFormerVoters" -}}
  {{- $root := index . 0 -}}
  {{- $voters := index . 1 -}}
  {{- $former := index . 2 -}}
  {{- if eq (mod (len $former) 2) 0 -}}
    {{- fail (printf "quorate: formerVoters has %d servers: name the whole list that candidates have had, dead servers too" (len $former)) -}}
  {{- end -}}
  {{- $kept := 0 -}}
  {{- range $voter := $voters -}}
    {{- range $former -}}
      {{- if and (eq .name $voter.name) (ne .url $voter.url) -}}
        {{- fail (printf "quorate: %s is a voter and a former voter, with two URLs. A name in both lists is one server: give the new server a new name" .name) -}}
      {{- end -}}
      {{- if eq .name $voter.name }}{{ $kept = add1 $kept }}{{ end -}}
    {{- end -}}
  {{- end -}}
  {{- if and (eq (int $kept) (len $former)) (eq (int $kept) (len $voters)) -}}
    {{- fail "quorate: the former voters are the same as the voters, so there is nothing to change: set the new voters, or remove the former ones" -}}
  {{- else if eq (include "quorate-sidecar.voterChangeStage" $root) "finished" -}}
    {{- fail "quorate: voterChange.stage=finished is for the upgrade that removes the former voters, and this one has them: clear it" -}}
  {{- end -}}
{{- end -}}

{{/* Refuses invalid URLs, duplicate names and duplicate servers in a list of voters. */}}
{{- define "quorate-sidecar.validateVoterList" -}}
  {{- $names := dict -}}
  {{- $addresses := dict -}}
  {{- range $voter := . -}}
    {{- if regexMatch "(?i)^([a-z+]+://)?[^/@]*@|(user(name)?|pass(w(or)?d)?|pwd|auth|secret|token)=" .url -}}
      {{- fail (printf "quorate: the URL of voter %s has a user or a password in it, and values are not a place for secrets: put the password into a Secret and name it in auth.existingSecret, or for Sentinels in sentinelAuth.existingSecret of the voter" .name) -}}
    {{- end -}}
    {{/* A password with a slash in it may have come this far: the URL is not shown. */}}
    {{- if not (include "quorate-sidecar.isValidUrl" .url) -}}
      {{- fail (printf "quorate: the chart does not accept the URL of voter %s: write redis://HOST:PORT, with a port from 1 to 65535, the same with rediss://, valkey:// or valkeys://, unix:///PATH, redis+sentinel://HOST:PORT,HOST:PORT,HOST:PORT/NAME or redis+cluster://HOST:PORT,HOST:PORT,HOST:PORT. Name no host twice, and at most 15. Leave out all options but db and sentinel_tls: certificates go into tls, and timeouts into timing" .name) -}}
    {{- end -}}
    {{- if and .sentinelAuth (ne (include "quorate-sidecar.urlTopology" .url) "sentinel") -}}
      {{- fail (printf "quorate: voter %s has sentinelAuth and no Sentinels: begin its URL with redis+sentinel://, or remove sentinelAuth" .name) -}}
    {{- end -}}
    {{- if hasKey $names .name -}}
      {{- fail (printf "quorate: two voters have the name %s: give each its own permanent name" .name) -}}
    {{- end -}}
    {{- range $address := include "quorate-sidecar.urlServerIds" .url | splitList " " -}}
      {{- with get $addresses $address -}}
        {{- fail (printf "quorate: the voters %s and %s are the same server, %s, which would vote twice: name independent servers" . $voter.name $address) -}}
      {{- end -}}
      {{- $_ := set $addresses $address $voter.name -}}
    {{- end -}}
    {{- $_ := set $names .name true -}}
  {{- end -}}
{{- end -}}

{{/* Refuses two charts of one release that would make objects of the same name, or run two programs in one default election. The
dependencies of a parent chart share only `.Release`. So each chart records its objects and its election there, and compares them with
what the others have recorded. */}}
{{- define "quorate-sidecar.validateSiblingCharts" -}}
  {{/* One chart may be rendered twice, for instance for a checksum of its objects. */}}
  {{- if not (hasKey . "quorate.dev/noted") -}}
    {{- $_ := set . "quorate.dev/noted" true -}}
    {{- $own := dict "chart" .Chart.Name "objects" (include "quorate-sidecar.fullname" .) "content" (list .Chart.Name .Values | toJson) -}}
    {{/* Services and budgets select Pods by `nameOverride`, which the library chart has none of. */}}
    {{- $remedy := printf "%s.%s" .Chart.Name (ternary "nameOverride" "fullnameOverride" (hasKey .Values "nameOverride")) -}}
    {{- $key := printf "quorate.dev %s" $own.objects -}}
    {{- $isInstall := .Release.IsInstall -}}
    {{- with get .Release $key -}}
      {{/* Alias and values decide what is made. What was installed with two equal objects stays as it is; Helm 3 installs none. */}}
      {{- if or $isInstall (ne .content $own.content) -}}
        {{- fail (printf "quorate: the dependencies %s and %s of this release would both make the objects %s: set %s for one of them" .chart $own.chart .objects $remedy) -}}
      {{- end -}}
    {{- end -}}
    {{- $_ := set .Release $key $own -}}
    {{- $election := (include "quorate-sidecar.configuration" . | fromYaml).election -}}
    {{- if and $election (not .Values.election) (ne (include "quorate-sidecar.replicas" .) "0") -}}
      {{- $key := printf "quorate.dev election %s" $election -}}
      {{- $_ := set $own "store" (printf "%s %s" .Values.keyPrefix (include "quorate-sidecar.encodedVoters" .)) -}}
      {{- with get .Release $key -}}
        {{- $names := list (printf "%s.election" .chart) (printf "%s.election" $own.chart) -}}
        {{- if eq .objects $own.objects }}{{ $names = append $names $remedy }}{{ end -}}
        {{- $advice := printf "give each a name of its own in %s" (uniq $names | join " and ") -}}
        {{- if eq .store $own.store -}}
          {{- fail (printf "quorate: %s and %s both elect %s at the same voters, so only one of them would ever run: %s" .chart $own.chart $election $advice) -}}
        {{- end -}}
        {{- fail (printf "quorate: %s and %s both elect %s, so metrics and alerts would take two elections for one: %s. If both run already, keep their present name instead: set %s.election=%s" .chart $own.chart $election $advice $own.chart $election) -}}
      {{- end -}}
      {{- $_ := set .Release $key $own -}}
    {{- end -}}
  {{- end -}}
{{- end -}}

{{/* The present and the former voters: merged into one list, and encoded for comparisons. */}}

{{/* The voters, then those that are only former. A voter's place in this list numbers its Secrets. Returns YAML. */}}
{{- define "quorate-sidecar.allVoters" -}}
  {{- $all := include "quorate-sidecar.voters" . | fromYamlArray -}}
  {{- $names := dict -}}
  {{- range $all }}{{ $_ := set $names .name true }}{{ end -}}
  {{- range include "quorate-sidecar.formerVoters" . | fromYamlArray -}}
    {{- if not (hasKey $names .name) }}{{ $all = append $all . }}{{ end -}}
  {{- end -}}
  {{- toYaml $all -}}
{{- end -}}

{{/* Encodes a YAML list of voters as sorted `NAME=URL`, separated by blanks. */}}
{{- define "quorate-sidecar.encodeVoterList" -}}
  {{- $set := list -}}
  {{- range fromYamlArray . -}}
    {{- $set = append $set (printf "%s=%s" .name .url) -}}
  {{- end -}}
  {{- $set | sortAlpha | join " " -}}
{{- end -}}

{{/* The voters, encoded. Their names and URLs must not change while an election runs. */}}
{{- define "quorate-sidecar.encodedVoters" -}}
  {{- include "quorate-sidecar.voters" . | include "quorate-sidecar.encodeVoterList" -}}
{{- end -}}

{{/* The former voters, encoded; empty unless the voters are being changed. */}}
{{- define "quorate-sidecar.encodedFormerVoters" -}}
  {{- include "quorate-sidecar.formerVoters" . | include "quorate-sidecar.encodeVoterList" -}}
{{- end -}}

{{/* The annotation that the next upgrade is compared with: `VOTERS`, or `FORMER > VOTERS`. Both lists share it, because Helm 3 never
removes an annotation that only a failed upgrade has set. */}}
{{- define "quorate-sidecar.votersAnnotation" -}}
  {{- with include "quorate-sidecar.encodedFormerVoters" . }}{{ . }} > {{ end }}{{ include "quorate-sidecar.encodedVoters" . -}}
{{- end -}}

{{/* Renders one alert. Its template `quorate.rules.NAME` gets the fields of its group (_groups.tpl), and these:

  pods, named            the group's selectors, in braces
  joined, namedJoined    the same without a list of namespaces, for an operand that is matched by `namespace` with one that has the
                         list, as after `and` or `unless`. Each copy of the list counts towards the 256 KiB of `kubectl apply`
  podsWith, …With        each of these, open for further matchers: `up{{ .podsWith }}pod="a"}`
  scope, by              the labels that tell apart namespaces, and elections
  perCandidate           the grouping that merges the series of two jobs that scrape one candidate. The plain file merges nothing:
                         it selects by job, and hosts that each scrape `localhost` have the same `pod` and `instance`.
                         A collector in a sidecar scrapes `localhost`, too, and names its pod by `k8s_pod_name`
  namespaceLabels        the labels that may name a namespace. Groups that select by `namespace` alone know only that one
  namespaceName          a Prometheus template that names it in a description
  podLabels, podName     the labels that may name a pod, and a Prometheus template that names it in a description
  cluster                `cluster, ` for the start of another list of labels; empty in the plain rule file
  alertScope             `scope`, for a join with ALERTS
  threshold, window      from the values, or the defaults; the window also as `seconds` and `windowInWords`
  failover               a wait that outlasts an ordinary failover; also as `failoverSeconds`
  own, userLabels        the alert's values, and the labels that the values give it
  election, ofElection   Prometheus templates that name the election in a description
*/}}

{{/* All alerts in order, with the defaults of their adjustable numbers. `about` is `candidates` unless it is given. */}}
{{- define "quorate-sidecar.alertDefaults" -}}
- {name: NoLeader}
- {name: ProgramAbsent, about: agents}
- {name: WorkNotReady, threshold: 120}
- {name: WorkNotStopping, threshold: 600}
- {name: RevisionFailed}
- {name: SplitBrain}
- {name: Overrun, threshold: 1, window: 15m}
- {name: LeaseChurn, threshold: 4, window: 15m}
- {name: QuorumLost}
- {name: QuorumMarginLow, about: voters}
- {name: VotersShareNode, about: voters}
- {name: RenewHeadroomLow, threshold: 0.05, window: 10m}
- {name: RenewSlow, threshold: 0.025, window: 5m}
- {name: VoterAmnesia, about: voters, threshold: 1, window: 15m}
- {name: ClockTrip, threshold: 1, window: 15m}
- {name: VoterClockStep, about: voters, threshold: 1, window: 5m}
- {name: NoStandby}
- {name: NoStandbyCluster}
- {name: CandidateInert}
- {name: NameReserved}
- {name: GateFailing}
- {name: EpochReset, threshold: 1, window: 30m}
- {name: VoterChangeUnfinished}
- {name: MetricsAbsent}
- {name: TargetsVanished, about: targets, window: 24h}
- {name: JobNotWatched, about: jobs}
- {name: VotersNearCapacity, about: capacity, threshold: 1}
- {name: PodWithoutCandidate, about: injector}
- {name: InjectorDown, about: injector}
{{- end -}}

{{/* The labels under which common scrape configurations store the namespace. */}}
{{- define "quorate-sidecar.namespaceLabels" -}}
namespace, kubernetes_namespace, k8s_namespace_name
{{- end -}}

{{/* Refuses values of alerts that would be ignored, or would never let an alert clear. */}}
{{- define "quorate-sidecar.validateAlerts" -}}
{{- $alerts := dict -}}
{{- range include "quorate-sidecar.alertDefaults" . | fromYamlArray }}{{ $_ := set $alerts .name . }}{{ end -}}
{{- range $name, $own := .Values.prometheusRule.alerts -}}
  {{- if not (hasKey $alerts $name) -}}
    {{- fail (printf "quorate: prometheusRule.alerts has %s, and there is no such alert: there are %s" $name (keys $alerts | sortAlpha | join ", ")) -}}
  {{- end -}}
  {{- range $key, $value := pick (default dict $own) "threshold" "window" -}}
    {{- $setting := printf "quorate: prometheusRule.alerts.%s.%s=%v" $name $key $value -}}
    {{- $milliseconds := include "quorate-sidecar.milliseconds" (toString $value) | int64 -}}
    {{- if not (hasKey (get $alerts $name) $key) -}}
      {{- fail (printf "%s: this alert has no %s; `for` sets how long it waits" $setting $key) -}}
    {{- else if and (eq $key "threshold") (le (float64 $value) 0.0) -}}
      {{- fail (printf "%s: the alert would never clear; take a number above 0" $setting) -}}
    {{- else if and (eq $key "window") (or (lt $milliseconds 10000) (gt $milliseconds 86400000)) -}}
      {{- fail (printf "%s: the window is out of range; take 10s to 24h" $setting) -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
{{- end -}}

{{/* The rules of one alert, as a YAML list. Takes `root`, `group`, the `alert` of the list above, and its `own` values. */}}
{{- define "quorate-sidecar.alert" -}}
{{- $values := .root.Values.prometheusRule -}}
{{- $userLabels := mergeOverwrite (dict) (default dict $values.alertLabels) (pick .own "severity") (default dict .own.labels) -}}
{{- $failover := include "quorate-sidecar.ttlMilliseconds" .root | mul 3 | max 60000 -}}
{{- $window := coalesce .own.window .alert.window "0s" -}}
{{- $number := regexFind "[0-9]+" $window -}}
{{- $unit := get (dict "s" "second" "m" "minute" "h" "hour") (trimPrefix $number $window) -}}
{{- $hasSpellings := and .group.candidates (not .group.isInjected) | empty | not -}}
{{- $namespaceLabels := ternary (include "quorate-sidecar.namespaceLabels" .) "namespace" $hasSpellings -}}
{{- $podLabels := ternary "pod, k8s_pod_name, pod_name, kubernetes_pod_name" "pod, k8s_pod_name" $hasSpellings -}}
{{- $namespaceName := ternary "or $labels.namespace $labels.kubernetes_namespace $labels.k8s_namespace_name" "$labels.namespace" $hasSpellings -}}
{{- $scope := print (ternary "job, " "cluster, " .group.isPlain) $namespaceLabels -}}
{{- $overridesCluster := and (not .group.isPlain) (hasKey $userLabels "cluster") -}}
{{- $context := merge (dict
      "scope" $scope "by" (print $scope ", election")
      "perCandidate" (ternary "without ()" (printf "by (%s, election, %s, instance, kind, voter, reason)" $scope $podLabels) .group.isPlain)
      "cluster" (ternary "" "cluster, " .group.isPlain) "alertScope" (ternary $namespaceLabels $scope $overridesCluster)
      "namespaceLabels" $namespaceLabels "namespaceName" (printf "{{ %s }}" $namespaceName) "podLabels" $podLabels
      "podName" (printf "{{ or $labels.%s }}" (replace ", " " $labels." $podLabels))
      "threshold" (default .alert.threshold .own.threshold)
      "window" $window "seconds" (div (include "quorate-sidecar.milliseconds" $window) 1000)
      "windowInWords" (printf "%s %s%s" $number $unit (eq $number "1" | ternary "" "s"))
      "failover" (eq $failover 60000 | ternary "1m" (printf "%dms" $failover)) "failoverSeconds" (div $failover 1000)
      "own" .own "userLabels" $userLabels
      "election" (printf "{{ %s }}/{{ $labels.election }}" $namespaceName)
      "ofElection" (printf "{{ with %s }} of {{ . }}{{ end }}{{ with $labels.election }}/{{ . }}{{ end }}" $namespaceName)
    ) .group (default dict .group.selectors) -}}
{{- $text := include (print "quorate-sidecar.rules." .alert.name) $context | trim -}}

{{- $rules := fromYamlArray $text -}}
{{- range $rule := $rules -}}
  {{- $labels := default dict $rule.labels -}}
  {{- if $rule.alert -}}
    {{- $labels = mergeOverwrite $labels $userLabels -}}
    {{- /* Prometheus fails a rule if two of its alerts end up with the same labels. */ -}}
    {{- if $overridesCluster }}{{ $_ := set $rule "expr" (printf "max without (cluster) (\n%s\n)" (indent 2 $rule.expr)) }}{{ end -}}
    {{- /* These alerts sum up all namespaces, and go to that of the release. */ -}}
    {{- if and $.group.isInjected (has $.alert.about (list "voters" "capacity")) }}{{ $_ := set $labels "namespace" $.root.Release.Namespace }}{{ end -}}
    {{- with $.own.for -}}
      {{- /* The schema would also refuse the value of a disabled alert, which does no harm. */ -}}
      {{- if not (regexMatch "^([0-9]+h)?([0-9]+m)?([0-9]+s)?([0-9]+ms)?$" .) -}}
        {{- fail (printf "quorate: Prometheus refuses `for: %s` of %s: use whole numbers and descending units, as in 1m30s" . $rule.alert) -}}
      {{- end -}}
      {{- $_ := set $rule "for" . -}}
    {{- end -}}
    {{- with $values.runbookUrl }}{{ $_ := set $rule.annotations "runbook_url" (printf "%s#%s" . (lower $rule.alert)) }}{{ end -}}
    {{- range $key, $value := mergeOverwrite (dict) (default dict $values.alertAnnotations) (default dict $.own.annotations) -}}
      {{- $_ := set $rule.annotations $key (toString $value) -}}
    {{- end -}}
  {{- end -}}
  {{- with mergeOverwrite $labels (default dict $.group.labels) }}{{ $_ := set $rule "labels" . }}{{ end -}}
{{- end -}}
{{- /* The plain file keeps the comments of each alert to which the values have added nothing. */ -}}
{{- if and .group.isPlain (deepEqual $rules (fromYamlArray $text)) }}{{ $text }}{{ else }}{{ toYaml $rules }}{{ end -}}
{{- end -}}

{{/* Alerts about candidates that are missing or impaired. _alert.tpl describes the context of these templates. */}}

{{- define "quorate-sidecar.rules.NoStandby" }}
{{- if not .replicas }}
# This series exists while there has been a standby for 5m.
- record: quorate:established_standby
  expr: |-
    count_over_time((count by ({{ .by }}) (group {{ .perCandidate }} (
      quorate_set_size{{ .pods }} > 0 or quorate_is_leader{{ .named }}
    )) > 1)[5m:1m]) >= 5
{{- end }}
# The first part counts the candidates that could lead, or gives 0 if only a leader elsewhere is seen. A standby has to
# stay for 2m. quorate_set_able is for a whole set, in which a candidate may be inert for only some elections. The
# second part accepts a standby in another cluster. One replica may be intended, so the last part demands that there was
# a standby for 5m.
- alert: QuorateNoStandby
  expr: |-
    min_over_time((
      count by ({{ .by }}) (group {{ .perCandidate }} (
        (quorate_set_size{{ .pods }}
          or quorate_is_leader{{ .named }} unless ignoring (election) quorate_set_able{{ .namedJoined }} == 0)
          unless quorate_set_able{{ .joined }} == 0
          unless ignoring (reason) quorate_inert{{ .joined }} == 1
      ))
      or max by ({{ .by }}) (
        quorate_set_leaderless{{ .pods }} == 0
          and quorate_set_size{{ .joined }} > 0 and quorate_paused{{ .joined }} == 0
      )
    )[2m:15s]) < 2
    unless on ({{ .by }}) (
      min_over_time(quorate_other_cluster_candidates{{ .joinedWith }}state="able"}[2m]) > 0
        and ignoring (state) min_over_time(quorate_set_able{{ .joined }}[2m]) > 0
    )
    {{- if not .replicas }}
    and on ({{ .by }}) last_over_time(quorate:established_standby{{ .joined }}[6h])
    {{- end }}
  for: 10m
  labels: {severity: warning}
  annotations:
    summary: There is no standby.
    description: >-
      At most one candidate of {{ .election }} is running and able to lead. If the leader
      ends, nobody may take over.
    runbook: docs/reference/alerts.md#quoratenostandby
{{- end }}

{{- define "quorate-sidecar.rules.NoStandbyCluster" }}
# Another cluster is expected once it was seen for 5m, because a rollout that renames a cluster looks like two clusters.
# From then on, ALERTS remembers the cluster. Candidates without a quorum know nothing of other clusters. Neither a
# restart here, nor a candidate there that stays for less than 2m, resets the alert.
- alert: QuorateNoStandbyCluster
  expr: |-
    (
        min_over_time(max by ({{ .by }}) (quorate_other_cluster_candidates{{ .joinedWith }}state="able"})[2m:15s])
      or
        max by ({{ .by }}) (last_over_time(quorate_other_cluster_candidates{{ .joinedWith }}state="able"}[6m]))
    ) == 0
    and on ({{ .by }})
    max_over_time(quorate_set_able{{ .pods }}[6m]) > 0
    and on ({{ .alertScope }}, election)
    (
        max_over_time(count_over_time((max by ({{ .by }}) (quorate_other_cluster_candidates{{ .joined }}) > 0)[5m:1m])[1h:1m]) >= 5
      or
        last_over_time(ALERTS{alertname="QuorateNoStandbyCluster"}[1h])
    )
  for: 10m
  labels: {severity: warning}
  annotations:
    summary: No other cluster can take over.
    description: >-
      No candidate of {{ .election }} in another cluster is able to lead. If this cluster
      fails, the work stops.
    runbook: docs/reference/alerts.md#quoratenostandbycluster
{{- end }}

{{- define "quorate-sidecar.rules.CandidateInert" }}
- alert: QuorateCandidateInert
  expr: |-
    max by ({{ .scope }}, {{ .podLabels }}, election, reason) (quorate_inert{{ .pods }}) == 1
  for: 5m
  labels: {severity: warning}
  annotations:
    summary: A candidate cannot be elected.
    description: >-
      {{ .podName }} of {{ .election }} stays inert ({{`{{ $labels.reason }}`}}). If the
      others end, nobody takes over.
    runbook: docs/reference/alerts.md#quoratecandidateinert
{{- end }}

{{- define "quorate-sidecar.rules.NameReserved" }}
- alert: QuorateNameReserved
  expr: |-
    max by ({{ .by }}) (quorate_set_reserved{{ .pods }}) > 0
  for: 5m
  labels: {severity: warning}
  annotations:
    summary: A leader still uses the former server of a voter's address.
    description: >-
      {{ .election }} is held on the former server of a voter's address. If the move is intended,
      stop that server.
    runbook: docs/reference/alerts.md#quoratenamereserved
{{- end }}

{{- define "quorate-sidecar.rules.GateFailing" }}
- alert: QuorateGateFailing
  expr: |-
    max by ({{ .scope }}, {{ .podLabels }}, election, gate) (quorate_gate_failing{{ .pods }}) == 1
  for: 5m
  labels: {severity: warning}
  annotations:
    summary: The cluster does not show who leads.
    description: >-
      {{ .podName }} of {{ .election }} cannot write the Kubernetes object of its publisher
      {{`{{ $labels.gate }}`}}. Leadership does not depend on it, but routing by that object does.
    runbook: docs/reference/alerts.md#quorategatefailing
{{- end }}

{{/* The alert about frequent changes of leader. _alert.tpl describes the context of these templates. */}}

{{/* The latest change in the window at each rank, with its cause. Takes `read`, a format that turns a selector into samples. Of two
reports about one change, the added second prefers the report that knows the cause. */}}
{{- define "quorate-sidecar.latestCauses" -}}
{{- $name := "quorate_churn_cause_timestamp_seconds" -}}
topk by ({{ .by }}, shard, rank) (1,
  1 + ({{ printf .read (print $name .joinedWith `cause!="unknown"}`) }} > time() - {{ .seconds }})
  or {{ printf .read (print $name .joined) }} > time() - {{ .seconds }}
)
{{- end }}

{{/* A Prometheus template that continues the description: with the known cause of more than half of the changes, or else with all causes.
Under vmalert, the recorded causes can add up to more than the alert's count, so `topk` keeps one of those that exceed half of it.
If `query` has no result, as in Grafana, the template adds nothing. `%q` makes a label's value a string of PromQL. */}}
{{- define "quorate-sidecar.causesInWords" -}}
{{- $labels := print .alertScope (ternary "" ", quorate_dev_release" .isPlain) | splitList ", " -}}
{{- $own := "{%[1]s,election=%[2]q,shard=%[3]q}" -}}
{{- $causes := print "quorate:lease_churn_by_cause" $own -}}
{{- /* The alert may have the name of a shard in its label `election`. */ -}}
{{- if and .hasNamed .hasSets }}{{ $causes = print $causes " or quorate:lease_churn_by_cause{%[1]s,shard=%[2]q}" }}{{ end -}}
{{- /* An alert that merges clusters has the count of the worst one. */ -}}
{{- if ne .alertScope .scope }}{{ $causes = printf "(%s) and on (cluster) topk(1, quorate:lease_churn%s)" $causes $own }}{{ end -}}
{{ printf `{{- $scope := printf "%s=%%q" $labels.%s }}` (join "=%q," $labels) (join " $labels." $labels) }}
{{ printf `{{- $all := printf "max by (cause) (%s)" $scope $labels.election $labels.shard }}` $causes }}
{{`{{- $main := printf "topk(1, %s > %v / 2 unless label_replace(vector(1), 'cause', 'unknown', '', ''))" $all $value | query }}
{{- range or $main (query $all) | sortByLabel "cause" }}{{ $cause := .Labels.cause }},
{{ if ge .Value $value }}each time{{ else if $main }}mostly{{ else if eq .Value 1.0 }}once{{ else }}{{ .Value }} times{{ end }}
{{ if eq $cause "voters" }}because voters did not answer or denied the lease
{{- else if eq $cause "stall" }}because its host or process stalled
{{- else if eq $cause "work" }}because the work failed, exited or was not ready
{{- else if eq $cause "killed" }}because its container or process was killed
{{- else if eq $cause "eviction" }}because its pod was evicted or deleted
{{- else if eq $cause "operator" }}because an operator asked for a handover
{{- else if eq $cause "restarts" }}because the service was restarted or resigned
{{- else }}for an unknown reason{{ end }}{{ end }}`}}
{{- end }}

{{- define "quorate-sidecar.rules.LeaseChurn" }}
{{- /* Candidates export at most 100 changes, so a higher threshold would never be reached. */}}
{{- $_ := set . "threshold" (minf .threshold 100) }}
# Each candidate exports the times of crashes, evictions and other churn (docs/reference/churn.md): the latest with rank 1, the
# one before with rank 2, and so on. This rule counts the times in the window, in the fullest list of any present or past
# candidate. A set of elections has one list per election (`shard`), and one without `shard` for its worst election.
- record: quorate:counted_changes
  expr: |-
    sum without (rank) (max by ({{ .by }}, shard, rank) (
      max_over_time(quorate_churn_timestamp_seconds{{ .pods }}[{{ .window }}])
    ) > bool time() - {{ .seconds }})
# The same changes by cause. Each rank counts once, however many candidates export it. A cause may be corrected later, so past
# scrapes fill in only the ranks that no present candidate has.
- record: quorate:lease_churn_by_cause
  expr: |-
    count by ({{ .by }}, shard, cause) (
      {{- include "quorate-sidecar.latestCauses" (merge (dict "read" "%s") .) | nindent 6 }}
      or on ({{ .by }}, shard, rank)
      {{- include "quorate-sidecar.latestCauses" (merge (dict "read" (printf "last_over_time(%%s[%s])" .window)) .) | nindent 6 }}
    )
    {{- if ne .pods .joined }} and on (namespace) quorate:counted_changes{{ .pods }}{{ end }}
# If the history is lost and the candidates restart, no list is complete. This term still rises with each counted change.
- record: quorate:churn_term
  expr: |-
    max by ({{ .by }}) (max_over_time(quorate_churn_term{{ .pods }}[{{ .window }}])) > 0
# The higher of the two counts.{{ if .hasNamed }} In the job `quorate`, the name of a shard becomes the label `election`.{{ end }}
- record: quorate:lease_churn
  expr: |-
    (
      changes(quorate:churn_term{{ .joined }}[{{ .window }}]) > quorate:counted_changes{{ .joined }}
      {{- if .hasNamed }}
      {{- /* Two sets may share an election, and label_replace() fails if two results have the same labels. */}}
      or max without (shard) (
        quorate:counted_changes{{ .namedJoinedWith }}shard=""}
        or label_replace(max without (election) (quorate:counted_changes{{ .namedJoinedWith }}shard!=""}), "election", "$1", "shard", "(.+)")
      )
      {{- else }}
      or quorate:counted_changes{{ .joined }}
      {{- end }}
      {{- if .isPlain }}
      or quorate:counted_changes{job="quorate-sets"}
      {{- end }}
    )
    {{- if ne .pods .joined }} and on (namespace) quorate:counted_changes{{ .pods }}{{ end }}
# An alert with the label `shard` replaces the alert for its whole set.
- alert: QuorateLeaseChurn
  expr: |-
    quorate:lease_churn{{ .pods }} >= {{ .threshold }}
      unless max without (shard) (quorate:lease_churn{{ .joinedWith }}shard!=""}) >= {{ .threshold }}
  labels: {severity: warning}
  annotations:
    summary: Leadership changes hands too often.
    description: >-
      The leader of {{`{{ with $labels.shard }}{{ . }} in {{ end }}`}}{{ .election }} changed
      {{`{{ $value | humanize }}`}} times in {{ .windowInWords }}, not counting rollouts
      {{- include "quorate-sidecar.causesInWords" . | nindent 6 }}.
    runbook: docs/reference/alerts.md#quorateleasechurn
# No alert reads the next four series: the threshold, the changes that do not count as churn, all changes, and those from crashes,
# lost leases and failed work.
- record: quorate:lease_churn_threshold
  expr: |-
    0 * quorate:lease_churn{{ .pods }} + {{ .threshold }}
- record: quorate:replaced_candidates
  expr: |-
    sum without (rank) (max by ({{ .by }}, rank) (
      quorate_ignored_change_timestamp_seconds{{ .pods }}
    ) > bool time() - {{ .seconds }})
- record: quorate:leader_changes
  expr: |-
    quorate:lease_churn{{ .pods }} + quorate:replaced_candidates{{ .joined }}
- record: quorate:unplanned_changes
  expr: |-
    count without (rank) (max by ({{ .by }}, rank) (
      max_over_time(quorate_unplanned_change_timestamp_seconds{{ .pods }}[{{ .window }}]) > 0
    ) > time() - {{ .seconds }})
{{- end }}

{{/* The `metricRelabelings` that drop the series which no alert and no panel of the dashboard's overview reads. */}}
{{- define "quorate-sidecar.essentialSeries" -}}
- action: drop
  sourceLabels: [__name__]
  regex: quorate_(voter_(address|request|errors|joining|foreign|sentinels)|gate_(writes|failures)|failover|loop|admission|worker|renewals).*
- action: drop
  sourceLabels: [__name__, le]
  regex: quorate_(lease_(wait|failures|hold_seconds_bucket).*|renew_headroom_ratio_bucket;(0\.[^3].*|0\.35|1.*))
{{- end -}}

{{/* Alerts that count rare events. _alert.tpl describes the context of these templates. */}}

{{/* For each candidate, the events of a `counter` in the window, if it has any. The gauge `time` has the time of the last event. */}}
{{- define "quorate-sidecar.eventsInWindow" -}}
max {{ .perCandidate }} (
  last_over_time({{ .counter }}{{ .joined }}[{{ .window }}]) > 0
    and ignoring (kind, voter) last_over_time(quorate_start_timestamp_seconds{{ .joined }}[{{ .window }}]) > time() - {{ .seconds }}
    unless resets({{ .counter }}{{ .joined }}[{{ .window }}]) > 0
  or increase({{ .counter }}{{ .joined }}[{{ .window }}]) > 0
  or sgn(time() - {{ .seconds }} < (max_over_time({{ .time }}{{ .joined }}[{{ .window }}]) > 0) < time() + 60)
    unless {{ .time }}{{ .joined }} == {{ .time }}{{ .joined }} offset {{ .window }}
)
{{- if ne .pods .joined }} and on (namespace) last_over_time({{ .counter }}{{ .pods }}[{{ .window }}]){{ end }}
{{- end }}

{{- define "quorate-sidecar.rules.Overrun" }}
# increase() needs a scrape before the event. So the rules that count events have two more parts: the whole counter of a process
# that started in the window, and one event if the last one's time is in the window. A clock that jumped may give a future time,
# which must not count again when it comes.
- alert: QuorateOverrun
  expr: |-
    sum by ({{ .by }}) (
      {{- include "quorate-sidecar.eventsInWindow" (merge (dict "counter" "quorate_overruns_total" "time" "quorate_last_overrun_timestamp_seconds") .) | nindent 6 }}
    ) >= {{ .threshold }}
  labels: {severity: critical}
  annotations:
    summary: A leader was suspended past the end of its lease.
    description: >-
      A leader of {{ .election }} was suspended or starved of CPU past the end of its
      lease. Work that does not check terms may have overlapped with that of the next leader.
    runbook: docs/reference/alerts.md#quorateoverrun
{{- end }}

{{- define "quorate-sidecar.rules.ClockTrip" }}
- alert: QuorateClockTrip
  expr: |-
    sum by ({{ .by }}, {{ .podLabels }}) (
      {{- include "quorate-sidecar.eventsInWindow" (merge (dict "counter" "quorate_clock_trips_total" "time" "quorate_last_clock_trip_timestamp_seconds") .) | nindent 6 }}
    ) >= {{ .threshold }}
  labels: {severity: warning}
  annotations:
    summary: A leader gave up because its clocks could not be trusted.
    description: >-
      Candidate {{ .podName }} of {{ .election }} found that its clocks disagree or
      stopped.
    runbook: docs/reference/alerts.md#quorateclocktrip
{{- end }}

{{- define "quorate-sidecar.rules.VoterAmnesia" }}
- alert: QuorateVoterAmnesia
  expr: |-
    {{- range $index, $_ := .voters.selectors }}
    {{- if $index }}
    or
    {{- end }}
    max by ({{ append $.voters.by "voter" | join ", " }}) (
      {{- include "quorate-sidecar.eventsInWindow" (merge (dict "counter" "quorate_voter_amnesia_total" "time" "quorate_last_voter_amnesia_timestamp_seconds") . $) | nindent 6 }}
    ) >= {{ $.threshold }}
    {{- end }}
  labels: {severity: warning{{ if .isPlain }}, job: quorate{{ end }}}
  annotations:
    summary: A voter lost its data.
    description: >-
      Voter {{`{{ $labels.voter }}`}}{{ .ofElection }} restarted, was flushed or backed up, or lost its data.
      It rejoins by itself. If a majority loses its data at once, the work may stop for a TTL.
    runbook: docs/reference/alerts.md#quoratevoteramnesia
{{- end }}

{{- define "quorate-sidecar.rules.EpochReset" }}
{{- /* Terms are compared with those of the 150 minutes before the window. */}}
{{- $longer := printf "%ds" (add .seconds 9000) }}
{{- /* With a configured severity, one rule reports every reset at once. */}}
{{- $isGraded := not .userLabels.severity }}
{{- $resets := dict "pods" (print .podsWith `kind!="first"}`) "joined" (print .joinedWith `kind!="first"}`) }}
- record: quorate:epoch_resets
  expr: |-
    sum by ({{ .by }}, kind) (
      {{- include "quorate-sidecar.eventsInWindow" (merge (dict "counter" "quorate_epoch_resets_total" "time" "quorate_last_epoch_reset_timestamp_seconds") $resets .) | nindent 6 }}
    )
{{- if $isGraded }}
# This series rises only at a reset, whereas increase() fluctuates.
- record: quorate:last_epoch_reset
  expr: |-
    sum by ({{ .by }}, kind) (max {{ .perCandidate }} (
      max_over_time(quorate_last_epoch_reset_timestamp_seconds{{ .joinedWith }}kind!="first"}[{{ .window }}]) > 0
    )) and on ({{ .by }}, kind) quorate:epoch_resets{{ .pods }}
# This series exists only at the evaluation that finds a new reset. `offset 1ms` reads the previous evaluation.
- record: quorate:epoch_reset_time
  expr: |-
    max by ({{ .by }}) (timestamp(
      quorate:last_epoch_reset{{ .pods }}
        unless quorate:last_epoch_reset{{ .joined }} <= quorate:last_epoch_reset{{ .joined }} offset 1ms
    ))
- record: quorate:highest_term
  expr: |-
    max by ({{ .by }}) (quorate_set_highest_term{{ .pods }}) > 0
- record: quorate:term_growth_time
  expr: |-
    timestamp(quorate:highest_term{{ .pods }} > max_over_time(quorate:highest_term{{ .joined }}[{{ $longer }}] offset 1ms))
# The term has grown since the last reset. A standby may show the new term one evaluation before the leader shows the
# reset, hence the 90 seconds. Or a holder has renewed its old term, which it does at about the time of the reset.
# The third part keeps the result until the next reset, even if the work pauses or ends.
- record: quorate:grown_term
  expr: |-
    max by ({{ .by }}) (
      quorate:highest_term{{ .joined }} == max_over_time(quorate:highest_term{{ .joined }}[{{ $longer }}])
        and last_over_time(quorate:term_growth_time{{ .joined }}[{{ $longer }}]) + 90
          > last_over_time(quorate:epoch_reset_time{{ .joined }}[{{ $longer }}])
      or max by ({{ .by }}) (quorate_last_recovery_timestamp_seconds{{ .joined }} > time() - {{ .seconds }} > 0) + 5
        > max by ({{ .by }}) (max_over_time(quorate_last_epoch_reset_timestamp_seconds{{ .joined }}[{{ .window }}]))
      or quorate:grown_term{{ .joined }} offset 1ms unless quorate:epoch_reset_time{{ .joined }}
    ) and on ({{ .by }}) quorate:epoch_resets{{ .pods }}
# An epoch reset pages only if no leader follows, or its term has fallen.
{{- end }}
- alert: QuorateEpochReset
  expr: |-
    (quorate:epoch_resets{{ .pods }}{{ if $isGraded }} unless ignoring (kind) quorate:grown_term{{ .joined }}{{ end }}) >= {{ .threshold }}
  {{- /* A reset must not leave a short window before the wait is over. */}}
  {{- if and $isGraded (or (not .own.window) (gt .seconds (mul 2 .failoverSeconds))) }}
  for: {{ .failover }}
  {{- end }}
  labels: {severity: critical}
  annotations:
    summary: A majority of the voters lost their data.
    description: >-
      The election {{ .election }} began a new epoch ({{`{{ $labels.kind }}`}}). Check that it
      has a leader, and that its term has not fallen.
    runbook: docs/reference/alerts.md#quorateepochreset
{{- if $isGraded }}

- alert: QuorateEpochReset
  expr: |-
    (quorate:epoch_resets{{ .pods }} and ignoring (kind) quorate:grown_term{{ .joined }}) >= {{ .threshold }}
  labels: {severity: warning}
  annotations:
    summary: A majority of the voters lost their data.
    description: >-
      The election {{ .election }} began a new epoch ({{`{{ $labels.kind }}`}}). It has had a leader
      since, and the term has not fallen. Find out why the voters lost their data.
    runbook: docs/reference/alerts.md#quorateepochreset
{{- end }}
{{- end }}

{{/* The groups of rules: which series each group selects, and which alerts it has. A group has these fields:

  name, labels           its name, and the labels of all its rules
  candidates, agents     whether it has the alerts about these
  jobs                   whether it has the alert about the names of scrape jobs
  targets                for the alert about vanished targets: the selector of their `record`, and the `namespace` of a release
  voters                 for the alerts about voters: their `selectors`, and the labels `by` which they fire
  capacity, injector     for the alerts about these: the number of pods that the voters carry, and the injector's selectors
  offByDefault           the alerts that it has only on request
  selectors              select its candidates (_alert.tpl)
  hasNamed               whether it reports elections under their own names; the selector `named` may limit that to some candidates
  hasSets                whether its candidates may have many elections
  namespace              where the alert goes if the group selects no series at all
  replicas               the number of its candidates, if that is known
  isPlain, isInjected    whether it belongs to the plain rule file, or watches injected pods
*/}}

{{/* A group each for the release's own election or set, for its injected pods, and for its injector. */}}
{{- define "quorate-sidecar.ruleGroups" -}}
{{- $election := include "quorate-sidecar.election" . -}}
{{- $isAgent := include "quorate-sidecar.isAgent" . | empty | not -}}
{{- $isSet := or $isAgent (not (empty .Values.elections)) -}}
{{- $replicas := include "quorate-sidecar.replicas" . -}}
{{- $served := include "quorate-sidecar.servedNamespaces" . | fromJsonArray -}}
{{- $isShared := gt (len $served) 1 -}}
{{- /* Another namespace may have an election of the same name. The empty name is for scrapes that set no `namespace`. */ -}}
{{- $own := include "quorate-sidecar.seriesSelectors" (dict "namespaces" (append $served "") "matchers" (printf "election=%q" $election)) | fromJson -}}
{{- $release := dict "name" (printf "quorate.%s" $election) "selectors" $own "namespace" .Release.Namespace "isPlain" false
      "candidates" true "agents" $isAgent "hasNamed" (not $isSet) "hasSets" $isSet "replicas" $replicas
      "offByDefault" (get (dict "0" (list "MetricsAbsent" "NoStandby") "1" (list "NoStandby")) $replicas)
      "voters" (dict "selectors" (list $own) "by" (list "cluster" (include "quorate-sidecar.namespaceLabels" .) "election")) -}}
{{- $groups := list $release -}}

{{- $labels := dict "quorate_dev_release" .Release.Name -}}
{{- $coverage := dig "injected" "auto" .Values.prometheusRule | toString -}}
{{- /* The library chart has no bundled voters, and serves no injected pods. */ -}}
{{- if and (ne $coverage "false") (hasKey .Values "bundledVoters") -}}
  {{- $matchers := printf "quorate_dev_release=%q,election!=%q" .Release.Name $election -}}
  {{- $selectors := include "quorate-sidecar.seriesSelectors" (dict "namespaces" $served "matchers" $matchers) | fromJson -}}
  {{- $injected := dict "name" (printf "quorate-injected.%s" .Release.Name) "labels" $labels "selectors" $selectors "isPlain" false "isInjected" true
        "candidates" true "agents" true "hasNamed" true "hasSets" true "capacity" (include "quorate-sidecar.bundledCapacity" . | int) -}}
  {{- $record := printf "{namespace=%q,quorate_dev_release=%q}" .Release.Namespace .Release.Name -}}
  {{- $_ := set $injected "targets" (dict "record" $record "namespace" .Release.Namespace) -}}
  {{- /* Only one group has the alerts about the voters. */ -}}
  {{- if or (eq $coverage "true") (eq $replicas "0") $isShared (.Values.injector).enabled -}}
    {{- $_ := set $injected "voters" (dict "selectors" (append $release.voters.selectors $selectors) "by" (list "cluster")) -}}
    {{- $_ := unset $release "voters" -}}
  {{- end -}}
  {{- $groups = append $groups $injected -}}
{{- end -}}

{{- if (.Values.injector).enabled -}}
  {{- $name := include "quorate-sidecar.injectorName" . -}}
  {{- /* Failed scrapes prove nothing if the network policy may exclude Prometheus, and missing targets prove nothing without a
  monitor. Kubernetes keeps 58 characters of the prefix of a generated name. */ -}}
  {{- $injector := dict
        "isReachable" (or ((.Values.prometheusRule.alerts).InjectorDown).enabled (not (and .Values.networkPolicy.enabled .Values.injector.ingressFrom)))
        "isMonitored" (or .Values.podMonitor.enabled .Values.serviceMonitor.enabled)
        "pods" (printf `{namespace=%q,pod=~"%s.+"}` .Release.Namespace (print $name "-" | trunc 58))
        "deployment" (printf "{namespace=%q,deployment=%q}" .Release.Namespace $name)
        "reports" (printf "{pod_namespace=~%q}" (join "|" $served)) -}}
  {{- $groups = append $groups (dict "name" (printf "quorate-injector.%s" .Release.Name) "labels" $labels "isPlain" false "injector" $injector) -}}
{{- end -}}
{{- include "quorate-sidecar.renderGroups" (list . $groups) -}}
{{- end -}}

{{/* The groups of the plain rule file, which scripts/render-alerts.sh writes. */}}
{{- define "quorate-sidecar.plainRuleGroups" -}}
{{- $selectors := include "quorate-sidecar.seriesSelectors" (dict "matchers" `job=~"quorate(-sets)?"` "named" `job="quorate"`) | fromJson -}}
{{- $candidates := dict "name" "quorate" "isPlain" true "selectors" $selectors
      "candidates" true "agents" true "jobs" true "hasNamed" true "hasSets" true "targets" (dict "record" $selectors.pods)
      "voters" (dict "selectors" (list $selectors) "by" (list (include "quorate-sidecar.namespaceLabels" .))) -}}
{{- $kubernetes := dict "name" "quorate-kubernetes" "isPlain" true "selectors" (dict "pods" `{job="quorate-injected"}`) "capacity" 200
      "injector" (dict "isReachable" true "isMonitored" true "pods" `{job="quorate-injector"}` "reports" `{job="quorate-injector"}`
        "deployment" `{deployment="quorate-injector"}`) -}}
{{- include "quorate-sidecar.renderGroups" (list . (list $candidates $kubernetes)) -}}
{{- end -}}

{{/* The selectors of a group, as JSON. Takes `matchers`, and either `namespaces` or narrower matchers for `named`. */}}
{{- define "quorate-sidecar.seriesSelectors" -}}
{{- $pods := .matchers -}}
{{- $joined := .matchers -}}
{{- with .namespaces -}}
  {{- $pods = printf "namespace%s%q,%s" (eq (len .) 1 | ternary "=" "=~") (join "|" .) $pods -}}
  {{- /* One namespace is short, and saves reading the series of all releases that have the same name. */ -}}
  {{- if eq (len (compact .)) 1 }}{{ $joined = $pods }}{{ end -}}
{{- end -}}
{{- $selectors := dict -}}
{{- range $key, $matchers := dict "pods" $pods "joined" $joined "named" (default $pods .named) "namedJoined" (default $joined .named) -}}
  {{- $_ := set $selectors $key (printf "{%s}" $matchers) -}}
  {{- $_ := set $selectors (print $key "With") (printf "{%s," $matchers) -}}
{{- end -}}
{{- toJson $selectors -}}
{{- end -}}

{{/* The groups that have any rules, as a YAML list. Takes the root and the groups. */}}
{{- define "quorate-sidecar.renderGroups" -}}
{{- $root := first . -}}
{{- include "quorate-sidecar.validateAlerts" $root -}}
{{- $rendered := list -}}
{{- range $group := last . -}}
  {{- $rules := list -}}
  {{- range include "quorate-sidecar.alertDefaults" $root | fromYamlArray -}}
    {{- $own := get (default dict $root.Values.prometheusRule.alerts) .name | default dict -}}
    {{- if and (get $group (default "candidates" .about)) (dig "enabled" (not (has .name (default list $group.offByDefault))) $own) -}}
      {{- $rules = append $rules (include "quorate-sidecar.alert" (dict "root" $root "group" $group "alert" . "own" $own)) -}}
    {{- end -}}
  {{- end -}}
  {{- with join (ternary "\n\n" "\n" $group.isPlain) $rules -}}
    {{- $rendered = append $rendered (printf "- name: %q\n  rules:\n%s" $group.name (indent 4 .)) -}}
  {{- end -}}
{{- end -}}
{{- join "\n" $rendered | default "[]" -}}
{{- end -}}

{{/* Alerts about the injector, and the load of injected pods. _alert.tpl describes the context of these templates. */}}

{{- define "quorate-sidecar.rules.VotersNearCapacity" }}
# The divisor is the number of pods with a TTL of 10 s that the bundled voters carry. Half the TTL means twice the
# requests.
- alert: QuorateVotersNearCapacity
  expr: |-
    sum{{ if .cluster }} by (cluster) {{ end }}(max by ({{ .cluster }}namespace, pod) (10 / quorate_ttl_seconds{{ .pods }})) / {{ .capacity }} > {{ .threshold }}
  for: 30m
  labels: {severity: warning}
  annotations:
    summary: The voters have little room left for rollouts.
    description: >-
      The injected pods are {{`{{ $value | humanizePercentage }}`}} of the {{ .capacity }} that the voters' CPU time and memory carry.
    runbook: docs/reference/alerts.md#quoratevotersnearcapacity
{{- end }}

{{- define "quorate-sidecar.rules.PodWithoutCandidate" }}
# Each replica of the injector counts the same pods. The alert goes to the pods' namespace.
- alert: QuoratePodWithoutCandidate
  expr: |-
    max by ({{ .cluster }}namespace, workload) (
      label_replace(quorate_injector_pods_without_candidate{{ .injector.reports }}, "namespace", "$1", "pod_namespace", "(.*)")
    ) > 0
  for: 2m
  labels: {severity: critical}
  annotations:
    summary: Pods that are to be a singleton run without a candidate.
    description: >-
      {{`{{ $labels.workload }}`}} in {{`{{ $labels.namespace }}`}} has the label quorate.dev/inject, but {{`{{ $value }}`}} of its pods
      have no candidate, so they all work.
    runbook: docs/reference/alerts.md#quoratepodwithoutcandidate
{{- end }}

{{- define "quorate-sidecar.rules.InjectorDown" }}
# kube-state-metrics decides if it is installed. Otherwise failed scrapes count, but only if a scrape has succeeded before,
# because a firewall may keep Prometheus out. Deleted pods are not targets, so the third part remembers them for a day.
- alert: QuorateInjectorDown
  expr: |-
    group by ({{ .cluster }}namespace) (
      kube_deployment_status_replicas_available{{ .injector.deployment }} == 0
      {{- if .injector.isReachable }}
      or up{{ .injector.pods }} == 0 and on ({{ ternary "namespace" .alertScope .isPlain }}) (max_over_time(up{{ .injector.pods }}[1d]) == 1 or ALERTS{alertname="QuorateInjectorDown"})
      {{- if .injector.isMonitored }}
      or max_over_time(up{{ .injector.pods }}[1d]) == 1
      {{- /* A cluster may have been renamed or retired. */}}
      {{- if .cluster }} unless on (namespace) up{{ .injector.pods }} == 1{{ end }}
      {{- end }}
      {{- end }}
    ) unless on ({{ .cluster }}namespace) (
      up{{ .injector.pods }} == 1 or kube_deployment_status_replicas_available{{ .injector.deployment }} > 0
    )
    {{- /* Relabelings may give `cluster` only to kube-state-metrics, or only to the injector's targets. */}}
    {{- if .cluster }}
    unless on (cluster, namespace) group by (namespace) (kube_deployment_status_replicas_available{{ .injector.deployment }} > 0)
    unless on (namespace) kube_deployment_status_replicas_available{{ trimSuffix "}" .injector.deployment }},cluster=""} > 0
    {{- end }}
  for: 2m
  labels: {severity: critical}
  annotations:
    summary: No replica of the injector responds.
    description: >-
      The injector in {{`{{ $labels.namespace }}`}} is not available. While it is down, no pod with the label
      quorate.dev/inject can be created.
    runbook: docs/reference/alerts.md#quorateinjectordown
{{- end }}

{{/* Alerts about work that is not done, or is done twice. _alert.tpl describes the context of these templates. */}}

{{- define "quorate-sidecar.rules.NoLeader" }}
{{- $wait := .failoverSeconds }}
{{- $backoff := add $wait 300 }}
{{- if .hasNamed }}
# An election of a set gets the label `election_set`, by which QuorateQuorumLost inhibits the alert. Paused elections and
# spare slots are not leaderless. The last scrape stays valid for 6m, because Kubernetes waits up to 5m before it restarts
# a crashing container.
- alert: QuorateNoLeader
  expr: |-
    last_over_time(max by ({{ .by }}, election_set) (
        (quorate_observed_leader{{ .named }} unless quorate_set_leaderless{{ .namedJoined }})
          + ignoring (election, election_set) group_left (election_set) label_replace(
            topk without (election) (1, quorate_set_leaderless{{ .namedJoined }}) == bool 0, "election_set", "$1", "election", "(.*)")
      or ignoring (election_set) (
        quorate_observed_leader{{ .named }} + (quorate_set_leaderless{{ .namedJoined }} == bool 0)
          or quorate_paused{{ .namedJoined }} == 1 or quorate_observed_leader{{ .named }}
      )
    )[6m:5s]) == 0
    unless on ({{ .by }}) quorate_observed_leader{{ .namedJoined }} == 1
  for: {{ .failover }}
  labels:
    severity: critical
    {{- if and .hasNamed .hasSets }}
    election_set: "{{`{{ $labels.election_set }}`}}"
    {{- end }}
  annotations:
    summary: Nobody leads.
    description: No candidate of {{ .election }} has seen a leader for a minute or longer.
    runbook: docs/reference/alerts.md#quoratenoleader
{{- end }}
{{- if .hasSets }}

# Candidates measure the time for a set, because `for` would add up the gaps of different elections. The next two parts
# are for crash loops, with some or all elections leaderless. The last part leaves out what the rule above reports.
- alert: QuorateNoLeader
  expr: |-
    (
      min by ({{ .by }}) (
        quorate_set_leaderless_seconds{{ .pods }} unless quorate_set_size{{ .joined }} == 0
      ) > {{ $wait }}
      or
      {{ $backoff }} * sgn(min by ({{ .by }}) (min_over_time(quorate_set_leaderless{{ .pods }}[{{ $backoff }}s]))) > 0
        and on ({{ .by }}) last_over_time(quorate_set_leaderless{{ .joined }}[{{ $backoff }}s] offset {{ $backoff }}s)
      or
      {{ $wait }} * last_over_time(min by ({{ .by }}) (
        quorate_set_leaderless{{ .pods }} >= bool clamp_min(quorate_set_size{{ .joined }}, 1)
      )[6m:5s] offset {{ $wait }}s) > 0 unless min_over_time(min by ({{ .by }}) (
        quorate_set_leaderless{{ .joined }} >= bool clamp_min(quorate_set_size{{ .joined }}, 1)
      )[{{ $wait }}s:5s]) == 0
    )
    {{- if .hasNamed }}
    unless on ({{ .by }}) (
      max_over_time(quorate_set_leaderless{{ .namedJoined }}[{{ add $backoff 120 }}s]) > 0
        and ignoring (election) last_over_time(quorate_observed_leader{{ .namedJoined }}[{{ add $backoff 120 }}s])
    )
    {{- end }}
  labels: {severity: critical}
  annotations:
    summary: An election has no leader.
    description: >-
      No candidate of {{ .election }} sees a leader for each election. One has had none for
      {{`{{ $value | humanizeDuration }}`}}.
    runbook: docs/reference/alerts.md#quoratenoleader
{{- end }}
{{- end }}

{{- define "quorate-sidecar.rules.ProgramAbsent" }}
{{- $service := ternary "service" "election" .isPlain }}
# Only agents export quorate_leases_held.
- record: quorate:agent_campaigns
  expr: |-
    sum by ({{ .scope }}, {{ $service }}) (quorate_set_size{{ .pods }} and ignoring (election, kind) quorate_leases_held)
# An agent knows an election only while a program campaigns, so QuorateNoLeader cannot fire. A program is expected after
# five minutes of campaigning, as remembered by the agent or by Prometheus.
- alert: QuorateProgramAbsent
  expr: |-
    quorate:agent_campaigns{{ .pods }} == 0
    and on ({{ .scope }}, {{ $service }}) (
        quorate_set_size{{ .joined }} and ignoring (election, kind) quorate_lease_hold_seconds_sum{kind="campaign"} >= 300
      or
        count_over_time((quorate:agent_campaigns{{ .joined }} > 0)[6h:1m]) >= 5
    )
  for: {{ .failover }}
  labels: {severity: critical}
  annotations:
    summary: The programs behind the agents have stopped campaigning.
    description: >-
      The agents of {{ .namespaceName }}/{{ printf "{{ $labels.%s }}" $service }} are running, but no program has campaigned through them
      for a minute or longer.
    runbook: docs/reference/alerts.md#quorateprogramabsent
{{- end }}

{{- define "quorate-sidecar.rules.WorkNotReady" }}
# The leader measures the time, because `for` would add up the short starts of different elections of a set.
- alert: QuorateWorkNotReady
  expr: |-
    max by ({{ .by }}, {{ .podLabels }}, state) (
        sgn(quorate_work_state{{ .podsWith }}state=~"starting|unready"} > 0)
      * ignoring (state) group_left ()
        quorate_work_not_ready_seconds{{ .joined }}
    ) > {{ .threshold }}
  labels: {severity: critical}
  annotations:
    summary: A candidate leads, but its work is not ready.
    description: >-
      {{ .podName }} leads {{ .election }}, but its work has been {{`{{ $labels.state }}`}}
      for {{`{{ $value | humanizeDuration }}`}}.
    runbook: docs/reference/alerts.md#quorateworknotready
{{- end }}

{{- define "quorate-sidecar.rules.WorkNotStopping" }}
# The leader measures the time. Under `exec` and behind an agent, work may take its whole drain timeout, which is at most an hour, and
# is then cut off. So the second part leaves out their stops until that hour is over. A library has no state of its work.
- alert: QuorateWorkNotStopping
  expr: |-
    max by ({{ .by }}, {{ .podLabels }}) (
      quorate_stopping_seconds{{ .pods }} unless (
        quorate_stopping_seconds{{ .joined }} < 3660
          and ignoring (election, kind, state) (quorate_work_state{{ .joined }} > 0 or quorate_leases_held)
      )
    ) > {{ .threshold }}
  labels: {severity: warning}
  annotations:
    summary: A leader's work does not stop.
    description: >-
      {{ .podName }} leads {{ .election }}, and its work was asked to stop
      {{`{{ $value | humanizeDuration }}`}} ago. No other candidate can take over until the work has stopped.
    runbook: docs/reference/alerts.md#quorateworknotstopping
{{- end }}

{{- define "quorate-sidecar.rules.RevisionFailed" }}
# Kubernetes reports a stalled rollout later, and never with `readiness: leader`. Each further trial restarts the wait.
- alert: QuorateRevisionFailed
  expr: |-
    max by ({{ .by }}) (quorate_revision_failed{{ .pods }}) == 1
  for: 5m
  labels: {severity: warning}
  annotations:
    summary: A new revision does not work, and its rollout has stalled.
    description: >-
      A revision of {{ .election }} has failed its trial. `quorate status` names it, the
      cause, and the command that tries it again.
    runbook: docs/reference/alerts.md#quoraterevisionfailed
{{- end }}

{{/* The number of leaders for each value of the labels `by`, if there are too many. The optional `filter` narrows the candidates. */}}
{{- define "quorate-sidecar.excessLeaders" -}}
{{- $filter := default "" .filter -}}
{{- /* A job that repeats `pod` under another label would count a leader twice. Removing that label could make two series equal,
which fails the rule. */ -}}
{{- $open := print .perCandidate " (" }}{{ $close := ")" -}}
{{- if not (or .isPlain .isInjected) -}}
  {{- $open = print ($open | replace "pod_name, kubernetes_pod_name" "alias") "label_replace(label_join(" -}}
  {{- $close = `, "alias", "", "pod_name", "kubernetes_pod_name"), "alias", "", "pod", ".+"))` -}}
{{- end -}}
count by ({{ .by }}) (
    max {{ $open }}
      timestamp(quorate_is_leader{{ .named }}) and quorate_is_leader{{ .namedJoined }} == 1{{ $filter }}
    {{ $close }}
  > on ({{ .by }}) group_left ()
    1 + max by ({{ .by }}) (
      timestamp(quorate_leader_tenure_seconds{{ .namedJoined }}) - quorate_leader_tenure_seconds{{ .namedJoined }}
        and quorate_is_leader{{ .namedJoined }} == 1
    )
) > 1
or
sum by ({{ .by }}) (max {{ $open }}
  min_over_time(quorate_set_led{{ .pods }}[3m])
    and quorate_set_led{{ .joined }} and quorate_set_led{{ .joined }} offset 3m{{ $filter }}
{{ $close }}) > max by ({{ .by }}) (
  quorate_set_size{{ .joined }} unless ignoring (election, kind) quorate_leases_held{{ $filter }}
)
{{- end }}

{{- define "quorate-sidecar.rules.SplitBrain" }}
{{- if .cluster }}
# Namesakes in two clusters are one election only if their candidates have seen another cluster. A split may hide that cluster,
# so this series counts for six hours, and goes on while the alert fires. Each election of a set gets a series, too.
- record: quorate:spans_clusters
  expr: |-
    group by ({{ .by }}) (
      {{- if and .hasNamed .hasSets }}
      quorate_is_leader{{ .named }} and ignoring (election, state) quorate_other_cluster_candidates{{ .joined }} > 0 or
      {{- end }}
      quorate_other_cluster_candidates{{ .pods }} > 0
      or last_over_time(quorate:spans_clusters{{ .joined }}[6h]) and on ({{ .namespaceLabels }}, election) ALERTS{alertname="QuorateSplitBrain"}
    )
{{- end }}
# A handover between two scrapes shows two leaders. So the first part counts a leader only if it was scraped more than a
# second after the newest leader took over, and trusts no candidate's clock. The second part finds a set that has had
# more leaders than elections for 3m. Agents are left out there, because each agent may have different elections.
- alert: QuorateSplitBrain
  expr: |-
    {{- if .cluster }}
    {{- $spanning := printf "on (%s) last_over_time(quorate:spans_clusters%s[6h])" .by .joined }}
    (
      {{- include "quorate-sidecar.excessLeaders" . | nindent 6 }}
    ) unless {{ $spanning }}
    or
    {{- include "quorate-sidecar.excessLeaders" (merge (dict "by" (print .namespaceLabels ", election") "filter" (print " and " $spanning)) .) | nindent 4 }}
    {{- else }}
    {{- include "quorate-sidecar.excessLeaders" . | nindent 4 }}
    {{- end }}
  labels: {severity: critical}
  annotations:
    summary: More than one candidate leads.
    description: >-
      {{`{{ $value }}`}} leaders of {{ .election }} were seen at the same time, more than one per
      election.
    runbook: docs/reference/alerts.md#quoratesplitbrain
{{- end }}

{{/* The alerts about candidates that do not respond to scrapes, that have vanished, or that no rule selects. _alert.tpl describes the
context of these templates. */}}

{{/* The services whose targets are all down, or in a crash loop. Takes `up`, a selector that is open for further matchers, the labels
`by` that name a service, and a format `labelled` that gives these labels to a target. `share` may replace the average of `up`. */}}
{{- define "quorate-sidecar.unresponsiveServices" -}}
{{- $up := print (trimSuffix "," .up) "}" -}}
{{- $restarting := printf `changes(%s[15m]) > 2 and %s and %spod!~%q} offset 10m` $up $up .up (include "quorate-sidecar.cronJobPodPattern" .) -}}
{{- $share := default (printf "avg_over_time(%s[15m])" $up) .share -}}
{{- $responding := printf "%s >= 0.5 and %s" $share $up -}}
max by ({{ .by }}) ({{ printf .labelled $up }}) == 0
or 0 * group by ({{ .by }}) (
  {{ printf .labelled $restarting }}
) unless on ({{ .by }}) (
  {{ printf .labelled $responding }}
)
{{- end }}

{{/* Matches the names of a CronJob's pods, which contain the minutes since 1970. */}}
{{- define "quorate-sidecar.cronJobPodPattern" -}}
.+-[23][0-9]{7}-.{5}
{{- end }}

{{- define "quorate-sidecar.rules.MetricsAbsent" }}
{{- $metric := ternary "quorate_set_size" "quorate_is_leader" .hasSets }}
{{- $target := "cluster, election, pod, instance" }}
{{- $local := printf "%snamespace=%q" .joinedWith (default "" .namespace) }}
{{- if .namespace }}
# `up` for a release's own pods, whose targets do not name their election. A pod that has responded stays with 0 while its
# scrapes fail, and while no cluster has a candidate, so that the alert keeps its label `cluster`.
- record: quorate:candidate_up
  expr: |-
    max by ({{ $target }}) (
      {{ $metric }}{{ .pods }} >= bool 0
      or 0 * quorate:candidate_up{{ $local }}} and on (cluster, pod, instance) up{namespace={{ quote .namespace }}} == 0
      or 0 * quorate:candidate_up{{ $local }}} unless on () {{ $metric }}{{ .pods }}
    )
  labels: {namespace: {{ quote .namespace }}}
{{- end }}
# A target that does not respond has only the labels of its scrape configuration. In a crash loop, each short run would restart
# the wait. So the second part finds a target that keeps coming and going while none responds for half of the time. That leaves
# out a single outage that is over, a young pod, and a CronJob. On hosts, a job shows by a last run that ended as planned.
- alert: QuorateMetricsAbsent
  expr: |-
    {{- if .isPlain }}
    {{- include "quorate-sidecar.unresponsiveServices" (dict "up" (print "up" .podsWith) "by" (print .scope ", service") "labelled" "%s") | nindent 4 }}
    and max by ({{ .scope }}, service) (max_over_time(quorate_ignored_change_timestamp_seconds{{ .podsWith }}rank="1"}[15m]))
      <= max by ({{ .scope }}, service) (max_over_time(quorate_churn_timestamp_seconds{{ .podsWith }}rank="1",shard=""}[15m]))
    {{- else if .isInjected }}
    {{- $withWorkload := `label_replace(%s, "workload", "$1", "pod", "(.+?)(-[0-9bcdf]{5,10})?(-[a-z0-9]+)?")` }}
    (
      {{- include "quorate-sidecar.unresponsiveServices" (dict "up" (print "up" .joinedWith) "by" (print .scope ", workload") "labelled" $withWorkload) | nindent 6 }}
    ) and on (namespace) up{{ .pods }}
    {{- else }}
    {{- $up := print "quorate:candidate_up" $local }}
    {{- /* The recorded series has only one sample per evaluation, which would overrate a few failed scrapes. */}}
    {{- $responses := printf "count_over_time(%s%s[15m:15s])" $metric .joined }}
    {{- $samples := printf "count_over_time(%s}[15m:15s])" $up }}
    {{- $shareBy := "max by (%[1]s) (%[2]s) / on (%[1]s) group_right () %[3]s" }}
    {{- /* For a ruler that adds its own `cluster` to the recorded series. In a cluster that has scraped series, it would mix up twins. */}}
    {{- $underRuler := printf "%s unless on (cluster, election) %s" (printf $shareBy "election, pod, instance" $responses $samples) $responses }}
    {{- $share := printf "(%s or %s)" (printf $shareBy $target $responses $samples) $underRuler }}
    group without () (
      {{- include "quorate-sidecar.unresponsiveServices" (dict "up" (print $up ",") "by" "cluster, election" "labelled" "%s" "share" $share) | nindent 6 }}
    )
    {{- /* A namesake whose namespace is under another label passes the selector of the last line. */}}
    {{- $here := printf "%s|" .namespace }}
    or on () absent({{ $metric }}{{ .joinedWith }}kubernetes_namespace=~{{ quote $here }},k8s_namespace_name=~{{ quote $here }}})
      unless on () {{ $metric }}{{ $local }}}
    or on () absent({{ $metric }}{{ .pods }})
    {{- end }}
  for: 5m
  labels: {severity: critical{{ with .namespace }}, namespace: {{ quote . }}{{ end }}}
  annotations:
    summary: The candidates are down, in a crash loop, or not scraped.
    description: >-
      {{- if .isPlain }}
      No candidate of {{ .namespaceName }}/{{`{{ $labels.service }}`}}
      {{- else if .isInjected }}
      No pod of {{`{{ $labels.namespace }}/{{ $labels.workload }}`}}
      {{- else }}
      No candidate of election {{`{{ $labels.election }}`}}
      {{- end }} responds to scrapes, or only briefly, as in a crash loop. The
      work may have stopped without any other alert.
    runbook: docs/reference/alerts.md#quoratemetricsabsent
{{- end }}

{{- define "quorate-sidecar.rules.TargetsVanished" }}
{{- $recent := printf "max_over_time(up%s[5m])" .joined }}
{{- $pod := "cluster, namespace, pod" }}
{{- $ofService := `kube_pod_info{created_by_kind=~"ReplicaSet|StatefulSet|DaemonSet"}` }}
{{- /* A generated name without the hash of a Deployment, or one that Kubernetes has shortened. */}}
{{- $mayBeJob := printf `max_over_time(up%spod=~".+-[b-df-hj-np-tv-xz24-9]{5}|.{63}",pod!~".+-[4-9bcdf][0-9bcdf]{4,9}-.{5}"}[5m])` .joinedWith }}
{{- $expected := print "quorate:expected_targets" .targets.record }}
# The number of services' targets in the last five minutes. The last part gives 0 for other targets, and ends first. So the last
# sample says whether any target should be left. A Job's pod shows by its name, and a job on a host by its short life.
- record: quorate:expected_targets
  expr: |-
    {{- if .isPlain }}
    sum by (job) (
      ({{ $recent }} unless {{ $mayBeJob }}) >= bool 0
        and on (job) up{{ .pods }} offset 10m
      or 0 * max_over_time(up{{ .pods }}[3m])
    )
    {{- else }}
    {{- /* kube-state-metrics knows a pod's owner, and that a pod is gone, unless that exporter has vanished, too. */}}
    sum by (cluster) ((
      (
        {{ $recent }} and on ({{ $pod }}) {{ $ofService }}
        or {{ $recent }} unless {{ $mayBeJob }}
          unless on ({{ $pod }}) (last_over_time(kube_pod_info[10m]) and on (cluster) kube_pod_info)
      ) >= bool 0
      or 0 * max_over_time(up{{ .joined }}[3m])
    ) and on (namespace) max_over_time(up{{ .pods }}[5m]))
  labels: {namespace: {{ quote .targets.namespace }}}
    {{- end }}
# Without a target, no other alert can fire. The range covers the wait, and then the time for which this alert lasts.
- alert: QuorateTargetsVanished
  expr: |-
    last_over_time({{ $expected }}[{{ add .seconds 300 }}s]) > 0 unless {{ $expected }}
  for: 5m
  labels: {severity: warning}
  annotations:
    summary: All targets have vanished, so the other alerts cannot fire.
    description: >-
      {{- if .isPlain }}
      The job {{`{{ $labels.job }}`}} has lost all its targets. Check its service discovery, unless you have retired its candidates.
      {{- else }}
      Prometheus has lost all injected pods of the release {{`{{ $labels.namespace }}/{{ $labels.quorate_dev_release }}`}} as targets.
      Check the release's monitor, unless you have removed these pods.
      {{- end }}
      This warning ends by itself after {{ .windowInWords }}.
    runbook: docs/reference/alerts.md#quoratetargetsvanished
{{- end }}

{{- define "quorate-sidecar.rules.JobNotWatched" }}
# The other rules select by job. A target of the right job counts even while its scrapes fail. The job `quorate-injected`
# belongs to the group `quorate-kubernetes`.
- alert: QuorateJobNotWatched
  expr: |-
    group by (job) (
      quorate_is_leader{job!~"quorate(-sets|-injected)?"} or quorate_set_size{job!~"quorate(-sets|-injected)?"}
    ) unless on () up{{ .pods }}
  for: 5m
  labels: {severity: warning}
  annotations:
    summary: The alerts do not watch the candidates.
    description: >-
      The job {{`{{ $labels.job }}`}} scrapes candidates, but these rules watch only the jobs quorate and quorate-sets.
      Set its job_name to quorate.
    runbook: docs/reference/alerts.md#quoratejobnotwatched
{{- end }}

{{/* Alerts about the voters, and about renewals. _alert.tpl describes the context of these templates. */}}

{{- define "quorate-sidecar.rules.QuorumLost" }}
# The second part keeps the alert firing for another minute, so that it inhibits QuorateNoLeader until a leader is
# elected.
- alert: QuorateQuorumLost
  expr: |-
    max by ({{ .by }}) (
      sum without (voter) (quorate_voter_up{{ .pods }}) - quorate_quorum{{ .joined }}
    ) < 0
    or
    max by ({{ .by }}) (
      sum without (voter) (quorate_voter_up{{ .pods }} offset 1m) - quorate_quorum{{ .joined }} offset 1m
    ) < 0 and on ({{ .alertScope }}, election) ALERTS{alertname="QuorateQuorumLost",alertstate="firing"}
  for: 30s
  labels:
    severity: critical
    {{- if and .hasNamed .hasSets }}
    election_set: "{{`{{ $labels.election }}`}}"
    {{- end }}
  annotations:
    summary: No candidate reaches a quorum of voters.
    description: >-
      Every candidate of {{ .election }} reaches fewer voters than a leader needs. `quorate
      status` names the missing voters. If one is a pod on a dead node, do not delete it with --force
      (docs/operate/troubleshooting.md#a-voter-is-stuck-on-a-dead-node).
    runbook: docs/reference/alerts.md#quoratequorumlost
{{- end }}

{{- define "quorate-sidecar.rules.QuorumMarginLow" }}
# Alerts about voters fire once for all jobs and elections, so they set the label `job`. A single voter never has a
# margin.
- alert: QuorateQuorumMarginLow
  expr: |-
    {{- range $index, $_ := .voters.selectors }}
    {{- if $index }}
    or
    {{- end }}
    max by ({{ join ", " $.voters.by }}) (
      sum without (voter) (quorate_voter_up{{ .pods }}) - quorate_quorum{{ .joined }} == 0
        and quorate_voters{{ .joined }} > 1
    )
    {{- end }}
  for: 5m
  labels: {severity: warning{{ if .isPlain }}, job: quorate{{ end }}}
  annotations:
    summary: If one more voter fails, nobody can lead.
    description: >-
      A candidate{{ .ofElection }} reaches
      exactly a quorum of voters. `quorate status` names the missing voters. If one is a pod on a dead node, do not delete
      it with --force (docs/operate/troubleshooting.md#a-voter-is-stuck-on-a-dead-node).
    runbook: docs/reference/alerts.md#quoratequorummarginlow
{{- end }}

{{- define "quorate-sidecar.rules.VotersShareNode" }}
# A drain puts voters on one node for a while.
- alert: QuorateVotersShareNode
  expr: |-
    {{- range $index, $_ := .voters.selectors }}
    {{- if $index }}
    or
    {{- end }}
    max by ({{ join ", " $.voters.by }}) (quorate_voters_share_node{{ .pods }}) == 1
    {{- end }}
  for: 15m
  labels: {severity: warning{{ if .isPlain }}, job: quorate{{ end }}}
  annotations:
    summary: If one node fails, nobody can lead.
    description: >-
      So many voters{{ .ofElection }} run on
      one node that its loss would end the quorum.
    runbook: docs/reference/alerts.md#quoratevoterssharenode
{{- end }}

{{- define "quorate-sidecar.rules.VoterClockStep" }}
# The offset is 0 until a new process has reached the voter. delta() would extrapolate the samples of a young series.
- alert: QuorateVoterClockStep
  expr: |-
    {{- range $index, $_ := .voters.selectors }}
    {{- if $index }}
    or
    {{- end }}
    max by ({{ append $.voters.by "voter" | join ", " }}) (
        max_over_time((quorate_voter_clock_offset_seconds{{ .pods }} unless quorate_voter_up{{ .joined }} == 0)[{{ $.window }}:15s])
      -
        min_over_time((quorate_voter_clock_offset_seconds{{ .joined }} unless quorate_voter_up{{ .joined }} == 0)[{{ $.window }}:15s])
    ) > {{ $.threshold }}
    {{- end }}
  labels: {severity: warning{{ if .isPlain }}, job: quorate{{ end }}}
  annotations:
    summary: A voter's clock was stepped.
    description: >-
      The clock of voter {{`{{ $labels.voter }}`}}{{ .ofElection }} moved by {{`{{ $value | humanizeDuration }}`}} in {{ .windowInWords }},
      or that of the candidate did.
    runbook: docs/reference/alerts.md#quoratevoterclockstep
{{- end }}

{{- define "quorate-sidecar.rules.VoterChangeUnfinished" }}
# The labels `stage` and `pod` are dropped, so that neither the next stage nor a rollout restarts the wait.
- alert: QuorateVoterChangeUnfinished
  expr: |-
    max by ({{ .by }}) (quorate_voter_change{{ .pods }}) == 1
  for: 1h
  labels: {severity: warning}
  annotations:
    summary: A change of voters has not been completed.
    description: >-
      Candidates of {{ .election }} still have former voters. `quorate status` shows the
      stage of the change, and what is left to do.
    runbook: docs/reference/alerts.md#quoratevoterchangeunfinished
{{- end }}

{{- define "quorate-sidecar.rules.RenewHeadroomLow" }}
- alert: QuorateRenewHeadroomLow
  expr: |-
    sum by ({{ .by }}) (rate(quorate_renew_headroom_ratio_bucket{{ .podsWith }}le="0.3"}[{{ .window }}]))
      /
    sum by ({{ .by }}) (rate(quorate_renew_headroom_ratio_count{{ .joined }}[{{ .window }}]))
      > {{ .threshold }}
  for: 5m
  labels: {severity: warning}
  annotations:
    summary: Renewals succeed only shortly before the end of the lease.
    description: >-
      {{`{{ $value | humanizePercentage }}`}} of the renewals of {{ .election }} succeeded with
      less than 30 % of the TTL left.
    runbook: docs/reference/alerts.md#quoraterenewheadroomlow
{{- end }}

{{- define "quorate-sidecar.rules.RenewSlow" }}
# The threshold is half of a voter's timeout, which is a twentieth of the TTL.
- alert: QuorateRenewSlow
  expr: |-
    histogram_quantile(0.99, sum by ({{ .by }}, le) (rate(quorate_renew_duration_seconds_bucket{{ .pods }}[{{ .window }}])))
      > min by ({{ .by }}) (quorate_ttl_seconds{{ .joined }}) * {{ .threshold }}
  for: 5m
  labels: {severity: warning}
  annotations:
    summary: Renewals take long.
    description: >-
      The p99 of renewals of {{ .election }} is {{`{{ $value | humanizeDuration }}`}}, more than
      {{ .threshold }} of the TTL.
    runbook: docs/reference/alerts.md#quoraterenewslow
{{- end }}
