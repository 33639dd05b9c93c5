{{- $isExec := eq .Values.mode "exec" }}
{{- $isOnlyLeaderReady := eq .Values.readiness "leader" }}
{{- $replicas := include "quorate.replicas" . | int }}
{{- $image := include "quorate.image" (list . .Values.image .Chart.AppVersion) }}
{{- $work := .Values.work -}}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ include "quorate.fullname" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "quorate.labels" . | nindent 4 }}
    app.kubernetes.io/component: candidate
  {{- /* Argo CD would show the Application as Progressing until all Pods are Ready. A sync ignores this annotation. */}}
  {{- with merge (ternary (dict "argocd.argoproj.io/ignore-healthcheck" "true") dict $isOnlyLeaderReady) (default dict .Values.deploymentAnnotations) }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  {{- /* `replicas` is left out if an autoscaler sets it: the chart's, or your own with `replicas: null`. 0 is always written. */}}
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
    matchLabels: {{- include "quorate.candidateSelector" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "quorate.candidateSelector" . | nindent 8 }}
        {{- with include "quorate.podLabels" (list . .Values.podLabels) }}
        {{- . | nindent 8 }}
        {{- end }}
      annotations:
        # Only Secrets are read again while a candidate runs; any other change rolls it.
        quorate.dev/configuration: {{ include "quorate.configuration" . | sha256sum }}
        {{- $annotations := default dict .Values.podAnnotations }}
        {{- if $isExec }}
        {{- /* cluster-autoscaler keeps a node that has an emptyDir on disk, unless this annotation lists the volume. */}}
        {{- $safeToEvictKey := "cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes" }}
        {{ $safeToEvictKey }}: {{ append (get $annotations $safeToEvictKey | splitList ",") "program" | compact | uniq | join "," | quote }}
        {{- $annotations = omit $annotations $safeToEvictKey }}
        {{- end }}
        {{- with $annotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec:
      serviceAccountName: {{ include "quorate.serviceAccount" . }}
      # Only gates need the token, unless the values ask for it.
      automountServiceAccountToken: {{ include "quorate.needsApiToken" . | default false }}
      enableServiceLinks: false
      terminationGracePeriodSeconds: {{ include "quorate.gracePeriod" . }}
      {{- with include "quorate.commonPodSpec" . }}
      {{- . | trim | nindent 6 }}
      {{- end }}
      {{- with .Values.priorityClassName }}
      priorityClassName: {{ . }}
      {{- end }}
      {{- with include "quorate.dnsSettings" . }}
      {{- . | trim | nindent 6 }}
      {{- end }}
      securityContext: {{- include "quorate.candidatePodSecurityContext" . | nindent 8 }}
      {{- if or $isExec .Values.initContainers }}
      initContainers:
        {{- if $isExec }}
        # Copies the program into a volume, so the work's image need not contain it.
        - name: install
          image: {{ $image }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          command: [/quorate]
          args: [install, /opt/quorate]
          resources: {{- include "quorate.resources" . | nindent 12 }}
          securityContext: {{- include "quorate.candidateSecurityContext" (list . dict) | nindent 12 }}
          volumeMounts:
            - {name: program, mountPath: /opt/quorate}
        {{- end }}
        {{- range .Values.initContainers }}
        - {{- include "quorate.stringifyValuesIn" (list . "env") | nindent 10 }}
        {{- end }}
      {{- end }}
      containers:
        {{- if $isExec }}
        - name: work
          image: {{ include "quorate.image" (list . $work.image "") }}
          imagePullPolicy: {{ $work.image.pullPolicy }}
          command:
            - /opt/quorate/quorate
            - exec
            {{- /* A flag in `work.options` replaces the derived flag of the same name. */}}
            {{- range $flag := include "quorate.derivedExecFlags" . | fromYamlArray }}
            {{- if not (include "quorate.hasWorkOption" (list $ (splitList "=" $flag | first))) }}
            - {{ quote $flag }}
            {{- end }}
            {{- end }}
            {{- concat (default list $work.options) (list "--") $work.command (default list $work.args) | toYaml | nindent 12 }}
          resources: {{- $work.resources | default (include "quorate.resources" . | fromYaml) | toYaml | nindent 12 }}
          securityContext: {{- (include "quorate.workSecurity" . | fromJson).context | toYaml | nindent 12 }}
        {{- else }}
        - name: quorate
          image: {{ $image }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          command: [/quorate]
          args: {{- concat (list "run") (default list .Values.extraArgs) | toYaml | nindent 12 }}
          resources: {{- include "quorate.resources" . | nindent 12 }}
          securityContext: {{- include "quorate.candidateSecurityContext" (list . dict) | nindent 12 }}
        {{- end }}
          {{- include "quorate.candidateVariables" . | trim | nindent 10 }}
          ports:
            - {name: http, containerPort: {{ .Values.service.port }}}
            {{- with $work.ports }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          {{- $startupTimings := .Values.startupProbe | default (dict "periodSeconds" 1 "failureThreshold" 60) }}
          {{- include "quorate.candidateProbes" (list . "http" $startupTimings (include "quorate.runsOnlyWork" .)) | trim | nindent 10 }}
          {{- with .Values.lifecycle }}
          lifecycle: {{- toYaml . | nindent 12 }}
          {{- end }}
          volumeMounts:
            - {name: configuration, mountPath: /etc/quorate, readOnly: true}
            {{- if $isExec }}
            - {name: program, mountPath: /opt/quorate, readOnly: true}
            - {name: quorate-state, mountPath: /run/quorate-state}
            {{- end }}
            {{- with include "quorate.statusFile" . }}
            - {name: status, mountPath: {{ dir . }}}
            {{- end }}
            {{- range $directory, $_ := include "quorate.mountedSecrets" . | fromYaml }}
            - {name: {{ $directory }}, mountPath: /etc/quorate-secrets/{{ $directory }}, readOnly: true}
            {{- end }}
            {{- with concat (default list .Values.extraVolumeMounts) (default list .Values.volumeMounts) }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
        {{- range .Values.extraContainers }}
        - {{- include "quorate.stringifyValuesIn" (list . "env") | nindent 10 }}
        {{- end }}
      volumes:
        - name: configuration
          configMap: {name: {{ include "quorate.fullname" . }}}
        {{- if $isExec }}
        - name: program
          emptyDir: {}
        # What the candidate remembers when its container restarts.
        - name: quorate-state
          emptyDir: {medium: Memory, sizeLimit: 1Mi}
        {{- end }}
        {{- if include "quorate.statusFile" . }}
        - name: status
          emptyDir: {medium: Memory, sizeLimit: 1Mi}
        {{- end }}
        {{- range $directory, $secret := include "quorate.mountedSecrets" . | fromYaml }}
        - name: {{ $directory }}
          secret: {secretName: {{ $secret }}, defaultMode: {{ include "quorate.secretFileMode" $ }}}
        {{- end }}
        {{- with concat (default list .Values.extraVolumes) (default list .Values.volumes) }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      {{- $selector := include "quorate.candidateSelector" . }}
      {{- $affinity := .Values.affinity }}
      {{- $hostSpread := .Values.spread.hosts }}
      {{- /* A preference for separate nodes is an affinity, not a constraint. `quorate.preferSeparateNodes` says why. */}}
      {{- if eq $hostSpread "ScheduleAnyway" }}
      {{- $hostSpread = "none" }}
      {{- $affinity = include "quorate.preferSeparateNodes" (list $affinity $selector (list "pod-template-hash")) | fromYaml }}
      {{- end }}
      topologySpreadConstraints:
        {{- range $topologyKey, $whenUnsatisfiable := dict "kubernetes.io/hostname" $hostSpread "topology.kubernetes.io/zone" .Values.spread.zones }}
        {{- if not (or (eq $whenUnsatisfiable "none") (include "quorate.hasSpreadConstraint" (list $.Values.topologySpreadConstraints $topologyKey $whenUnsatisfiable))) }}
        - maxSkew: 1
          topologyKey: {{ $topologyKey }}
          whenUnsatisfiable: {{ $whenUnsatisfiable }}
          # A node that is being drained is not a place to balance against, and neither are Pods on their way out.
          nodeTaintsPolicy: Honor
          matchLabelKeys: [pod-template-hash]
          labelSelector:
            matchLabels: {{- $selector | nindent 14 }}
        {{- end }}
        {{- end }}
        {{- range .Values.topologySpreadConstraints }}
        - {{- include "quorate.spreadConstraint" (list . $selector) | nindent 10 }}
        {{- end }}
        {{- if and (eq $hostSpread "none") (eq .Values.spread.zones "none") (not .Values.topologySpreadConstraints) }}
        []
        {{- end }}
      {{- with .Values.nodeSelector }}
      nodeSelector: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.tolerations }}
      tolerations: {{- include "quorate.stringifyValues" . | nindent 8 }}
      {{- end }}
      {{- with $affinity }}
      affinity: {{- toYaml . | nindent 8 }}
      {{- end }}
