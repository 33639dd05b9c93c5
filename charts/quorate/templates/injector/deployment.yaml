{{- if include "quorate.hasInjector" . }}
{{- $name := include "quorate.injectorName" . }}
{{- $injector := .Values.injector }}
{{- $selector := include "quorate.injectorSelector" . }}
{{- $replicas := $injector.replicas | default 2 | int }}
{{- $registry := default dict $injector.registry }}
{{- $caConfigMap := $registry.caConfigMap -}}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "quorate.injectorLabels" . | nindent 4 }}
spec:
  replicas: {{ $replicas }}
  {{- if $injector.hostNetwork }}
  # Each Pod takes the port of its node, and there may be no node for one more.
  strategy: {rollingUpdate: {maxUnavailable: 1}}
  {{- else }}
  strategy: {rollingUpdate: {maxUnavailable: 0, maxSurge: 1}}
  {{- end }}
  selector:
    matchLabels: {{- $selector | nindent 6 }}
  template:
    metadata:
      # It must never wait for itself, whatever labels the values give it.
      labels: {{- merge (fromYaml $selector) (dict "quorate.dev/inject" "disabled") (include "quorate.podLabels" (list . $injector.podLabels) | fromYaml) | toYaml | nindent 8 }}
      {{- with $injector.podAnnotations }}
      annotations: {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      serviceAccountName: {{ $name }}
      automountServiceAccountToken: true
      enableServiceLinks: false
      {{- with include "quorate.commonPodSpec" . }}
      {{- . | trim | nindent 6 }}
      {{- end }}
      {{- with $injector.priorityClassName | default .Values.priorityClassName }}
      priorityClassName: {{ . }}
      {{- end }}
      {{- if $injector.hostNetwork }}
      hostNetwork: true
      {{- if not .Values.dnsPolicy }}
      dnsPolicy: ClusterFirstWithHostNet
      {{- end }}
      {{- end }}
      {{- with include "quorate.dnsSettings" . }}
      {{- . | trim | nindent 6 }}
      {{- end }}
      securityContext: {{- include "quorate.restrictedPodSecurityContext" . | nindent 8 }}
      containers:
        - name: injector
          image: {{ include "quorate.image" (list . .Values.image .Chart.AppVersion) }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          command: [/quorate]
          args:
            - injector
            - --listen=[::]:{{ include "quorate.injectorPort" . }}
            {{- range include "quorate.servedNamespaces" . | fromJsonArray }}
            - {{ print "--namespace=" . | quote }}
            {{- end }}
            - --certificate-secret={{ include "quorate.injectorSecret" . }}
            {{- if not ($injector.certManager).enabled }}
            - --webhook-configuration={{ include "quorate.webhookName" . }}
            - --host={{ $name }}.{{ .Release.Namespace }}.svc
            {{- end }}
            {{- range include "quorate.injectorPullSecrets" . | fromJsonArray }}
            - {{ print "--pull-secret=" . | quote }}
            {{- end }}
            {{- range include "quorate.nameList" (.Values.traffic).serviceAccounts | fromJsonArray }}
            - {{ print "--traffic-account=" . | quote }}
            {{- end }}
            {{- with (.Values.log).level }}
            - --log-level={{ . }}
            {{- end }}
            {{- with (.Values.log).format }}
            - --log-format={{ . }}
            {{- end }}
            - --
            {{- include "quorate.injectFlags" . | fromJsonArray | toYaml | nindent 12 }}
            {{- if eq (toString $registry.enabled) "false" }}
            - --no-registry
            {{- else }}
            {{- range include "quorate.nameList" $registry.insecure | fromJsonArray }}
            - {{ print "--insecure-registry=" . | quote }}
            {{- end }}
            {{- range include "quorate.nameList" $registry.mirrors | fromJsonArray }}
            - {{ print "--registry-mirror=" . | quote }}
            {{- end }}
            {{- range include "quorate.nameList" $registry.allowed | fromJsonArray }}
            - {{ print "--allowed-registry=" . | quote }}
            {{- end }}
            {{- if $caConfigMap }}
            - --registry-ca=/etc/quorate-registry/ca.crt
            {{- end }}
            {{- end }}
          env:
            - {name: QUORATE_TRUST_SERVERS, value: {{ .Values.trustServers | default "none" | quote }}}
            {{- with $injector.extraEnv }}
            {{- include "quorate.stringifyValues" . | nindent 12 }}
            {{- end }}
          ports:
            - {name: https, containerPort: {{ include "quorate.injectorPort" . }}}
          # It answers from the moment at which it has a certificate.
          startupProbe:
            httpGet: {path: /livez, port: https, scheme: HTTPS}
            periodSeconds: 1
            timeoutSeconds: 5
            failureThreshold: 180
          livenessProbe:
            httpGet: {path: /livez, port: https, scheme: HTTPS}
            timeoutSeconds: 5
          readinessProbe:
            httpGet: {path: /readyz, port: https, scheme: HTTPS}
            periodSeconds: 5
            timeoutSeconds: 5
          resources: {{- $injector.resources | default (dict "requests" (dict "cpu" "20m" "memory" "32Mi") "limits" (dict "memory" "256Mi")) | toYaml | nindent 12 }}
          securityContext: {{- include "quorate.restrictedSecurityContext" . | nindent 12 }}
          {{- if $caConfigMap }}
          volumeMounts:
            - {name: registry-ca, mountPath: /etc/quorate-registry, readOnly: true}
          {{- end }}
      {{- with $caConfigMap }}
      volumes:
        - name: registry-ca
          configMap: {name: {{ . | quote }}}
      {{- end }}
      affinity: {{- include "quorate.preferSeparateNodes" (list $injector.affinity $selector (list "pod-template-hash")) | nindent 8 }}
      {{- with $injector.nodeSelector }}
      nodeSelector: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with $injector.tolerations }}
      tolerations: {{- include "quorate.stringifyValues" . | nindent 8 }}
      {{- end }}
{{- if gt $replicas 1 }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "quorate.injectorLabels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: {{- $selector | nindent 6 }}
{{- end }}
{{- end }}
