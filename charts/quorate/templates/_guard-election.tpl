{{/* Refuses the names that candidates refuse: an upgrade would take the correction for another election. Takes the root and the path
to its values. */}}
{{- define "quorate.guardElections" -}}
{{- $root := first . -}}
{{- $set := default list $root.Values.elections -}}
{{- range $index, $name := prepend (kindIs "string" $set | ternary (list $set) $set) (include "quorate.election" $root) -}}
{{- $key := print (last $) (eq $index 0 | ternary "election" "elections") -}}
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
