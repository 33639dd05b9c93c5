# Two pods whose entry point is `quorate exec`. The leader reports every action to the sink, with its term.
apiVersion: apps/v1
kind: Deployment
metadata: {name: work}
spec:
  replicas: 2
  selector: {matchLabels: {app: work}}
  template:
    metadata: {labels: {app: work}}
    spec:
      enableServiceLinks: false
      initContainers:
        - name: install
          image: quorate:0.11.0
          imagePullPolicy: IfNotPresent
          command: [/quorate]
          args: [install, /shared]
          securityContext: {runAsUser: 0}
          volumeMounts: [{name: shared, mountPath: /shared}]
      containers:
        - name: work
          image: quorate.test/redis:7.0
          command: [/shared/quorate, exec, --]
          args:
            - sh
            - -c
            - |
              while :; do redis-cli -h sink rpush acts "$QUORATE_TERM $HOSTNAME acts" >/dev/null; done
          env:
            - {name: QUORATE_ELECTION, value: work}
            - {name: QUORATE_VOTERS, value: "a=redis://voter-0.voters:6379,b=redis://voter-1.voters:6379,c=redis://voter-2.voters:6379"}
            - {name: QUORATE_TIMING_TTL, value: 5s}
            - {name: QUORATE_TIMING_VOTER_TIMEOUT, value: 1s}
            - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
          resources: {limits: {memory: 96Mi}}
          volumeMounts: [{name: shared, mountPath: /shared}, {name: memory, mountPath: /memory}]
      volumes: [{name: shared, emptyDir: {}}, {name: memory, emptyDir: {medium: Memory}}]
