{{/* The `metricRelabelings` that drop the series which no alert and no panel of the dashboard's overview reads. */}}
{{- define "quorate.essentialSeries" -}}
- action: drop
  sourceLabels: [__name__]
  regex: quorate_(voter_(address|request|errors|joining|foreign|sentinels)|gate_(writes|failures)|failover|loop|admission|worker|renewals).*
- action: drop
  sourceLabels: [__name__, le]
  regex: quorate_(lease_(wait|failures|hold_seconds_bucket).*|renew_headroom_ratio_bucket;(0\.[^3].*|0\.35|1.*))
{{- end -}}
