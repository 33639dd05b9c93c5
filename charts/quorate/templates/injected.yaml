{{- /* The objects for Pods that `quorate inject` has changed. That command reads no cluster, so it relies on these names:
the ConfigMap `…-injected`, the Secret `…-voters`, the label `quorate.dev/release` and the port `quorate`. */ -}}
{{- $name := printf "%s-injected" (include "quorate.fullname" .) -}}
{{- $releaseLabel := dict "quorate.dev/release" .Release.Name | toYaml -}}
{{- $injectFlags := include "quorate.injectFlags" . | fromJsonArray -}}
{{- /* Injected Pods get only these keys of the candidates' configuration. A workload keeps the image that it was injected with, and an
older image refuses a key that it does not know. tests/chart/injection/injected_keys.rs names the other keys, with the reasons. */ -}}
{{- $configuration := pick (include "quorate.configuration" . | fromYaml)
      "keyPrefix" "cluster" "priority" "failback" "voters" "formerVoters" "allowSingleVoter" "trustServers"
      "auth" "tls" "timing" "onEpochReset" "log" -}}
{{- $crossNamespaceConfiguration := include "quorate.crossNamespaceConfiguration" (list . $configuration) -}}
{{- $otherNamespaces := include "quorate.otherNamespaces" . | fromJsonArray -}}
{{- $servedNamespaces := prepend $otherNamespaces .Release.Namespace -}}
{{- range $index, $namespace := $servedNamespaces }}
{{- if gt $index 0 }}
---
{{ end -}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  namespace: {{ quote $namespace }}
  labels: {{- include "quorate.labels" $ | nindent 4 }}
data:
  # The flags that this release needs.
  command: {{ printf "quorate inject %s" (join " " $injectFlags) | quote }}
  # Each workload brings its own election, readiness and port.
  quorate.yaml: |
    {{- eq $namespace $.Release.Namespace | ternary (toYaml $configuration) $crossNamespaceConfiguration | nindent 4 }}
{{- end }}
{{- if and (include "quorate.bundledVoterCount" .) .Values.networkPolicy.enabled }}
---
# It selects the voters. A policy that selected the injected Pods would cut them off from all that it does not list.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "quorate.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels: {{- include "quorate.voterSelector" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels: {{- $releaseLabel | nindent 14 }}
        {{- with $otherNamespaces }}
        - namespaceSelector:
            matchExpressions:
              - {key: kubernetes.io/metadata.name, operator: In, values: {{ toJson . }}}
          podSelector:
            matchLabels: {{- $releaseLabel | nindent 14 }}
        {{- end }}
      ports:
        - {port: redis, protocol: TCP}
{{- end }}
{{- if .Values.serviceMonitor.enabled }}
{{- range $namespace := $servedNamespaces }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  namespace: {{ quote $namespace }}
  labels: {{- include "quorate.labels" $ | nindent 4 }}
    app.kubernetes.io/component: injected
spec:
  type: ClusterIP
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- $releaseLabel | nindent 4 }}
  ports:
    - {name: quorate, port: 9797, targetPort: quorate}
{{- end }}
{{- end }}
{{- range $kind, $monitor := dict "PodMonitor" .Values.podMonitor "ServiceMonitor" .Values.serviceMonitor }}
{{- if $monitor.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: {{ $kind }}
metadata:
  name: {{ $name }}
  namespace: {{ $.Release.Namespace | quote }}
  labels: {{- include "quorate.labelsWith" (list $ $monitor.labels) | nindent 4 }}
spec:
  # Their series get the label quorate_dev_release.
  podTargetLabels: [quorate.dev/release]
  {{- if $otherNamespaces }}
  namespaceSelector:
    matchNames: {{ include "quorate.servedNamespaces" $ }}
  {{- end }}
  selector:
    {{- if eq $kind "PodMonitor" }}
    matchLabels: {{- $releaseLabel | nindent 6 }}
  podMetricsEndpoints:
    {{- else }}
    matchLabels: {{- include "quorate.selector" $ | nindent 6 }}
      app.kubernetes.io/component: injected
  endpoints:
    {{- end }}
    - port: quorate
      {{- include "quorate.monitorEndpoint" (merge (pick $.Values "storedSeries") $monitor) | nindent 6 }}
{{- end }}
{{- end }}
