{{/* Reads the URL of a voter. Each of these helpers takes the URL. */}}

{{/* `sentinel`, `cluster`, or empty for a single server. */}}
{{- define "quorate.urlTopology" -}}
  {{- regexFind `^[a-z]+\+[a-z]+` . | splitList "+" | last -}}
{{- end -}}

{{/* Each host of a URL with its port, separated by blanks. Empty for a socket. */}}
{{- define "quorate.urlHosts" -}}
  {{- if not (hasPrefix "unix://" .) -}}
    {{- $port := eq (include "quorate.urlTopology" .) "sentinel" | ternary 26379 6379 -}}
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
{{- define "quorate.urlServerIds" -}}
  {{- if hasPrefix "unix://" . -}}
    {{- trimPrefix "unix://" . | splitList "?" | first -}}
  {{- else if eq (include "quorate.urlTopology" .) "sentinel" -}}
    {{- $name := printf "/%s" (index (splitList "?" . | first | splitList "/") 3) -}}
    {{- include "quorate.urlHosts" . | replace " " (print $name " ") }}{{ $name -}}
  {{- else -}}
    {{- include "quorate.urlHosts" . -}}
  {{- end -}}
{{- end -}}

{{/* Not empty if candidates take this URL, and it has no login and no options but db and sentinel_tls (crates/library/redis/src/settings/url.rs). */}}
{{- define "quorate.isValidUrl" -}}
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
    {{- $all := include "quorate.urlHosts" . | splitList " " -}}
    {{- $isValid := eq (len $all) (len (uniq $all)) -}}
    {{- range $all -}}
      {{- $port := splitList ":" . | last | int64 -}}
      {{- $isValid = and $isValid (ge $port 1) (le $port 65535) -}}
    {{- end -}}
    {{- if $isValid }}true{{ end -}}
  {{- end -}}
{{- end -}}
