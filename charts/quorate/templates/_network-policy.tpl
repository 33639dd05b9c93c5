{{/* Decides whether the candidates' policy keeps admitting every source to the work's ports in mode `exec`. */}}

{{/* Not empty if the installed policy has that rule, or may have it because the chart cannot see the cluster. Without the rule, a
namespace that denies ingress by default would cut off the work. */}}
{{- define "quorate.keepsOpenPorts" -}}
  {{- if and .Values.networkPolicy.enabled (ne (toString .Values.networkPolicy.keepOpenPorts) "false") -}}
    {{- if include "quorate.seesCluster" . -}}
      {{- /* A policy that the chart made only for `extraIngress` begins with Quorate's port alone, and has further rules. A policy
      with only that port has never admitted anybody to the work's ports. */ -}}
      {{- with include "quorate.installedPolicy" . | fromJson | dig "spec" "ingress" list -}}
        {{- if or (and (eq (len .) 1) (not $.Values.work.ports)) (gt (first . | dig "ports" list | len) 1) }}true{{ end -}}
      {{- end -}}
    {{- else -}}
      true
    {{- end -}}
  {{- end -}}
{{- end -}}

{{/* The candidates' policy in the cluster, as JSON. */}}
{{- define "quorate.installedPolicy" -}}
  {{- lookup "networking.k8s.io/v1" "NetworkPolicy" .Release.Namespace (include "quorate.fullname" .) | toJson -}}
{{- end -}}
