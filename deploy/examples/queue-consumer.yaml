# Orders are taken from a queue one after another, by one of three Pods. The worker's image has no HTTP client, so it reads
# the status file before each order; and the queue refuses a consumer whose term is older than one it has seen, for an order
# that is asked for in time and arrives late.
apiVersion: v1
kind: ConfigMap
metadata:
  name: consumer
data:
  quorate.yaml: |
    election: consumer
    voters:
      - {name: a, url: "redis://redis-a.example.internal:6379"}
      - {name: b, url: "redis://redis-b.example.internal:6379"}
      - {name: c, url: "redis://redis-c.example.internal:6379"}
    auth: {username: quorate, passwordFile: /etc/quorate-secrets/password}
    statusFile: /run/quorate/status
  consume.sh: |
    set -euo pipefail
    trap 'exit 0' TERM

    # Whether this Pod leads at this instant, by the clock that the deadline is for; and the term that it leads.
    leads() {
      local status uptime deadline
      status=$(cat "$QUORATE_STATUS_FILE" 2>/dev/null) || return 1
      [[ $status == *'"role":"leader"'* ]] || return 1
      term=${status#*'"term":'}
      term=${term%%[,\}]*}
      deadline=${status#*'"bootDeadlineNs":'}
      deadline=${deadline%%[,\}]*}
      read -r uptime _ </proc/uptime
      # In hundredths of a second, rounded up.
      (( (10#${uptime/./} + 1) * 10000000 < deadline ))
    }

    # The next order, unless a newer leader has taken one before.
    take() {
      redis-cli -e -u "$QUEUE" EVAL "
        if tonumber(ARGV[1]) < tonumber(redis.call('GET', KEYS[2]) or '0') then
          return redis.error_reply('FENCED a newer leader has been here')
        end
        redis.call('SET', KEYS[2], ARGV[1])
        return redis.call('LPOP', KEYS[1])
      " 2 '{orders}:waiting' '{orders}:term' "$term"
    }

    while true; do
      if leads && order=$(take) && [[ -n $order ]]; then
        echo "term $term: $order"
      else
        sleep 1 & wait $!
      fi
    done
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: consumer
  labels: {app.kubernetes.io/name: consumer}
spec:
  replicas: 3
  selector:
    matchLabels: {app.kubernetes.io/name: consumer}
  template:
    metadata:
      labels: {app.kubernetes.io/name: consumer}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        seccompProfile: {type: RuntimeDefault}
      initContainers:
        # A native sidecar: starts before the worker, and releases the lease after the worker has ended.
        - name: quorate
          image: quorate:0.11.0
          command: [/quorate]
          args: [run]
          restartPolicy: Always
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POD_IP
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
          ports:
            - {name: quorate, containerPort: 9797}
          startupProbe:
            httpGet: {path: /livez, port: quorate}
            timeoutSeconds: 5
            periodSeconds: 1
            failureThreshold: 60
          livenessProbe:
            httpGet: {path: /livez, port: quorate}
            timeoutSeconds: 5
          readinessProbe:
            httpGet: {path: /readyz, port: quorate}
            timeoutSeconds: 5
            periodSeconds: 5
            failureThreshold: 1
          # No CPU limit: throttling loses leases.
          resources: {requests: {cpu: 20m, memory: 24Mi}, limits: {memory: 64Mi}}
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: configuration, mountPath: /etc/quorate, readOnly: true}
            - {name: secrets, mountPath: /etc/quorate-secrets, readOnly: true}
            - {name: status, mountPath: /run/quorate}
      containers:
        - name: worker
          image: docker.io/library/redis:7.2-bookworm
          command: [bash, /etc/consumer/consume.sh]
          env:
            - {name: QUORATE_STATUS_FILE, value: /run/quorate/status}
            - {name: QUEUE, value: "redis://queue.example.internal:6379"}
          resources: {requests: {cpu: 50m, memory: 32Mi}, limits: {memory: 64Mi}}
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: configuration, mountPath: /etc/consumer, readOnly: true}
            - {name: status, mountPath: /run/quorate, readOnly: true}
      volumes:
        - name: configuration
          configMap: {name: consumer}
        - name: secrets
          secret: {secretName: quorate, defaultMode: 0440}
        - name: status
          emptyDir: {medium: Memory, sizeLimit: 1Mi}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          nodeTaintsPolicy: Honor
          matchLabelKeys: [pod-template-hash]
          labelSelector:
            matchLabels: {app.kubernetes.io/name: consumer}
