{{- if include "quorate.hasChangeHook" . }}
{{- /* It waits by itself. Its default leaves a minute of Helm's five for the Pod's start and for the leases of the former list. */}}
{{- $command := list "change-voters" "--yes" (printf "--timeout=%s" ((.Values.voterChange).timeout | default "4m")) }}
{{- with (.Values.voterChange).maxTtl }}{{ $command = append $command (printf "--max-ttl=%s" .) }}{{ end }}
{{ include "quorate.hook" (list . $command 0) }}
{{- else if .Values.resetVoters }}
{{- /* It refuses while candidates are still stopping. Kubernetes tries again after 10, 20, 40 and 80 s. */}}
{{ include "quorate.hook" (list . (list "reset" "--yes") 4) }}
{{- end }}
