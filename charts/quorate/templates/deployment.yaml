apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ include "quorate.fullname" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "quorate.labels" . | nindent 4 }}
    app.kubernetes.io/component: candidate
  {{- if eq .Values.readiness "leader" }}
  annotations:
    # Argo CD would wait for the others, too.
    argocd.argoproj.io/ignore-healthcheck: "true"
  {{- end }}
spec:
  replicas: {{ include "quorate.replicas" . }}
  {{- if eq .Values.readiness "leader" }}
  # None: the Deployment would count as failed for ever, because only the leader is Ready.
  progressDeadlineSeconds: 2147483647
  {{- else if .Values.progressDeadlineSeconds }}
  progressDeadlineSeconds: {{ int64 .Values.progressDeadlineSeconds }}
  {{- end }}
  {{- with .Values.minReadySeconds }}
  minReadySeconds: {{ int64 . }}
  {{- end }}
  selector:
    matchLabels: {{- include "quorate.candidate" . | nindent 6 }}
  strategy:
    type: RollingUpdate
    rollingUpdate:
      {{- if eq .Values.readiness "leader" }}
      # Only the leader is Ready: with any other number the rollout would wait for a second one for good.
      maxUnavailable: 100%
      {{- else }}
      maxUnavailable: 1
      {{- end }}
      maxSurge: 1
  template:
    metadata:
      labels: {{- include "quorate.candidate" . | nindent 8 }}
        {{- with include "quorate.podLabels" (list . .Values.podLabels) }}
        {{- . | nindent 8 }}
        {{- end }}
      annotations:
        # Only Secrets are read again while a candidate runs; any other change rolls it.
        quorate.dev/configuration: {{ include "quorate.configuration" . | sha256sum }}
        {{- with .Values.podAnnotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec:
      serviceAccountName: {{ include "quorate.serviceAccount" . }}
      # For gates, and for work that asks for it.
      automountServiceAccountToken: {{ include "quorate.hasToken" . | default false }}
      enableServiceLinks: false
      terminationGracePeriodSeconds: {{ default (include "quorate.leastGrace" .) .Values.terminationGracePeriodSeconds }}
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
      {{- if or (eq .Values.mode "exec") .Values.initContainers }}
      initContainers:
        {{- if eq .Values.mode "exec" }}
        {{- include "quorate.installer" . | nindent 8 }}
        {{- end }}
        {{- range .Values.initContainers }}
        - {{- include "quorate.withTexts" (list . "env") | nindent 10 }}
        {{- end }}
      {{- end }}
      containers:
        {{- include "quorate.candidateProgram" . | nindent 8 }}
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
            {{- with .Values.extraEnv }}
            {{- include "quorate.texts" . | nindent 12 }}
            {{- end }}
          ports:
            - {name: http, containerPort: {{ .Values.service.port }}}
            {{- with .Values.work.ports }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          # /livez never fails because a voter is down: restarting a candidate would not help.
          livenessProbe:
            httpGet: {path: /livez, port: http}
            periodSeconds: 10
            failureThreshold: 3
          readinessProbe:
            httpGet: {path: /readyz, port: http}
            periodSeconds: {{ ternary 1 5 (eq .Values.readiness "leader") }}
            failureThreshold: 1
          volumeMounts:
            - {name: configuration, mountPath: /etc/quorate, readOnly: true}
            {{- if eq .Values.mode "exec" }}
            - {name: program, mountPath: /opt/quorate, readOnly: true}
            {{- end }}
            {{- with include "quorate.statusFile" . }}
            - {name: status, mountPath: {{ dir . }}}
            {{- end }}
            {{- range $directory, $_ := include "quorate.secrets" . | fromYaml }}
            - {name: {{ $directory }}, mountPath: /etc/quorate-secrets/{{ $directory }}, readOnly: true}
            {{- end }}
            {{- with .Values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
        {{- range .Values.extraContainers }}
        - {{- include "quorate.withTexts" (list . "env") | nindent 10 }}
        {{- end }}
      volumes:
        - name: configuration
          configMap: {name: {{ include "quorate.fullname" . }}}
        {{- if eq .Values.mode "exec" }}
        - name: program
          emptyDir: {sizeLimit: 64Mi}
        {{- end }}
        {{- if include "quorate.statusFile" . }}
        - name: status
          emptyDir: {medium: Memory, sizeLimit: 1Mi}
        {{- end }}
        {{- range $directory, $secret := include "quorate.secrets" . | fromYaml }}
        - name: {{ $directory }}
          secret: {secretName: {{ $secret }}, defaultMode: {{ include "quorate.secretMode" $ }}}
        {{- end }}
        {{- with .Values.extraVolumes }}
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
          # A node that is being drained is no place to balance against, and neither are Pods on their way out.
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
