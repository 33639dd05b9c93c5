# A job that runs once each night, whichever node is up: two candidates, and the leader runs the scheduler. Where a CronJob
# would do, take a CronJob: this is for schedules that must outlive the cluster's control plane, or that span clusters.
# A night that is cut off by a change of leader is not run again: let the job write down, with QUORATE_TERM, what is done.
apiVersion: v1
kind: ConfigMap
metadata:
  name: nightly
data:
  quorate.yaml: |
    election: nightly
    voters:
      - {name: a, url: "redis://redis-a.example.internal:6379"}
      - {name: b, url: "redis://redis-b.example.internal:6379"}
      - {name: c, url: "redis://redis-c.example.internal:6379"}
    auth: {username: quorate, passwordFile: /etc/quorate-secrets/password}
    # A run may take long: at a rollout it gets ten minutes to come to an end.
    timing: {drainTimeout: 10m}
  schedule.sh: |
    # Each night at 02:00 UTC.
    set -eu
    while true; do
      sleep "$(( (86400 + 7200 - $(date -u +%s) % 86400) % 86400 ))"
      echo "report of $(date -u +%F), term $QUORATE_TERM"
      sleep 1
    done
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: nightly
  labels: {app.kubernetes.io/name: nightly}
spec:
  replicas: 2
  selector:
    matchLabels: {app.kubernetes.io/name: nightly}
  template:
    metadata:
      labels: {app.kubernetes.io/name: nightly}
      annotations: {cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes: program}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      # drainTimeout, stopGrace, and two seconds to spare.
      terminationGracePeriodSeconds: 605
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        seccompProfile: {type: RuntimeDefault}
      initContainers:
        # Brings Quorate's program to the work's image.
        - name: install
          image: quorate:0.11.0
          command: [/quorate]
          args: [install, /opt/quorate]
          resources: {requests: {cpu: 20m, memory: 24Mi}, limits: {memory: 64Mi}}
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: program, mountPath: /opt/quorate}
      containers:
        - name: work
          image: docker.io/library/busybox:1.36.1
          command:
            - /opt/quorate/quorate
            - exec
            # A crash restarts the container, and a new revision is Ready only after its work has run: docs/kubernetes/rollouts.md.
            - --on-failure=exit
            - --state-dir=/run/quorate-state
            - --revision=$(POD_REVISION)
            - --workload=$(POD_NAMESPACE)/deployment/nightly
            - --
            - sh
            - /etc/quorate/schedule.sh
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POD_IP
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
            - name: POD_NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - name: POD_REVISION
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['pod-template-hash']"}}
          ports:
            - {name: http, containerPort: 9797}
          startupProbe:
            httpGet: {path: /livez, port: http}
            timeoutSeconds: 5
            periodSeconds: 1
            failureThreshold: 60
          livenessProbe:
            httpGet: {path: /livez, port: http}
            timeoutSeconds: 5
          readinessProbe:
            # The Pod does nothing but the work, so it shows when the voters are gone.
            httpGet: {path: "/readyz?quorum=required", port: http}
            timeoutSeconds: 5
            periodSeconds: 5
            failureThreshold: 1
          # No CPU limit: throttling loses leases.
          resources: {requests: {cpu: 50m, memory: 64Mi}, limits: {memory: 256Mi}}
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: program, mountPath: /opt/quorate, readOnly: true}
            - {name: state, mountPath: /run/quorate-state}
            - {name: configuration, mountPath: /etc/quorate, readOnly: true}
            - {name: secrets, mountPath: /etc/quorate-secrets, readOnly: true}
      volumes:
        - name: program
          emptyDir: {}
        - name: state
          emptyDir: {medium: Memory, sizeLimit: 1Mi}
        - name: configuration
          configMap: {name: nightly}
        - name: secrets
          secret: {secretName: quorate, defaultMode: 0440}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          nodeTaintsPolicy: Honor
          matchLabelKeys: [pod-template-hash]
          labelSelector:
            matchLabels: {app.kubernetes.io/name: nightly}
