# The billing worker.
apiVersion: v1
kind: ConfigMap
metadata: {name: billing}
data: {mode: 0644, "on": 'yes'}
---
# Source: app/templates/deployment.yaml
apiVersion: apps/v1
kind: Deployment
metadata:
  name: billing  # ours
spec:
  replicas: 3
  selector:
    matchLabels: {app: billing}
  template:
    metadata:
      labels: {app: billing}
    spec:
      enableServiceLinks: off
      containers:
        - name: billing
          image: registry.example.internal/billing:1.4
          command:
            - /usr/bin/billing   # the worker
          args: [--queue, $(QUEUE)]
          env:
            - name: QUEUE
              value: "123"
            - name: SCRIPT
              value: |
                echo a
                echo b
          ports:
            - name: web
              containerPort: 8080
          livenessProbe:
            httpGet:
              path: /healthz
              port: web
            periodSeconds: 2
          # What it needs.
          resources:
            limits: {memory: 1Gi}

      volumes:
        - name: keys
          secret: {secretName: keys, defaultMode: 0440}
