{{- /* Runs `quorate change-voters` or `quorate reset` with the candidates' configuration and credentials. */}}
{{- $isChange := include "quorate.hasVoterChangeHook" . }}
{{- if or $isChange .Values.resetVoters }}
{{- $command := empty $isChange | ternary "reset" "change-voters" }}
{{- $voterChange := default dict .Values.voterChange }}
{{- $arguments := list $command "--yes" }}
{{- if $isChange }}
{{- /* The default leaves one of Helm's five minutes for the Pod's start and for the leases of the former list. */}}
{{- $arguments = append $arguments (print "--timeout=" ($voterChange.timeout | default "4m")) }}
{{- with $voterChange.maxTtl }}{{ $arguments = append $arguments (print "--max-ttl=" .) }}{{ end }}
{{- end }}
{{- range $voterChange.gone }}{{ $arguments = append $arguments (print "--gone=" .) }}{{ end }}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "quorate.fullname" . }}-{{ $command }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "quorate.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: post-install,post-upgrade
    # It stays for its log, and for the next upgrade to see whether it has succeeded.
    helm.sh/hook-delete-policy: before-hook-creation
    helm.sh/hook-output-log-policy: hook-succeeded,hook-failed
spec:
  {{- /* `change-voters` waits by itself. `reset` fails while candidates are stopping, and is retried after 10, 20, 40 and 80 s. */}}
  backoffLimit: {{ if $isChange }}0{{ else }}4{{ end }}
  # The command may be killed anywhere, so an eviction only starts it again.
  podFailurePolicy:
    rules:
      - {action: Ignore, onPodConditions: [{type: DisruptionTarget, status: "True"}]}
  template: {{- include "quorate.commandPod" (list . $arguments) | nindent 4 }}
{{- end }}
