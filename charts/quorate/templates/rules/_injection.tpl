{{/* Alerts about the injector, and the load of injected pods. _alert.tpl describes the context of these templates. */}}

{{- define "quorate.rules.VotersNearCapacity" }}
# The divisor is the number of pods with a TTL of 10 s that the bundled voters carry. Half the TTL means twice the
# requests.
- alert: QuorateVotersNearCapacity
  expr: |-
    sum{{ if .cluster }} by (cluster) {{ end }}(max by ({{ .cluster }}namespace, pod) (10 / quorate_ttl_seconds{{ .pods }})) / {{ .capacity }} > {{ .threshold }}
  for: 30m
  labels: {severity: warning}
  annotations:
    summary: The voters have little room left for rollouts.
    description: >-
      The injected pods are {{`{{ $value | humanizePercentage }}`}} of the {{ .capacity }} that the voters' CPU time and memory carry.
    runbook: docs/reference/alerts.md#quoratevotersnearcapacity
{{- end }}

{{- define "quorate.rules.PodWithoutCandidate" }}
# Each replica of the injector counts the same pods. The alert goes to the pods' namespace.
- alert: QuoratePodWithoutCandidate
  expr: |-
    max by ({{ .cluster }}namespace, workload) (
      label_replace(quorate_injector_pods_without_candidate{{ .injector.reports }}, "namespace", "$1", "pod_namespace", "(.*)")
    ) > 0
  for: 2m
  labels: {severity: critical}
  annotations:
    summary: Pods that are to be a singleton run without a candidate.
    description: >-
      {{`{{ $labels.workload }}`}} in {{`{{ $labels.namespace }}`}} has the label quorate.dev/inject, but {{`{{ $value }}`}} of its pods
      have no candidate, so they all work.
    runbook: docs/reference/alerts.md#quoratepodwithoutcandidate
{{- end }}

{{- define "quorate.rules.InjectorDown" }}
# kube-state-metrics decides if it is installed. Otherwise failed scrapes count, but only if a scrape has succeeded before,
# because a firewall may keep Prometheus out. Deleted pods are not targets, so the third part remembers them for a day.
- alert: QuorateInjectorDown
  expr: |-
    group by ({{ .cluster }}namespace) (
      kube_deployment_status_replicas_available{{ .injector.deployment }} == 0
      {{- if .injector.isReachable }}
      or up{{ .injector.pods }} == 0 and on ({{ ternary "namespace" .alertScope .isPlain }}) (max_over_time(up{{ .injector.pods }}[1d]) == 1 or ALERTS{alertname="QuorateInjectorDown"})
      {{- if .injector.isMonitored }}
      or max_over_time(up{{ .injector.pods }}[1d]) == 1
      {{- /* A cluster may have been renamed or retired. */}}
      {{- if .cluster }} unless on (namespace) up{{ .injector.pods }} == 1{{ end }}
      {{- end }}
      {{- end }}
    ) unless on ({{ .cluster }}namespace) (
      up{{ .injector.pods }} == 1 or kube_deployment_status_replicas_available{{ .injector.deployment }} > 0
    )
    {{- /* Relabelings may give `cluster` only to kube-state-metrics, or only to the injector's targets. */}}
    {{- if .cluster }}
    unless on (cluster, namespace) group by (namespace) (kube_deployment_status_replicas_available{{ .injector.deployment }} > 0)
    unless on (namespace) kube_deployment_status_replicas_available{{ trimSuffix "}" .injector.deployment }},cluster=""} > 0
    {{- end }}
  for: 2m
  labels: {severity: critical}
  annotations:
    summary: No replica of the injector responds.
    description: >-
      The injector in {{`{{ $labels.namespace }}`}} is not available. While it is down, no pod with the label
      quorate.dev/inject can be created.
    runbook: docs/reference/alerts.md#quorateinjectordown
{{- end }}
