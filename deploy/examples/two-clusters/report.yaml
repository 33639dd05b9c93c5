# The same in both clusters. Only the label and the annotation concern Quorate.
apiVersion: batch/v1
kind: CronJob
metadata: {name: report, namespace: billing}
spec:
  schedule: "0 3 * * *"
  timeZone: Etc/UTC
  # A cluster that comes back must not make up for a run that the other one has done.
  startingDeadlineSeconds: 20
  jobTemplate:
    spec:
      template:
        metadata:
          labels: {app: report, quorate.dev/inject: enabled}
          annotations: {quorate.dev/once: "true"}
        spec:
          restartPolicy: Never
          automountServiceAccountToken: false
          securityContext: {runAsNonRoot: true, runAsUser: 65532, seccompProfile: {type: RuntimeDefault}}
          containers:
            - name: report
              image: docker.io/library/busybox:1.36.1
              command: [sh, -c, 'echo "working in term $QUORATE_TERM at $(date)"']
              resources: {requests: {cpu: 100m, memory: 64Mi}}
              securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
