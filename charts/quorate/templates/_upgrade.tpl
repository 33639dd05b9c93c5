{{/* The checks of an upgrade that only this chart has: for the worker, a change of voters, and namespaces with injected Pods. They take the
results of `lookup` as arguments, so that they can be tested without a cluster. */}}

{{/* Refuses to replace a running worker with idle candidates, as an upgrade does that lacks the release's values. Takes the root and
the installed Deployment. */}}
{{- define "quorate.validateWorkerKept" -}}
  {{- $root := index . 0 -}}
  {{- $installed := index . 1 -}}
  {{- $isOwn := eq (dig "metadata" "annotations" "meta.helm.sh/release-name" "" $installed) $root.Release.Name -}}
  {{- if and $isOwn (dig "spec" "replicas" 0 $installed) (ne $root.Values.mode "exec") -}}
    {{- range $installed.spec.template.spec.containers -}}
      {{- if and (eq .name "work") (has "/opt/quorate/quorate" (default list .command)) -}}
        {{- fail "quorate: this upgrade would replace the worker with idle candidates, because its values lack mode=exec: add --reuse-values, or give your values again. To remove the worker, first upgrade with --reuse-values and replicas=0" -}}
      {{- end -}}
    {{- end -}}
  {{- end -}}
{{- end -}}

{{/* The container of the installed candidates. Returns JSON. */}}
{{- define "quorate.lookupCandidate" -}}
  {{- $candidate := dict -}}
  {{- range lookup "apps/v1" "Deployment" .Release.Namespace (include "quorate.fullname" .) | dig "spec" "template" "spec" "containers" list -}}
    {{- if and (not $candidate) (has .name (list "work" "quorate")) }}{{ $candidate = . }}{{ end -}}
  {{- end -}}
  {{- toJson $candidate -}}
{{- end -}}

{{/* Not empty, because injected Pods read a ConfigMap of the release. */}}
{{- define "quorate.servesInjectedPods" }}true{{ end -}}

{{/* The override that has applied only to the release's own candidates, and whose value would change the configuration of injected
Pods too much for a rollout; empty if there is none. Takes the root and `quorate.effectiveAnnotations`. */}}
{{- define "quorate.overrideThatMovesInjectedPods" -}}
  {{- $root := index . 0 -}}
  {{- $installed := index . 1 -}}
  {{- $sources := list -}}
  {{- with $installed.recorded -}}
    {{- $hasOtherVoters := ne (include "quorate.votersAnnotation" $root) (get . "quorate.dev/voters") -}}
    {{- $hasOtherTtl := include "quorate.isTtlStepTooLarge" (list $root .) | empty | not -}}
    {{- $changes := dict "keyPrefix" (ne $root.Values.keyPrefix $installed.recordedKeyPrefix)
          "voters" $hasOtherVoters "formerVoters" $hasOtherVoters "timing.ttl" $hasOtherTtl "timing.preset" $hasOtherTtl
          "trustServers" (ne (include "quorate.trustServers" $root) (get . "quorate.dev/trust-servers")) -}}
    {{- range $installed.overrides -}}
      {{- /* Another file of the configuration may have had any of them. */ -}}
      {{- if or (get $changes .key) (and (not .key) (has true (values $changes))) }}{{ $sources = append $sources .source }}{{ end -}}
    {{- end -}}
  {{- end -}}
  {{- with $sources }}{{ first . }}{{ end -}}
{{- end -}}

{{/* The names of the running Pods that were injected for this release. Takes the root and Pods. Returns a JSON list. */}}
{{- define "quorate.injectedPodNames" -}}
  {{- $root := index . 0 -}}
  {{- $names := list -}}
  {{- range index . 1 -}}
    {{- if and (eq (dig "metadata" "labels" "quorate.dev/release" "" .) $root.Release.Name) (include "quorate.isPodRunning" .) -}}
      {{- $names = append $names .metadata.name -}}
    {{- end -}}
  {{- end -}}
  {{- toJson $names -}}
{{- end -}}

{{/* The end of an error message: how to keep the installed voters as former voters. Takes the root and the installed voters,
encoded. */}}
{{- define "quorate.formerVotersAdvice" -}}
  {{- $root := index . 0 -}}
  {{- $installed := index . 1 -}}
  {{- $count := splitList " " $installed | len -}}
  {{- if eq $installed (include "quorate.bundledVoterList" (list $root $count) | include "quorate.encodeVoterList") -}}
    set bundledVoters.formerReplicas={{ $count }}
  {{- else -}}
    keep the installed ones in formerVoters
  {{- end -}}
{{- end -}}

{{/* The end of `quorate.overrideAdvice` for a list of voters that replaces bundled ones, or has used their login. Takes the root, the
key of that list, and the path of the chart's values. */}}
{{- define "quorate.ownVotersAdvice" -}}
  {{- $root := index . 0 -}}
  {{- $key := index . 1 -}}
  {{- $path := index . 2 -}}
  {{- if not (include "quorate.hasOwnVoters" $root) -}}
    , and set {{ $path }}auth to {{ include "quorate.bundledAuth" $root | fromYaml | toRawJson }}
  {{- end -}}
  {{- if and (eq $key "voters") (include "quorate.usesBundledVoters" $root) -}}
    , and set {{ $path }}bundledVoters.enabled to false (that removes the bundled voters: if the list names one of them, set none of these values, and change the voters with all candidates stopped)
  {{- else if and (eq $key "formerVoters") $root.Values.bundledVoters.formerReplicas -}}
    , and set {{ $path }}bundledVoters.formerReplicas to 0
  {{- end -}}
{{- end -}}

{{/* The names of the former voters that the new list leaves out, separated by blanks. */}}
{{- define "quorate.retiredVoterNames" -}}
  {{- $names := list -}}
  {{- range slice (include "quorate.allVoters" . | fromYamlArray) (include "quorate.voters" . | fromYamlArray | len) -}}
    {{- $names = append $names .name -}}
  {{- end -}}
  {{- join " " $names -}}
{{- end -}}

{{/* Not empty if a hook runs `quorate change-voters`. */}}
{{- define "quorate.hasVoterChangeHook" -}}
  {{- if and (include "quorate.encodedFormerVoters" .) (ne (toString (.Values.voterChange).hook) "false") }}true{{ end -}}
{{- end -}}

{{/* Refuses to remove the former voters before the change of voters has finished. */}}
{{- define "quorate.validateVoterChangeFinished" -}}
  {{- $job := lookup "batch/v1" "Job" .Release.Namespace (printf "%s-change-voters" (include "quorate.fullname" .)) -}}
  {{- range include "quorate.servedNamespaces" . | fromJsonArray -}}
    {{- include "quorate.validateFormerVotersUnused" (list $ (set (include "quorate.lookupNamespace" (list $ .) | fromJson) "job" $job)) -}}
  {{- end -}}
{{- end -}}

{{/* Refuses to remove the former voters if the hook has not succeeded, or if a Pod may know only them. Takes the root and the objects
that were found: the hook's `job`, and the `pods` and `map` of `quorate.lookupNamespace`. A Job or Pod that is older than the data of
that ConfigMap is from before the change. All times are the API server's, in UTC, so they compare as text. */}}
{{- define "quorate.validateFormerVotersUnused" -}}
  {{- $root := first . -}}
  {{- $found := last . -}}
  {{- $configuredAt := "" -}}
  {{- range dig "metadata" "managedFields" list $found.map -}}
    {{- if and (hasKey (default dict .fieldsV1) "f:data") (gt (toString .time) $configuredAt) }}{{ $configuredAt = toString .time }}{{ end -}}
  {{- end -}}
  {{- $hasSucceeded := and (dig "status" "succeeded" 0 $found.job) (ge (dig "metadata" "creationTimestamp" "" $found.job) $configuredAt) -}}
  {{- if not (or $hasSucceeded (eq (include "quorate.voterChangeStage" $root) "finished")) -}}
    {{- fail (printf "quorate: the former voters would be removed, and the Job %s-change-voters has not finished the change: read its log, and repeat the upgrade with both lists. If the command ran elsewhere and `quorate status` shows the stage finished, add voterChange.stage=finished" (include "quorate.fullname" $root)) -}}
  {{- end -}}
  {{- $candidate := include "quorate.candidateSelector" $root | fromYaml -}}
  {{- $stalePods := list -}}
  {{- range $found.pods -}}
    {{- $labels := default dict .metadata.labels -}}
    {{- $usesRelease := or (eq (get $labels "quorate.dev/release") $root.Release.Name) (deepEqual $candidate (pick $labels "app.kubernetes.io/name" "app.kubernetes.io/instance" "app.kubernetes.io/component")) -}}
    {{- if and $usesRelease (include "quorate.isPodRunning" .) (lt .metadata.creationTimestamp $configuredAt) -}}
      {{- $namespace := default $root.Release.Namespace .metadata.namespace -}}
      {{- $stalePods = append $stalePods (eq $namespace $root.Release.Namespace | ternary .metadata.name (printf "%s/%s" $namespace .metadata.name)) -}}
    {{- end -}}
  {{- end -}}
  {{- with $stalePods -}}
    {{- fail (printf "quorate: these Pods are older than the release's configuration, and may know only the former voters: %s. If those voters restart empty, such a Pod can become a second leader: restart the Pods first" (join ", " .)) -}}
  {{- end -}}
{{- end -}}

{{/* Reads a namespace from the cluster. Takes the root and the namespace. Returns JSON: `map` is the ConfigMap of injected Pods, and
`pods` has all Pods, without their specs. */}}
{{- define "quorate.lookupNamespace" -}}
  {{- $root := index . 0 -}}
  {{- $namespace := index . 1 -}}
  {{- $pods := list -}}
  {{- range (lookup "v1" "Pod" $namespace "").items -}}
    {{- $metadata := pick .metadata "name" "namespace" "labels" "creationTimestamp" "deletionTimestamp" -}}
    {{- $pods = append $pods (dict "metadata" $metadata "status" (pick (default dict .status) "phase")) -}}
  {{- end -}}
  {{- dict "map" (lookup "v1" "ConfigMap" $namespace (printf "%s-injected" (include "quorate.fullname" $root))) "pods" $pods | toJson -}}
{{- end -}}

{{/* Not empty if this Pod has not ended, and is not being deleted. */}}
{{- define "quorate.isPodRunning" -}}
  {{- if not (or .metadata.deletionTimestamp (has (.status).phase (list "Succeeded" "Failed"))) }}true{{ end -}}
{{- end -}}

{{/* Refuses to drop a namespace whose Pods use the release. They would lose the voters, or keep a list that no later upgrade
changes. Takes the root, the namespace, and the result of `quorate.lookupNamespace`. */}}
{{- define "quorate.validateNamespaceRemoval" -}}
  {{- $root := first . -}}
  {{- $namespace := index . 1 -}}
  {{- $found := last . -}}
  {{- $names := include "quorate.injectedPodNames" (list $root $found.pods) | fromJsonArray -}}
  {{- /* A release of the same name may serve the namespace by now. */ -}}
  {{- if and $names (eq (dig "metadata" "annotations" "meta.helm.sh/release-namespace" "" $found.map) $root.Release.Namespace) -}}
    {{- fail (printf "quorate: namespaces no longer has %s, where these Pods use the release: %s. Their work would stop. Keep the namespace in the list, or first stop these Pods or remove their candidates. To cut them off all the same, delete the ConfigMap %s there" $namespace (join ", " $names) $found.map.metadata.name) -}}
  {{- end -}}
{{- end -}}
