{{/* What no schema can say: each refused with what it is, what is allowed, and what to do. */}}
{{- define "quorate.guards" -}}
{{- include "quorate.guardNames" . -}}
{{- include "quorate.guardLabels" . -}}
{{- include "quorate.guardMode" . -}}
{{- include "quorate.guardSet" . -}}
{{- include "quorate.guardBox" . -}}
{{- include "quorate.guardVoters" . -}}
{{- include "quorate.guardTiming" . -}}
{{- include "quorate.guardPods" . -}}
{{- include "quorate.guardService" . -}}
{{- include "quorate.guardUpgrade" . -}}
{{- include "quorate.guardSiblings" . -}}
{{- end -}}

{{- define "quorate.guardMode" -}}
{{- $work := .Values.work -}}
{{- $guarded := dict "--election" "election" "--election-file" "elections" "--voter" "voters" "--key-prefix" "keyPrefix" "--ttl" "timing.ttl" "--preset" "timing.preset" -}}
{{- range .Values.extraArgs -}}
{{- $flag := toString . | splitList "=" | first -}}
{{- with get $guarded $flag -}}
{{- fail (printf "quorate: extraArgs has %s, where the chart cannot see a change that makes two leaders: set %s" $flag .) -}}
{{- end -}}
{{- end -}}
{{- if eq .Values.mode "exec" -}}
{{- if not $work.image.repository -}}
{{- fail "quorate: mode=exec wraps a container of yours, and work.image.repository is empty: name its image" -}}
{{- else if not (or $work.image.tag $work.image.digest) -}}
{{- fail "quorate: work.image has neither a tag nor a digest: name one, so that all candidates run the same" -}}
{{- else if not $work.command -}}
{{- fail "quorate: mode=exec starts work.command, which is empty: give the whole command line, because the image's own entry point cannot be seen from here" -}}
{{- else if has "--" $work.options -}}
{{- fail "quorate: work.options has --, after which the command begins: put the command into work.command" -}}
{{- end -}}
{{- range $work.ports -}}
{{- if eq .name "http" -}}
{{- fail "quorate: work.ports has a port called http, which is the name of the port of Quorate itself: call it web, for example" -}}
{{- else if eq (int .containerPort) (int $.Values.service.port) -}}
{{- fail (printf "quorate: the work and Quorate itself both have port %d: set service.port" (int .containerPort)) -}}
{{- end -}}
{{- end -}}
{{- if .Values.extraArgs -}}
{{- fail "quorate: extraArgs is for `quorate run` of mode=standalone: put options of `quorate exec` into work.options" -}}
{{- end -}}
{{- else if or $work.image.repository $work.command $work.options $work.ports $work.envFrom $work.statusFile -}}
{{- fail "quorate: work is given, and mode=standalone starts no work: set mode=exec" -}}
{{- end -}}
{{- end -}}

{{/* What is for one election alone. */}}
{{- define "quorate.guardSet" -}}
{{- if .Values.elections -}}
{{- include "quorate.guardElections" (list . "elections") -}}
{{- range list "podLabel" "endpointSlice" "podDeletionCost" -}}
{{- if (get $.Values.gates .).enabled -}}
{{- fail (printf "quorate: gates.%s is for the one Pod that leads, and with elections every Pod leads some: disable it; gates.events works for them" .) -}}
{{- end -}}
{{- end -}}
{{- if .Values.gates.leaseMirror.enabled -}}
{{- fail "quorate: gates.leaseMirror writes a Lease once per ttl, and one for each of elections would flood the API server: disable it; gates.events works for them" -}}
{{- else if eq .Values.readiness "leader" -}}
{{- fail "quorate: readiness=leader is for one election, and elections has several, which all Pods share: set readiness=candidate" -}}
{{- else if and (ne .Values.mode "exec") (has (include "quorate.watchdog" .) (list "exit" "kill")) -}}
{{- fail (printf "quorate: watchdog=%s would end a candidate and with it all of its elections: leave it empty, or set mode=exec" (include "quorate.watchdog" .)) -}}
{{- end -}}
{{- range .Values.work.options -}}
{{- if regexMatch `^--acquire-timeout` . -}}
{{- fail (printf "quorate: work.options has %s, and with elections a Pod leaves most names to others, so not being elected is no reason to give up: remove it" .) -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{- define "quorate.guardBox" -}}
{{- if and .Values.bundledVoters.enabled .Values.voters -}}
{{- fail "quorate: voters and bundledVoters.enabled are both given: use the bundled voters, or name your own" -}}
{{- end -}}
{{- if and .Values.bundledVoters.enabled .Values.auth.existingSecret -}}
{{- fail "quorate: auth.existingSecret is for voters of your own: for the bundled ones set bundledVoters.existingSecret, with the keys password and previousPassword" -}}
{{- end -}}
{{- if and .Values.bundledVoters.enabled .Values.renderedOnly (not .Values.bundledVoters.existingSecret) -}}
{{- fail "quorate: renderedOnly=true, and the bundled voters would get new passwords each time the chart is rendered: make a Secret with the keys password and previousPassword, and name it in bundledVoters.existingSecret" -}}
{{- end -}}
{{- if not (or .Values.bundledVoters.enabled .Values.voters) -}}
{{- fail "quorate: no voters: name 3, 5, 7 or 9 independent Redis servers in voters, or set bundledVoters.enabled=true" -}}
{{- end -}}
{{- end -}}

{{- define "quorate.guardPods" -}}
{{- include "quorate.guardElection" (list (include "quorate.election" .) "election") -}}
{{- if and (eq .Values.readiness "leader") (eq (toString .Values.podDisruptionBudget.enabled) "true") -}}
{{- fail "quorate: podDisruptionBudget.enabled with readiness=leader: only the leader is ever Ready, so a budget would block every drain of its node: set podDisruptionBudget.enabled=auto or false" -}}
{{- end -}}
{{- if and (include "quorate.hasGate" .) (eq (toString .Values.serviceAccount.automount) "false") -}}
{{- fail "quorate: serviceAccount.automount=false, and gates speak with the API server: set serviceAccount.automount=auto, or disable the gates" -}}
{{- end -}}
{{- $deadline := default 600 .Values.progressDeadlineSeconds | int64 -}}
{{- if eq .Values.readiness "leader" -}}
{{- if .Values.progressDeadlineSeconds -}}
{{- fail "quorate: progressDeadlineSeconds with readiness=leader: only the leader is ever Ready, so the Deployment would count as failed: leave it empty" -}}
{{- end -}}
{{- else if ge (int64 .Values.minReadySeconds) $deadline -}}
{{- fail (printf "quorate: minReadySeconds=%v must be less than the %d of progressDeadlineSeconds: raise that, too" .Values.minReadySeconds $deadline) -}}
{{- end -}}
{{- if and .Values.podMonitor.enabled .Values.serviceMonitor.enabled -}}
{{- fail "quorate: podMonitor and serviceMonitor are both enabled: each candidate would be scraped twice, and one leader would be counted as two: enable one" -}}
{{- end -}}
{{- $least := include "quorate.leastGrace" . | int64 -}}
{{- with .Values.terminationGracePeriodSeconds -}}
{{- if lt (int64 .) $least -}}
{{- fail (printf "quorate: terminationGracePeriodSeconds=%v is shorter than the %d that timing.drainTimeout and timing.stopGrace need: leave it empty, or shorten those" . $least) -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{- define "quorate.guardService" -}}
{{- $service := .Values.service -}}
{{- $type := default "ClusterIP" $service.type -}}
{{- if and (ne $type "ClusterIP") (not (include "quorate.hasLeaderService" .)) -}}
{{- fail (printf "quorate: service.type=%s is the type of the Service that leads to the leader, and there is none: set gates.podLabel.enabled=true or gates.endpointSlice.enabled=true" $type) -}}
{{- else if and $service.nodePort (eq $type "ClusterIP") -}}
{{- fail (printf "quorate: service.nodePort=%v, and a Service of the type ClusterIP has none: set service.type=NodePort or LoadBalancer" $service.nodePort) -}}
{{- else if and $service.externalTrafficPolicy (eq $type "ClusterIP") -}}
{{- fail (printf "quorate: service.externalTrafficPolicy=%s, and a Service of the type ClusterIP gets no traffic from outside: set service.type=NodePort or LoadBalancer" $service.externalTrafficPolicy) -}}
{{- else if ne $type "LoadBalancer" -}}
{{- range $key := list "loadBalancerIP" "loadBalancerClass" "loadBalancerSourceRanges" -}}
{{- with get $service $key -}}
{{- fail (printf "quorate: service.%s=%v, and there is no load balancer: set service.type=LoadBalancer" $key .) -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{/* Two names of one number, and labels that the chart sets itself. */}}
{{- define "quorate.guardLabels" -}}
{{- $count := toString (include "quorate.replicas" .) -}}
{{- if and (ne $count (toString .Values.replicas)) (ne (toString .Values.replicas) "3") -}}
{{- fail (printf "quorate: replicas=%v and replicaCount=%s are two names of one number: remove one" .Values.replicas $count) -}}
{{- end -}}
{{- $ours := list "app.kubernetes.io/name" "app.kubernetes.io/instance" "app.kubernetes.io/component" -}}
{{- range $key, $labels := dict "commonLabels" .Values.commonLabels "podLabels" .Values.podLabels "bundledVoters.podLabels" .Values.bundledVoters.podLabels -}}
{{- range $label, $_ := $labels -}}
{{- if has $label $ours -}}
{{- fail (printf "quorate: %s has %s, by which Services and budgets of this chart select Pods: remove it" $key $label) -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- range $label := list "helm.sh/chart" "app.kubernetes.io/version" "app.kubernetes.io/managed-by" -}}
{{- if hasKey (default dict $.Values.commonLabels) $label -}}
{{- fail (printf "quorate: commonLabels has %s, which the chart sets itself: remove it" $label) -}}
{{- end -}}
{{- end -}}
{{- end -}}
