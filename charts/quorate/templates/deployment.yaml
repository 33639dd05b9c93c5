{{- $isExec := eq .Values.mode "exec" }}
{{- $isGated := eq .Values.readiness "leader" }}
{{- $replicas := include "quorate.replicas" . | int }}
{{- $image := include "quorate.image" (list . .Values.image .Chart.AppVersion) }}
{{- $isSupervised := include "quorate.isSupervised" . }}
{{- $work := .Values.work -}}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ include "quorate.fullname" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "quorate.labels" . | nindent 4 }}
    app.kubernetes.io/component: candidate
  {{- /* Argo CD would wait for all Pods to be Ready. */}}
  {{- with merge (ternary (dict "argocd.argoproj.io/ignore-healthcheck" "true") dict $isGated) (default dict .Values.deploymentAnnotations) }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  {{- /* Left to the autoscaler, or with `replicas: null` to one of your own. */}}
  {{- if or (not $replicas) (and (or .Values.replicas .Values.replicaCount) (not (.Values.autoscaling).enabled)) }}
  replicas: {{ $replicas }}
  {{- end }}
  {{- include "quorate.rollout" . | nindent 2 }}
  {{- if not (has .Values.revisionHistoryLimit (list nil "")) }}
  revisionHistoryLimit: {{ int64 .Values.revisionHistoryLimit }}
  {{- end }}
  {{- with .Values.minReadySeconds }}
  minReadySeconds: {{ int64 . }}
  {{- end }}
  selector:
    matchLabels: {{- include "quorate.candidate" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "quorate.candidate" . | nindent 8 }}
        {{- with include "quorate.podLabels" (list . .Values.podLabels) }}
        {{- . | nindent 8 }}
        {{- end }}
      annotations:
        # Only Secrets are read again while a candidate runs; any other change rolls it.
        quorate.dev/configuration: {{ include "quorate.configuration" . | sha256sum }}
        {{- with include "quorate.podAnnotations" . }}
        {{- . | nindent 8 }}
        {{- end }}
    spec:
      serviceAccountName: {{ include "quorate.serviceAccount" . }}
      # For gates, and for work that asks for it.
      automountServiceAccountToken: {{ include "quorate.hasToken" . | default false }}
      enableServiceLinks: false
      terminationGracePeriodSeconds: {{ include "quorate.gracePeriod" . }}
      {{- with include "quorate.everyPod" . }}
      {{- . | trim | nindent 6 }}
      {{- end }}
      {{- with .Values.priorityClassName }}
      priorityClassName: {{ . }}
      {{- end }}
      {{- with include "quorate.resolving" . }}
      {{- . | trim | nindent 6 }}
      {{- end }}
      securityContext: {{- include "quorate.candidatePodSecurity" . | nindent 8 }}
      {{- if or $isExec .Values.initContainers }}
      initContainers:
        {{- if $isExec }}
        # Brings the program to the work's image, which stays as it is.
        - name: install
          image: {{ $image }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args: [install, /opt/quorate]
          resources: {{- include "quorate.resources" . | nindent 12 }}
          securityContext: {{- include "quorate.candidateSecurity" (list . dict) | nindent 12 }}
          volumeMounts:
            - {name: program, mountPath: /opt/quorate}
        {{- end }}
        {{- range .Values.initContainers }}
        - {{- include "quorate.withTexts" (list . "env") | nindent 10 }}
        {{- end }}
      {{- end }}
      containers:
        {{- if $isExec }}
        - name: work
          image: {{ include "quorate.image" (list . $work.image "") }}
          imagePullPolicy: {{ $work.image.pullPolicy }}
          command: {{- concat (list "/opt/quorate/quorate" "exec") (include "quorate.execOptions" . | fromYamlArray) (list "--") $work.command (default list $work.args) | toYaml | nindent 12 }}
          resources: {{- $work.resources | default (include "quorate.resources" . | fromYaml) | toYaml | nindent 12 }}
          securityContext: {{- (include "quorate.workSecurity" . | fromJson).context | toYaml | nindent 12 }}
        {{- else }}
        - name: quorate
          image: {{ $image }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args: {{- concat (list "run") (default list .Values.extraArgs) | toYaml | nindent 12 }}
          resources: {{- include "quorate.resources" . | nindent 12 }}
          securityContext: {{- include "quorate.candidateSecurity" (list . dict) | nindent 12 }}
        {{- end }}
          {{- with concat (default list .Values.envFrom) (default list $work.envFrom) }}
          envFrom: {{- toYaml . | nindent 12 }}
          {{- end }}
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POD_NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - name: POD_UID
              valueFrom: {fieldRef: {fieldPath: metadata.uid}}
            - name: NODE_NAME
              valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
            - name: POD_IP
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
            - name: POD_IPS
              valueFrom: {fieldRef: {fieldPath: status.podIPs}}
            {{- with include "quorate.moreEnv" . }}
            {{- . | nindent 12 }}
            {{- end }}
          ports:
            - {name: http, containerPort: {{ .Values.service.port }}}
            {{- with $work.ports }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          {{- $startup := .Values.startupProbe | default (dict "periodSeconds" 1 "failureThreshold" 60) }}
          {{- include "quorate.probes" (list . "http" $startup) | trim | nindent 10 }}
          {{- with .Values.lifecycle }}
          lifecycle: {{- toYaml . | nindent 12 }}
          {{- end }}
          volumeMounts:
            - {name: configuration, mountPath: /etc/quorate, readOnly: true}
            {{- if $isExec }}
            - {name: program, mountPath: /opt/quorate, readOnly: true}
            {{- end }}
            {{- if $isSupervised }}
            - {name: quorate-state, mountPath: /run/quorate-state}
            {{- end }}
            {{- with include "quorate.statusFile" . }}
            - {name: status, mountPath: {{ dir . }}}
            {{- end }}
            {{- range $directory, $_ := include "quorate.secrets" . | fromYaml }}
            - {name: {{ $directory }}, mountPath: /etc/quorate-secrets/{{ $directory }}, readOnly: true}
            {{- end }}
            {{- with concat (default list .Values.extraVolumeMounts) (default list .Values.volumeMounts) }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
        {{- range .Values.extraContainers }}
        - {{- include "quorate.withTexts" (list . "env") | nindent 10 }}
        {{- end }}
      volumes:
        - name: configuration
          configMap: {name: {{ include "quorate.fullname" . }}}
        {{- if $isExec }}
        - name: program
          emptyDir: {sizeLimit: 64Mi}
        {{- end }}
        {{- if $isSupervised }}
        # What the candidate remembers when its container restarts.
        - name: quorate-state
          emptyDir: {medium: Memory, sizeLimit: 1Mi}
        {{- end }}
        {{- if include "quorate.statusFile" . }}
        - name: status
          emptyDir: {medium: Memory, sizeLimit: 1Mi}
        {{- end }}
        {{- range $directory, $secret := include "quorate.secrets" . | fromYaml }}
        - name: {{ $directory }}
          secret: {secretName: {{ $secret }}, defaultMode: {{ include "quorate.secretMode" $ }}}
        {{- end }}
        {{- with concat (default list .Values.extraVolumes) (default list .Values.volumes) }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      {{- $selector := include "quorate.candidate" . }}
      {{- $affinity := .Values.affinity }}
      {{- $hosts := .Values.spread.hosts }}
      {{- if eq $hosts "ScheduleAnyway" }}
      {{- $hosts = "none" }}
      {{- $affinity = include "quorate.apart" (list $affinity $selector (list "pod-template-hash")) | fromYaml }}
      {{- end }}
      topologySpreadConstraints:
        {{- range $key, $whenUnsatisfiable := dict "kubernetes.io/hostname" $hosts "topology.kubernetes.io/zone" .Values.spread.zones }}
        {{- if not (or (eq $whenUnsatisfiable "none") (include "quorate.hasConstraint" (list $.Values.topologySpreadConstraints $key $whenUnsatisfiable))) }}
        - maxSkew: 1
          topologyKey: {{ $key }}
          whenUnsatisfiable: {{ $whenUnsatisfiable }}
          # A node that is being drained is not a place to balance against, and neither are Pods on their way out.
          nodeTaintsPolicy: Honor
          matchLabelKeys: [pod-template-hash]
          labelSelector:
            matchLabels: {{- $selector | nindent 14 }}
        {{- end }}
        {{- end }}
        {{- range .Values.topologySpreadConstraints }}
        - {{- include "quorate.constraint" (list . $selector) | nindent 10 }}
        {{- end }}
        {{- if and (eq $hosts "none") (eq .Values.spread.zones "none") (not .Values.topologySpreadConstraints) }}
        []
        {{- end }}
      {{- with .Values.nodeSelector }}
      nodeSelector: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.tolerations }}
      tolerations: {{- include "quorate.texts" . | nindent 8 }}
      {{- end }}
      {{- with $affinity }}
      affinity: {{- toYaml . | nindent 8 }}
      {{- end }}
