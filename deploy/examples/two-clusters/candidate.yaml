# In both clusters; in the second one with `cluster: west`.
apiVersion: v1
kind: ConfigMap
metadata:
  name: ledger
data:
  quorate.yaml: |
    election: ledger
    cluster: east
    voters:
      - {name: site-a, url: "rediss://voter.site-a.example.internal:6380"}
      - {name: site-b, url: "rediss://voter.site-b.example.internal:6380"}
      - {name: site-c, url: "rediss://voter.site-c.example.internal:6380"}
    auth: {username: quorate, passwordFile: /etc/quorate-secrets/password}
    tls: {caFile: /etc/quorate-secrets/ca.crt}
    timing: {preset: regions}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: ledger
  labels: {app.kubernetes.io/name: ledger}
spec:
  replicas: 1
  selector:
    matchLabels: {app.kubernetes.io/name: ledger}
  template:
    metadata:
      labels: {app.kubernetes.io/name: ledger}
      annotations: {cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes: program}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      # drainTimeout (30 s), stopGrace (9 s), and two seconds to spare.
      terminationGracePeriodSeconds: 41
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        seccompProfile: {type: RuntimeDefault}
      initContainers:
        # Brings Quorate's program to the work's image.
        - name: install
          image: quorate:0.3.0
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
            # A crash restarts the container, and a new revision is Ready only after its work has run: docs/rollouts.md.
            - --on-failure=exit
            - --state-dir=/run/quorate-state
            - --revision=$(POD_REVISION)
            - --workload=$(POD_NAMESPACE)/deployment/ledger
            - --
            - sh
            - -c
            - 'while true; do echo "writing, term $QUORATE_TERM"; sleep 5; done'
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
            httpGet: {path: /readyz, port: http}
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
          emptyDir: {sizeLimit: 64Mi}
        - name: state
          emptyDir: {medium: Memory, sizeLimit: 1Mi}
        - name: configuration
          configMap: {name: ledger}
        # The keys password and ca.crt.
        - name: secrets
          secret: {secretName: quorate, defaultMode: 0440}
