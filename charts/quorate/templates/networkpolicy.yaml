{{- /* Only the owner of the work knows what it reaches, and who may reach it. */}}
{{- $opensWorkPorts := or (ne .Values.mode "exec") (include "quorate.keepsOpenPorts" .) }}
{{- $limitsIngress := or $opensWorkPorts .Values.networkPolicy.extraIngress }}
{{- $limitsEgress := or (ne .Values.mode "exec") .Values.networkPolicy.extraEgress }}
{{- /* A policy with empty `policyTypes` would deny all ingress. */}}
{{- if and .Values.networkPolicy.enabled (or $limitsIngress $limitsEgress) }}
{{- $voterPorts := dict }}
{{- range include "quorate.allVoters" . | fromYamlArray }}
{{- if not .isBundled }}
{{- range include "quorate.urlHosts" .url | splitList " " | compact }}
{{- $_ := set $voterPorts (splitList ":" . | last) true }}
{{- end }}
{{- end }}
{{- if include "quorate.urlTopology" .url }}
{{- range dig "announcedPorts" (list 6379) $.Values.networkPolicy }}
{{- $_ := set $voterPorts (int . | toString) true }}
{{- end }}
{{- end }}
{{- end }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "quorate.fullname" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "quorate.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels: {{- include "quorate.selector" . | nindent 6 }}
    # The Pod of `helm test` reaches what candidates reach.
    matchExpressions:
      - {key: app.kubernetes.io/component, operator: In, values: [candidate, check]}
  policyTypes: [{{ list (and $limitsIngress "Ingress") (and $limitsEgress "Egress") | compact | join ", " }}]
  {{- if $limitsIngress }}
  ingress:
    # Workers ask, monitoring scrapes.
    - ports:
        - {port: http, protocol: TCP}
        {{- if $opensWorkPorts }}
        {{- range .Values.work.ports }}
        - {port: {{ .name }}, protocol: {{ default "TCP" .protocol }}}
        {{- end }}
        {{- end }}
    {{- with .Values.networkPolicy.extraIngress }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  {{- end }}
  {{- if $limitsEgress }}
  egress:
    {{- include "quorate.platformEgress" . | nindent 4 }}
    # A policy cannot name hosts: the voters by their ports, or by their Pods if they are bundled.
    {{- if include "quorate.hasOwnVoters" . }}
    - ports:
        {{- range $port, $_ := $voterPorts }}
        - {port: {{ $port }}, protocol: TCP}
        {{- end }}
    {{- end }}
    {{- if include "quorate.bundledVoterCount" . }}
    - ports:
        - {port: 6379, protocol: TCP}
      to:
        - podSelector:
            matchLabels: {{- include "quorate.voterSelector" . | nindent 14 }}
    {{- end }}
    {{- if and .Values.cluster (include "quorate.hasOwnVoters" .) (not .Values.bundledVoters.only) }}
    # Another release may run this cluster's voter. A policy sees the port of the Pod behind its Service.
    - ports:
        - {port: 6379, protocol: TCP}
      to:
        - namespaceSelector: {}
          podSelector:
            matchLabels: {app.kubernetes.io/name: quorate, app.kubernetes.io/component: voter}
    {{- end }}
    {{- if include "quorate.needsApiToken" . }}
    # The API server, which no policy can name.
    - ports:
        {{- range .Values.networkPolicy.apiServerPorts }}
        - {port: {{ . }}, protocol: TCP}
        {{- end }}
    {{- end }}
    {{- with .Values.networkPolicy.extraEgress }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  {{- end }}
{{- end }}
