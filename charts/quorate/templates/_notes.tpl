{{/* Parts of NOTES.txt. */}}

{{/* The warning, with its remedy, if this upgrade replaces a Secret that injected workloads mount; otherwise empty. Takes the root and
the `data` of the installed ConfigMap `…-injected`. */}}
{{- define "quorate.replacedSecretsWarning" -}}
{{- $root := index . 0 -}}
{{- $installed := index . 1 -}}
{{- $configuration := get $installed "quorate.yaml" -}}
{{- $command := get $installed "command" -}}
{{- $generated := printf "%s-voters" (include "quorate.fullname" $root) -}}
{{- $former := dict -}}
{{- $changes := list -}}
{{- $flags := include "quorate.injectFlags" $root | fromJsonArray -}}
{{- range $use, $secret := include "quorate.mountedSecrets" $root | fromYaml -}}
  {{- $before := regexFind (printf `--secret %s=\S+` $use) $command | splitList "=" | last | default $generated -}}
  {{- if and (contains (printf "/etc/quorate-secrets/%s/" $use) $configuration) (ne $before $secret) -}}
    {{- $_ := set $former $use $before -}}
    {{- $changes = append $changes (printf "%s with %s" $before $secret) -}}
    {{- /* The flags omit the default name, but --reuse-values would then keep the former one. */ -}}
    {{- $mount := printf "%s=%s" $use $secret -}}
    {{- if not (has $mount $flags) }}{{ $flags = concat $flags (list "--secret" $mount) }}{{ end -}}
  {{- end -}}
{{- end -}}
{{- if $changes -}}
WARNING: this upgrade replaces the Secret {{ uniq $changes | join ", and " }}.
Your workloads still mount the former one. Their work stops once the voters refuse it, even if all Pods are Ready.
Update each workload now, in {{ include "quorate.servedNamespaces" $root | fromJsonArray | join ", " }}:

  - If `quorate inject` has changed it, inject it again. If you keep its manifest in Git, do that there:
      kubectl --namespace NAMESPACE get KIND/NAME -o yaml | quorate inject {{ join " " $flags }} --reuse-values | kubectl apply -f -
  {{- if include "quorate.hasInjector" $root }}
  - If it has the label quorate.dev/inject, wait for the injector, and then restart the workload:
      kubectl --namespace {{ $root.Release.Namespace }} rollout status deployment/{{ include "quorate.injectorName" $root }}
      kubectl --namespace NAMESPACE rollout restart KIND/NAME
  {{- end }}
  - If it uses the chart quorate-sidecar or a library, name the new Secret in its existingSecret or its volume.
{{- if and $former.auth (not (include "quorate.hasOwnVoters" $root)) (not (fromYaml $configuration).formerVoters) }}

Bundled voters restart with the new Secret within minutes. To go back instead, upgrade with
bundledVoters.existingSecret={{ $former.auth }}
{{- if include "quorate.otherNamespaces" $root | fromJsonArray }}, and copy that Secret to each of those namespaces that lacks it{{ end }}.
{{- end }}
{{- end -}}
{{- end -}}

{{/* The overrides with which `kubectl run` lists all elections, if the release has no candidate to run that in. It is a copy of the Pod
of `helm test`, which network policies admit. Returns JSON. */}}
{{- define "quorate.statusPodOverrides" -}}
{{- if eq (include "quorate.replicas" .) "0" }}
  {{- $name := printf "%s-status" (include "quorate.fullname" .) }}
  {{- $check := default dict .Values.check }}
  {{- $labels := merge (dict "app.kubernetes.io/component" "check") (include "quorate.selector" . | fromYaml) (include "quorate.podLabels" (list . $check.podLabels) | fromYaml) }}
  {{- $metadata := dict "labels" $labels }}
  {{- with $check.podAnnotations }}{{ $_ := set $metadata "annotations" . }}{{ end }}
  {{- $spec := (include "quorate.commandPod" (list . (list "status" "--all")) | fromYaml).spec }}
  {{- $_ := set (first $spec.containers) "name" $name }}
  {{- /* The default limit is for one candidate, and the list may have thousands of elections. */}}
  {{- $limits := ((first $spec.containers).resources).limits | default dict }}
  {{- if eq (toString $limits.memory) "64Mi" }}{{ $_ := set $limits "memory" "256Mi" }}{{ end }}
  {{- dict "apiVersion" "v1" "metadata" $metadata "spec" $spec | toJson }}
{{- end }}
{{- end -}}
