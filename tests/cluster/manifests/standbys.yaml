# A server with metrics, a Service and a monitor. The nodes have no other web server than Quorate's, which here reaches no voter.
apiVersion: apps/v1
kind: Deployment
metadata: {name: server}
spec:
  selector: {matchLabels: {app: server}}
  template:
    metadata: {labels: {app: server}}
    spec:
      containers:
        - name: server
          image: quorate.test/redis:7.0
          command: [sh, -c]
          args:
            - |
              unset QUORATE_GATES_POD_LABEL_ENABLED QUORATE_VOTERS
              exec /opt/quorate/quorate agent --listen :8080 --allow-single-voter --voter a=unix:///nowhere
          ports: [{name: web, containerPort: 8080}]
          readinessProbe: {tcpSocket: {port: web}, periodSeconds: 1, timeoutSeconds: 10}
          resources: {requests: {cpu: 100m}}
---
apiVersion: v1
kind: Service
metadata: {name: server}
spec:
  selector: {app: server}
  ports: [{port: 80, targetPort: web}]
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata: {name: server, labels: {release: STACK}}
spec:
  selector: {matchLabels: {app: server}}
  podMetricsEndpoints: [{port: web, path: /metrics}]
