{{/* Guards refuse what could make two leaders, or a dead end: something that hangs, lets no Pod work, or that the next upgrade
could not correct. Other mistakes are left to values.schema.json, to the API server, and to the candidates. */}}
{{- define "quorate.guards" -}}
{{- $bundled := .Values.bundledVoters -}}
{{- $isBundled := include "quorate.isBundled" . -}}
{{- include "quorate.guardOnlyVoter" . -}}
{{- if not (or $isBundled .Values.voters) -}}
{{- $cause := "" -}}
{{- if eq (toString $bundled.enabled) "auto" }}{{ $cause = printf ". That is not the default here, because %s" (include "quorate.whyNotBundled" .) }}{{ end -}}
{{- fail (print "quorate: no voters: name 3, 5, 7 or 9 independent Redis servers in voters, or set bundledVoters.enabled=true" $cause) -}}
{{- else if and $isBundled .Values.voters -}}
{{- fail "quorate: voters and bundledVoters.enabled are both given: use the bundled voters, or name your own. To run one of your list here, name it in bundledVoters.only" -}}
{{- else if and (include "quorate.makesPasswords" .) .Values.renderedOnly -}}
{{- fail "quorate: renderedOnly=true, and the bundled voters would get new passwords each time the chart is rendered: make a Secret with the keys password and previousPassword, and name it in bundledVoters.existingSecret" -}}
{{- else if and (eq .Values.readiness "leader") (eq (toString .Values.podDisruptionBudget.enabled) "true") -}}
{{- fail "quorate: podDisruptionBudget.enabled with readiness=leader: only the leader is ever Ready, so a budget would block every drain of its node: set podDisruptionBudget.enabled=auto or false" -}}
{{- else if and .Values.elections (ne .Values.mode "exec") (has (include "quorate.watchdog" .) (list "exit" "kill")) -}}
{{- fail (printf "quorate: watchdog=%s would end a candidate and with it all of its elections: leave it empty, or set mode=exec" (include "quorate.watchdog" .)) -}}
{{- else if and .Values.elections (include "quorate.jobOption" .) -}}
{{- fail (printf "quorate: work.options has %s, and with elections a Pod leaves most names to others: remove it" (include "quorate.jobOption" .)) -}}
{{- end -}}
{{- range .Values.work.ports -}}
{{- if eq (int .containerPort) (int $.Values.service.port) -}}
{{- fail (printf "quorate: the work and Quorate itself both have port %d: set service.port" (int .containerPort)) -}}
{{- end -}}
{{- end -}}
{{- include "quorate.guardTiming" . -}}
{{- include "quorate.guardWork" . -}}
{{- include "quorate.guardVoters" . -}}
{{- include "quorate.guardHooks" . -}}
{{- include "quorate.guardInjector" . -}}
{{- include "quorate.guardNamespaces" . -}}
{{- include "quorate.guardElections" (list . "") -}}
{{- include "quorate.guardUpgrade" . -}}
{{- include "quorate.guardSiblings" . -}}
{{- end -}}
