{{/* What only this chart knows of a change of voters: its bundled voters, its hooks and its Pods. */}}

{{/* How the installed voters become the former ones. Takes the root and their set. */}}
{{- define "quorate.asFormer" -}}
{{- $count := splitList " " (last .) | len -}}
{{- if eq (last .) (include "quorate.bundledList" (list (first .) $count) | include "quorate.setOf") -}}
set bundledVoters.formerReplicas={{ $count }}
{{- else -}}
keep the installed ones in formerVoters
{{- end -}}
{{- end -}}

{{/* The names of the voters that are only former, between blanks. */}}
{{- define "quorate.retired" -}}
{{- $names := list -}}
{{- range slice (include "quorate.allVoters" . | fromYamlArray) (include "quorate.voters" . | fromYamlArray | len) -}}
{{- $names = append $names .name -}}
{{- end -}}
{{- join " " $names -}}
{{- end -}}

{{/* Not empty if a hook runs `quorate change-voters`. */}}
{{- define "quorate.hasChangeHook" -}}
{{- if and (include "quorate.formerSet" .) (ne (toString (.Values.voterChange).hook) "false") }}true{{ end -}}
{{- end -}}

{{/* For the upgrade that removes the former voters. */}}
{{- define "quorate.guardFinished" -}}
{{- $job := lookup "batch/v1" "Job" .Release.Namespace (printf "%s-change-voters" (include "quorate.fullname" .)) -}}
{{- range include "quorate.namespaces" . | fromJsonArray -}}
{{- include "quorate.guardSeen" (list $ (set (include "quorate.seenIn" (list $ .) | fromJson) "job" $job)) -}}
{{- end -}}
{{- end -}}

{{/* Takes the root and what was found: the hook's `job`, and a namespace's `pods` and `map` with the configuration of injected Pods.
What is older than that configuration belongs to the time before the change. All times are the API server's, in UTC, so they compare as text. */}}
{{- define "quorate.guardSeen" -}}
{{- $root := first . -}}
{{- $seen := last . -}}
{{- $since := "" -}}
{{- range dig "metadata" "managedFields" list $seen.map -}}
{{- if and (hasKey (default dict .fieldsV1) "f:data") (gt (toString .time) $since) }}{{ $since = toString .time }}{{ end -}}
{{- end -}}
{{- $hasSucceeded := and (dig "status" "succeeded" 0 $seen.job) (ge (dig "metadata" "creationTimestamp" "" $seen.job) $since) -}}
{{- if not (or $hasSucceeded (eq (include "quorate.toldStage" $root) "finished")) -}}
{{- fail (printf "quorate: the former voters would be removed, and the Job %s-change-voters has not finished the change: read its log, and repeat the upgrade with both lists. If the command ran elsewhere and `quorate status` shows the stage finished, add voterChange.stage=finished" (include "quorate.fullname" $root)) -}}
{{- end -}}
{{- $candidate := include "quorate.candidate" $root | fromYaml -}}
{{- $older := list -}}
{{- range $seen.pods -}}
{{- $labels := default dict .metadata.labels -}}
{{- $isOurs := or (eq (get $labels "quorate.dev/release") $root.Release.Name) (deepEqual $candidate (pick $labels "app.kubernetes.io/name" "app.kubernetes.io/instance" "app.kubernetes.io/component")) -}}
{{- if and $isOurs (include "quorate.isRunning" .) (lt .metadata.creationTimestamp $since) -}}
{{- $space := default $root.Release.Namespace .metadata.namespace -}}
{{- $older = append $older (eq $space $root.Release.Namespace | ternary .metadata.name (printf "%s/%s" $space .metadata.name)) -}}
{{- end -}}
{{- end -}}
{{- with $older -}}
{{- fail (printf "quorate: these Pods are older than the release's configuration, and may know only the former voters: %s. If those voters restart empty, such a Pod can lead next to the real leader: restart the Pods first" (join ", " .)) -}}
{{- end -}}
{{- end -}}
