# Two pods that ask their agents for one name. They run as another user than the agent does. After a stop signal the holder
# takes a second to finish, and then reports whether its agent is still there to take the lease back.
apiVersion: apps/v1
kind: Deployment
metadata: {name: work}
spec:
  replicas: 2
  selector: {matchLabels: {app: work}}
  template:
    metadata: {labels: {app: work}}
    spec:
      containers:
        - name: work
          image: quorate.test/redis:7.0
          securityContext: {runAsUser: 1000, runAsGroup: 1000, capabilities: {drop: [ALL]}}
          command: [bash, -c]
          args:
            - |
              tell() { redis-cli -h sink rpush acts "$term $HOSTNAME $1" >/dev/null; }
              ask() { curl --silent --fail --unix-socket "$QUORATE_SOCKET" "http://agent/leases$1" "${@:2}"; }
              ended=
              trap 'ended=yes' TERM
              while [ -z "$ended" ]; do
                lease=`ask '' --json '{"name": "orders", "waitMs": 2000}'` || { sleep 0.1; continue; }
                id=`sed -E 's/.*"id": *"([0-9a-f]+)".*/\1/' <<<"$lease"`
                term=`sed -E 's/.*"term": *([0-9]+).*/\1/' <<<"$lease"`
                while [ -z "$ended" ] && kept=`ask "/$id/keep" -X POST` && [[ $kept != *reason* ]]; do
                  tell acts
                  sleep 0.2
                done
                [ -z "$ended" ] || sleep 1
                ask "/$id" -X DELETE || exit
              done
              ask /0/keep -X POST
              # 22 is a response, here 410. Without an agent it is 7.
              [ $? != 22 ] || redis-cli -h sink set "outlived-$HOSTNAME" yes
