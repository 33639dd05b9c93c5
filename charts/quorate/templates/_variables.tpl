{{/* The `env` of a candidate, with a variable for each flag of the configuration among its options. `quorate status` in its container
sees the variables and the file, but not the candidate's flags. Takes the variables and the options. */}}
{{- define "quorate.withFlagVariables" -}}
{{- $names := dict "--config" "CONFIG" "--election" "ELECTION" "--election-file" "ELECTION_FILE" "--priority" "PRIORITY"
      "--voter" "VOTERS" "--former-voter" "FORMER_VOTERS" "--allow-single-voter" "ALLOW_SINGLE_VOTER" "--trust-servers" "TRUST_SERVERS"
      "--key-prefix" "KEY_PREFIX" "--identity" "IDENTITY" "--cluster" "CLUSTER" "--advertise" "ADVERTISE"
      "--username" "AUTH_USERNAME" "--password-file" "AUTH_PASSWORD_FILE" "--password-env" "AUTH_PASSWORD_ENV"
      "--sentinel-username" "AUTH_SENTINEL_USERNAME" "--sentinel-password-file" "AUTH_SENTINEL_PASSWORD_FILE"
      "--sentinel-password-env" "AUTH_SENTINEL_PASSWORD_ENV" "--ca-file" "TLS_CA_FILE" "--cert-file" "TLS_CERT_FILE"
      "--key-file" "TLS_KEY_FILE" "--preset" "TIMING_PRESET" "--ttl" "TIMING_TTL" "--readiness" "READINESS" "--watchdog" "WATCHDOG"
      "--hard-fence" "HARD_FENCE" "--status-file" "STATUS_FILE" "--listen" "HTTP_LISTEN" "--socket" "SOCKET"
      "--socket-mode" "SOCKET_MODE" "--log-format" "LOG_FORMAT" "--log-level" "LOG_LEVEL" -}}
{{- $options := default list (last .) -}}
{{- $values := dict -}}
{{- range $index, $option := $options -}}
{{- $parts := splitn "=" 2 $option -}}
{{- with get $names $parts._0 -}}
{{- $name := print "QUORATE_" . -}}
{{- $value := contains "=" $option | ternary $parts._1 (index (append $options "") (add1 $index)) -}}
{{- if and (eq $option "--allow-single-voter") (ne $value "false") }}{{ $value = "true" }}{{ end -}}
{{- /* A repeated flag is a list. Names of elections may have commas, so the program separates them by U+001E. */ -}}
{{- if hasKey $values $name }}{{ $value = print (get $values $name) (eq . "ELECTION" | ternary "\x1e" ",") $value }}{{ end -}}
{{- /* A flag that refers to its own variable needs that variable as it is. */ -}}
{{- if not (contains (printf "$(%s)" $name) $value) }}{{ $_ := set $values $name $value }}{{ end -}}
{{- end -}}
{{- end -}}
{{- /* A flag is stronger than a variable, and server-side apply refuses two variables of one name. */ -}}
{{- $all := list -}}
{{- range first . -}}
{{- if not (hasKey $values (toString .name)) }}{{ $all = append $all . }}{{ end -}}
{{- end -}}
{{- /* Last, because a flag may refer to any variable as $(NAME). */ -}}
{{- range $name, $value := $values }}{{ $all = append $all (dict "name" $name "value" $value) }}{{ end -}}
{{- with $all }}{{ include "quorate.texts" . }}{{ end -}}
{{- end -}}
