apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ .Release.Name }}-orders
  namespace: {{ .Release.Namespace | quote }}
  labels: {app.kubernetes.io/name: orders, app.kubernetes.io/instance: {{ .Release.Name }}}
spec:
  replicas: {{ .Values.replicas }}
  {{- include "quorate-sidecar.rollout" .Subcharts.quorate | nindent 2 }}
  selector:
    matchLabels: {app.kubernetes.io/name: orders, app.kubernetes.io/instance: {{ .Release.Name }}}
  template:
    metadata:
      labels: {app.kubernetes.io/name: orders, app.kubernetes.io/instance: {{ .Release.Name }}}
      annotations: {{- include "quorate-sidecar.annotations" .Subcharts.quorate | nindent 8 }}
        # Without it, volumes on the node's disk keep cluster-autoscaler from removing the node.
        cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes: {{ list "alive" (include "quorate-sidecar.localVolumes" .Subcharts.quorate) | compact | join "," }}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      # For the worker to stop, and five seconds more.
      terminationGracePeriodSeconds: 15
      securityContext:
        runAsNonRoot: true
        {{- if not (include "quorate-sidecar.isOpenShift" .Subcharts.quorate) }}
        runAsUser: 1000
        {{- end }}
        seccompProfile: {type: RuntimeDefault}
      initContainers:
        {{- include "quorate-sidecar.container" .Subcharts.quorate | nindent 8 }}
      containers:
        - name: orders
          image: {{ .Values.image }}
          # Asks the sidecar before each action whether this Pod leads.
          command:
            - sh
            - -ec
            - |
              trap 'exit 0' TERM
              umask 0
              while true; do
                echo yes >/run/orders/alive
                if wget -q -O /dev/null -T 1 "http://$QUORATE_ADDRESS/leaderz"; then
                  echo "leading: one order more"
                fi
                sleep 1 & wait $!
              done
          env: {{- include "quorate-sidecar.workerEnv" .Subcharts.quorate | nindent 12 }}
          resources: {requests: {cpu: 10m, memory: 8Mi}, limits: {memory: 32Mi}}
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          volumeMounts:
            {{- include "quorate-sidecar.workerMounts" .Subcharts.quorate | nindent 12 }}
            - {name: alive, mountPath: /run/orders}
      volumes:
        - {name: alive, emptyDir: {}}
        {{- include "quorate-sidecar.volumes" .Subcharts.quorate | nindent 8 }}
      # So that a worker is left if a node fails.
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app.kubernetes.io/name: orders, app.kubernetes.io/instance: {{ .Release.Name }}}
