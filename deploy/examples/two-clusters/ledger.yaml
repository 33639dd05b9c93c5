# The same in both clusters. Only the label concerns Quorate.
apiVersion: apps/v1
kind: Deployment
metadata: {name: ledger, namespace: billing}
spec:
  replicas: 2
  selector:
    matchLabels: {app: ledger}
  template:
    metadata:
      labels: {app: ledger, quorate.dev/inject: enabled}
    spec:
      automountServiceAccountToken: false
      securityContext: {runAsNonRoot: true, runAsUser: 65532, seccompProfile: {type: RuntimeDefault}}
      containers:
        - name: ledger
          image: docker.io/library/busybox:1.36.1
          command: [sh, -c, 'while true; do echo "working in term $QUORATE_TERM at $(date)"; sleep 1; done']
          # No CPU limit: throttling loses leases.
          resources: {requests: {cpu: 100m, memory: 64Mi}}
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
