{{/* The warnings of the notes about values that have no effect. They are not refused, because earlier versions took them. */}}
{{- define "quorate.withoutEffect" -}}
{{- $values := .Values -}}
{{- $found := list -}}
{{- if eq (include "quorate.replicas" .) "0" -}}
{{- $ofCandidates := list
  (list (eq $values.readiness "leader") "readiness=leader" "give `quorate inject` the flag --readiness leader, or labelled Pods the annotation quorate.dev/readiness: leader")
  (list $values.gates.podLabel.enabled "gates.podLabel" "give `quorate inject` the flag --traffic leader, or labelled Pods the annotation quorate.dev/traffic: leader")
  (list (include "quorate.hasGate" (dict "Values" (dict "gates" (omit $values.gates "podLabel")))) "gates" "set replicas, or give your Pods the variables QUORATE_GATES_… and the rights in deploy/rbac")
  (list (ne (default "ClusterIP" $values.service.type) "ClusterIP") "service.type" "give your workload a Service of its own")
  (list (eq $values.mode "exec") "mode=exec" "set replicas to run the work")
  (list $values.elections "elections" "set replicas, or give `quorate inject` the flag --election")
  (list (or (include "quorate.watchdog" .) $values.extraArgs) "watchdog or extraArgs" "give `quorate inject` the flag --options") -}}
{{- range $ofCandidates -}}
{{- if first . }}{{ $found = append $found (printf "%s has no effect with replicas=0, and none on injected Pods: %s" (index . 1) (last .)) }}{{ end -}}
{{- end -}}
{{- else if and (ne (default "ClusterIP" $values.service.type) "ClusterIP") (not (include "quorate.hasLeaderService" .)) -}}
{{- $found = append $found "service.type has no effect, because no Service leads to the leader: set gates.podLabel.enabled=true" -}}
{{- end -}}
{{- if not (or $values.podMonitor.enabled $values.serviceMonitor.enabled) -}}
{{- range $key := list "prometheusRule" "dashboard" -}}
{{- if (get $values $key).enabled -}}
{{- $found = append $found (printf "%s has no effect unless Prometheus scrapes the candidates: set podMonitor.enabled=true, or scrape them as deploy/examples/prometheus.yaml does" $key) -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- $registry := default dict ($values.injector).registry -}}
{{- if and (not (include "quorate.hasInjector" .)) (or $registry.pullSecrets $registry.insecure $registry.mirrors $registry.allowed $registry.caConfigMap (($values.injector).certManager).enabled) -}}
{{- $found = append $found "the values of injector have no effect: set injector.enabled=true" -}}
{{- end -}}
{{- if and (not (include "quorate.bundledPods" .)) (or (ne (int $values.bundledVoters.replicas) 3) $values.bundledVoters.existingSecret $values.bundledVoters.separateNodes) -}}
{{- $found = append $found "the values of bundledVoters have no effect on voters of your own: remove them. The password of those belongs into auth.existingSecret" -}}
{{- end -}}
{{- if and $values.bundledVoters.only (ne (int $values.bundledVoters.replicas) 3) -}}
{{- $found = append $found "bundledVoters.replicas has no effect with bundledVoters.only: install a release for each voter" -}}
{{- end -}}
{{- range $found }}
WARNING: {{ . }}.
{{ end -}}
{{- end -}}
