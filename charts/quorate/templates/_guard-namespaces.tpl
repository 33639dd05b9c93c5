{{/* Refuses lists of namespaces and service accounts that cannot work, and an upgrade that would cut running Pods off. */}}
{{- define "quorate.guardNamespaces" -}}
{{- $label := `[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?` -}}
{{- range include "quorate.otherNamespaces" . | fromJsonArray -}}
{{- if not (regexMatch (printf "^%s$" $label) .) -}}
{{- fail (printf "quorate: namespaces has %q, which is not the name of a namespace: list each one by its name, of at most 63 lower-case letters, digits and dashes. Patterns are not supported" .) -}}
{{- end -}}
{{- end -}}
{{- $served := include "quorate.namespaces" . | fromJsonArray -}}
{{- range include "quorate.listed" (.Values.traffic).serviceAccounts | fromJsonArray -}}
{{- $space := splitList "/" . | first -}}
{{- if not (regexMatch (printf `^%s/[a-z0-9]([a-z0-9.-]*[a-z0-9])?$` $label) .) -}}
{{- fail (printf "quorate: traffic.serviceAccounts has %q: write NAMESPACE/NAME in lower case, such as %s/default" . $.Release.Namespace) -}}
{{- else if not (has $space $served) -}}
{{- fail (printf "quorate: traffic.serviceAccounts has %s, and the release does not serve the namespace %s: add it to namespaces, or remove the account" . $space) -}}
{{- end -}}
{{- end -}}
{{- range include "quorate.allVoters" . | fromYamlArray -}}
{{- /* It may have a password, so it is not shown. */ -}}
{{- if and .qualifiedUrl (not (include "quorate.isUrl" .qualifiedUrl)) -}}
{{- fail (printf "quorate: the chart does not take the qualifiedUrl of voter %s: write it like its url, without a login, and with a host that is found from every namespace" .name) -}}
{{- end -}}
{{- end -}}
{{- $installed := lookup "v1" "ConfigMap" .Release.Namespace (include "quorate.fullname" .) -}}
{{- range dig "metadata" "annotations" "quorate.dev/namespaces" "" $installed | splitList " " | compact -}}
{{- if not (has . $served) -}}
{{- include "quorate.guardLeft" (list $ . (include "quorate.seenIn" (list $ .) | fromJson)) -}}
{{- end -}}
{{- end -}}
{{- end -}}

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
