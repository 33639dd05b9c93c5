{{/* What a namespace has: the `map` with the configuration of injected Pods, and all `pods`, without their specs. Takes the root and the
namespace. Returns JSON. */}}
{{- define "quorate.seenIn" -}}
{{- $pods := list -}}
{{- range (lookup "v1" "Pod" (last .) "").items -}}
{{- $metadata := pick .metadata "name" "namespace" "labels" "creationTimestamp" "deletionTimestamp" -}}
{{- $pods = append $pods (dict "metadata" $metadata "status" (pick (default dict .status) "phase")) -}}
{{- end -}}
{{- dict "map" (lookup "v1" "ConfigMap" (last .) (printf "%s-injected" (include "quorate.fullname" (first .)))) "pods" $pods | toJson -}}
{{- end -}}

{{/* Not empty if this Pod has not ended, and is not being deleted. */}}
{{- define "quorate.isRunning" -}}
{{- if not (or .metadata.deletionTimestamp (has (.status).phase (list "Succeeded" "Failed"))) }}true{{ end -}}
{{- end -}}

{{/* For a namespace that is taken off the list. Its Pods would lose the voters, or keep a list of them that no later upgrade changes.
Takes the root, the namespace, and what was seen there. */}}
{{- define "quorate.guardLeft" -}}
{{- $root := first . -}}
{{- $space := index . 1 -}}
{{- $seen := last . -}}
{{- $names := list -}}
{{- range $seen.pods -}}
{{- if and (eq (dig "metadata" "labels" "quorate.dev/release" "" .) $root.Release.Name) (include "quorate.isRunning" .) -}}
{{- $names = append $names .metadata.name -}}
{{- end -}}
{{- end -}}
{{- /* A release of the same name may serve the namespace by now. */ -}}
{{- if and $names (eq (dig "metadata" "annotations" "meta.helm.sh/release-namespace" "" $seen.map) $root.Release.Namespace) -}}
{{- fail (printf "quorate: namespaces no longer has %s, where these Pods use the release: %s. Their work would stop. Keep the namespace in the list, or first stop these Pods or remove their candidates. To cut them off all the same, delete the ConfigMap %s there" $space (join ", " $names) $seen.map.metadata.name) -}}
{{- end -}}
{{- end -}}
