{{/* Decides whether the release has bundled voters, also for `bundledVoters.enabled: auto`. */}}

{{/* Not empty if all voters are bundled. `auto` must never start a second set of voters because an upgrade lacks the release's
values. */}}
{{- define "quorate.usesBundledVoters" -}}
  {{- $enabled := toString .Values.bundledVoters.enabled -}}
  {{- if .Values.bundledVoters.only -}}
  {{- else if or (eq $enabled "true") (and (eq $enabled "auto") (not .Values.voters) (not (include "quorate.whyNotBundled" .))) }}true{{ end -}}
{{- end -}}

{{/* Why `auto` does not bring bundled voters to a release that names no voters; empty if it does. The cluster is asked once. */}}
{{- define "quorate.whyNotBundled" -}}
  {{- if not (hasKey . "quorate.dev/why-not-bundled") -}}
    {{- $_ := set . "quorate.dev/why-not-bundled" (include "quorate.computeWhyNotBundled" .) -}}
  {{- end -}}
  {{- get . "quorate.dev/why-not-bundled" -}}
{{- end -}}

{{/* Computes the reason that `quorate.whyNotBundled` caches. */}}
{{- define "quorate.computeWhyNotBundled" -}}
  {{- $namespace := .Release.Namespace -}}
  {{- $fullname := include "quorate.fullname" . -}}
  {{- $served := include "quorate.servedNamespaces" . | fromJsonArray -}}
  {{- $installed := lookup "v1" "ConfigMap" $namespace $fullname | dig "metadata" "annotations" dict -}}
  {{- /* Only `helm lint` renders a release that is neither installed nor upgraded. */ -}}
  {{- if and (eq .Release.Name "test-release") (not .Release.IsInstall) (not .Release.IsUpgrade) -}}
  {{- else if not (include "quorate.seesCluster" .) -}}
    the chart cannot see the cluster.
    {{- if not .Values.renderedOnly }}{{ "\n" }}For a preview, add --set bundledVoters.enabled=true.{{ end }}
    {{- "\n" }}To deploy rendered manifests, {{ if not .Values.renderedOnly }}also set renderedOnly=true, and {{ end }}follow the guide (docs/kubernetes/platforms.md#rendered-manifests).
    {{- "\n" }}{{ include "quorate.existingSecretAdvice" . }}
  {{- else if $installed -}}
    {{- /* During a change of voters the new list is the last. */ -}}
    {{- $present := get $installed "quorate.dev/voters" | splitList " > " | last -}}
    {{- if not (contains (printf "//%s-0.%s-voters.%s.svc:" (include "quorate.voterName" .) $fullname $namespace) $present) -}}
      the release has voters of your own
    {{- else if and (not (include "quorate.hasInjector" .)) (lookup "v1" "Service" $namespace (include "quorate.injectorName" .)) -}}
      this upgrade would remove the injector. If you have forgotten the values of the release, give --reuse-values instead
    {{- else -}}
      {{- $former := append (get $installed "quorate.dev/namespaces" | splitList " ") $namespace -}}
      {{- range $former }}{{ $served = without $served . }}{{ end -}}
      {{- include "quorate.podOfEarlierRelease" (list . $served) -}}
    {{- end -}}
  {{- else if or .Values.formerVoters .Values.cluster .Values.auth.existingSecret .Values.tls.existingSecret -}}
    other values are for voters of your own
  {{- else if not .Release.IsInstall -}}
    this is an upgrade, and the release has no bundled voters
  {{- else -}}
    {{- with include "quorate.podOfEarlierRelease" (list . $served) -}}
      {{ . }}. If those voters were bundled, first wait until they are gone, or the new ones start minutes late: {{ include "quorate.waitForOldVotersCommand" $ }}
    {{- end -}}
  {{- end -}}
{{- end -}}

{{/* The command that waits for the voters of an uninstalled release. A new StatefulSet backs off while their Pods have its names. */}}
{{- define "quorate.waitForOldVotersCommand" -}}
  kubectl --namespace {{ .Release.Namespace }} wait pods --for=delete --timeout=30m --selector app.kubernetes.io/instance={{ .Release.Name }},app.kubernetes.io/component=voter
{{- end -}}

{{/* Names an injected Pod that has outlived an uninstall, and may lead on other voters. Takes the root, and the namespaces that the
release does not serve yet. */}}
{{- define "quorate.podOfEarlierRelease" -}}
  {{- $root := index . 0 -}}
  {{- $newNamespaces := index . 1 -}}
  {{- $found := "" -}}
  {{- range $namespace := $newNamespaces -}}
    {{- range (include "quorate.lookupNamespace" (list $root $namespace) | fromJson).pods -}}
      {{- if and (eq (dig "labels" "quorate.dev/release" "" .metadata) $root.Release.Name) (not (has (toString .status.phase) (list "Succeeded" "Failed"))) -}}
        {{- $found = printf "the Pod %s/%s still has the voters of an earlier release of this name" $namespace .metadata.name -}}
      {{- end -}}
    {{- end -}}
  {{- end -}}
  {{- $found -}}
{{- end -}}
