{{/* Refuses the timings that candidates refuse (docs/configuration.md): a rollout may replace all Pods by ones that cannot start. */}}
{{- define "quorate.guardTiming" -}}
{{- $ttl := include "quorate.ttl" . | float64 -}}
{{/* In milliseconds: the shortest, the longest, and what candidates take without it. */}}
{{- $limits := dict
    "renewInterval" (list 10.0 (divf $ttl 2) (divf $ttl 5))
    "observeInterval" (list 10.0 (divf $ttl 4) (divf $ttl 20))
    "voterTimeout" (list 10.0 (divf $ttl 4) (divf $ttl 20))
    "stopGrace" (list 0.0 (divf $ttl 2) (mulf $ttl 0.3))
    "fenceMargin" (list 10.0 (divf $ttl 4) (divf $ttl 20))
    "drainTimeout" (list 0.0 3600000.0 0.0) -}}
{{- $taken := dict -}}
{{- range $key, $limit := $limits -}}
{{- $given := get $.Values.timing $key -}}
{{- $value := empty $given | ternary (last $limit) (include "quorate.exactMilliseconds" (toString $given) | float64) -}}
{{- if or (lt $value (first $limit)) (gt $value (index $limit 1)) -}}
{{- fail (printf "quorate: timing.%s=%s must be from %vms to %vs with a ttl of %vs: change it, or leave it empty" $key $given (first $limit) (divf (index $limit 1) 1000) (divf $ttl 1000)) -}}
{{- end -}}
{{- $_ := set $taken $key $value -}}
{{- end -}}
{{- $needed := addf (mulf 2 $taken.renewInterval) $taken.voterTimeout $taken.stopGrace $taken.fenceMargin (mulf $ttl 0.01) 2 -}}
{{- if ge $needed $ttl -}}
{{- fail (printf "quorate: timing leaves no room for one missed renewal: 2 × renewInterval + voterTimeout + stopGrace + fenceMargin + the clocks' margin make %vms, which must be less than the ttl of %vms. Raise timing.ttl, or lower the others" $needed $ttl) -}}
{{- end -}}
{{- $wait := include "quorate.exactMilliseconds" (toString .Values.failback) | float64 -}}
{{- if and (hasPrefix "after " (toString .Values.failback)) (or (lt $wait 1000.0) (gt $wait 604800000.0)) -}}
{{- fail (printf "quorate: failback=%s must wait for 1s to 168h: write `after 10m`, for example" .Values.failback) -}}
{{- end -}}
{{- end -}}
