# A Python program does its work in one of two Pods. It asks the sidecar before each action, so its image needs no package of
# Quorate's.
apiVersion: v1
kind: ConfigMap
metadata:
  name: reports
data:
  quorate.yaml: |
    election: reports
    voters:
      - {name: a, url: "redis://redis-a.example.internal:6379"}
      - {name: b, url: "redis://redis-b.example.internal:6379"}
      - {name: c, url: "redis://redis-c.example.internal:6379"}
    auth: {username: quorate, passwordFile: /etc/quorate-secrets/password}
  worker.py: |
    import os, signal, urllib.request

    def term():
        """The term that this Pod leads, or None."""
        try:
            with urllib.request.urlopen(f"http://{os.environ['QUORATE_ADDRESS']}/leaderz", timeout=1) as answer:
                return int(answer.headers["Quorate-Term"])
        except OSError:  # 503 is one, too: somebody else leads
            return None

    # SIGTERM waits until the report is finished, and then ends the loop.
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])
    while not signal.sigtimedwait([signal.SIGTERM], 1):
        if leading := term():
            print(f"term {leading}: one report more", flush=True)
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: reports
  labels: {app.kubernetes.io/name: reports}
spec:
  replicas: 2
  selector:
    matchLabels: {app.kubernetes.io/name: reports}
  template:
    metadata:
      labels: {app.kubernetes.io/name: reports}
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
      containers:
        - name: worker
          image: docker.io/library/python:3.15-slim
          command: [python, /etc/reports/worker.py]
          env:
            - {name: QUORATE_ADDRESS, value: "127.0.0.1:9797"}
          resources: {requests: {cpu: 50m, memory: 32Mi}, limits: {memory: 64Mi}}
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: configuration, mountPath: /etc/reports, readOnly: true}
      volumes:
        - name: configuration
          configMap: {name: reports}
        - name: secrets
          secret: {secretName: quorate, defaultMode: 0440}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          nodeTaintsPolicy: Honor
          matchLabelKeys: [pod-template-hash]
          labelSelector:
            matchLabels: {app.kubernetes.io/name: reports}
