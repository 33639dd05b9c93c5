# Three voters without a password, and a sink that keeps the reports of the work in the order of their arrival.
# Without a CPU request they would starve next to pods that have one.
apiVersion: v1
kind: Service
metadata: {name: voters}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: voter}
  ports: [{port: 6379}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: voter}
spec:
  replicas: 3
  serviceName: voters
  podManagementPolicy: Parallel
  selector: {matchLabels: {app: voter}}
  template:
    metadata: {labels: {app: voter}}
    spec:
      terminationGracePeriodSeconds: 1
      containers:
        - name: voter
          image: quorate.test/redis:7.0
          resources: {requests: {cpu: 50m}}
          command:
            [redis-server, --protected-mode, "no", --save, "", --dir, /tmp, --maxmemory-policy, noeviction,
             --repl-backlog-ttl, "0"]
---
apiVersion: v1
kind: Service
metadata: {name: sink}
spec:
  selector: {app: sink}
  ports: [{port: 6379}]
---
apiVersion: v1
kind: Pod
metadata: {name: sink, labels: {app: sink}}
spec:
  terminationGracePeriodSeconds: 1
  containers:
    - name: sink
      image: quorate.test/redis:7.0
      resources: {requests: {cpu: 50m}}
      command: [redis-server, --protected-mode, "no", --save, "", --dir, /tmp]
