# A Deployment that knows nothing of Quorate. Each pod reports its actions to the sink, with the term if it has one.
apiVersion: apps/v1
kind: Deployment
metadata: {name: billing}
spec:
  replicas: 3
  selector: {matchLabels: {app: billing}}
  template:
    metadata: {labels: {app: billing}}
    spec:
      securityContext: {runAsNonRoot: true, runAsUser: 1000, seccompProfile: {type: RuntimeDefault}}
      containers:
        - name: billing
          image: quorate.test/redis:7.0
          command: [sh, -c]
          args:
            - |
              trap exit TERM
              echo $$$$ >/tmp/worker; echo $PPID >/tmp/parent
              echo "the work has started"
              while :; do redis-cli -h $(SINK) rpush acts "${QUORATE_TERM:-0} $HOSTNAME" >/dev/null; sleep 0.1; done
          env: [{name: SINK, value: sink}]
          # Without a request the pods get no processor while those of other tests keep the nodes busy.
          resources: {requests: {cpu: 100m}}
          # They fail where the command does not run.
          startupProbe:
            exec: {command: [cat, /tmp/worker]}
            periodSeconds: 1
            timeoutSeconds: 10
            failureThreshold: 30
          livenessProbe:
            exec: {command: [sh, -c, 'kill -0 "$(cat /tmp/worker)"']}
            periodSeconds: 2
            timeoutSeconds: 10
          securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
          volumeMounts: [{name: tmp, mountPath: /tmp}]
      volumes: [{name: tmp, emptyDir: {}}]
