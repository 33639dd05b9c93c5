# Two pods with Quorate as a native sidecar, and a worker that asks it before every action. After a stop
# signal, the worker takes a second to finish its action.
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
        - name: quorate
          image: quorate:0.11.0
          imagePullPolicy: IfNotPresent
          restartPolicy: Always
          command: [/quorate]
          args: [run]
          env:
            - {name: QUORATE_ELECTION, value: work}
            - {name: QUORATE_VOTERS, value: "a=redis://voter-0.voters:6379,b=redis://voter-1.voters:6379,c=redis://voter-2.voters:6379"}
            - {name: QUORATE_TIMING_TTL, value: 5s}
            - {name: QUORATE_TIMING_VOTER_TIMEOUT, value: 1s}
            - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
          readinessProbe: {httpGet: {path: /readyz, port: 9797}, periodSeconds: 1}
      containers:
        - name: work
          image: quorate.test/redis:7.0
          command: [bash, -c]
          args:
            - |
              tell() { redis-cli -h sink rpush acts "$term $HOSTNAME $1" >/dev/null; }
              # The term, where our candidate leads.
              leads() {
                exec 3<>/dev/tcp/127.0.0.1/9797 || return 1
                printf 'GET /leaderz HTTP/1.0\r\n\r\n' >&3
                answer=$(tr -d '\r' <&3)
                exec 3>&-
                case $answer in 'HTTP/1.'*' 200 '*) ;; *) return 1 ;; esac
                term=$(sed -n 's/^[Qq]uorate-[Tt]erm: //p' <<<"$answer")
              }
              ended=
              trap 'ended=yes' TERM
              while [ -z "$ended" ]; do
                if leads; then tell acts; fi
                sleep 0.02
              done
              if leads; then sleep 1; tell stopped; fi
