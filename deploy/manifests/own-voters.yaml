# Rendered from charts/quorate with deploy/values/own-voters.yaml by scripts/render-manifests.sh: change those, not this.
# Three candidates over three servers of your own: change names and addresses. The password is a Secret that you make first:
#   kubectl create secret generic quorate --from-literal=password=…
# Installations that share the servers and the name of the election have one leader together, in whatever namespace.
---
# Source: quorate/templates/networkpolicy.yaml
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: quorate
  labels:
    app.kubernetes.io/name: quorate
    app.kubernetes.io/instance: "quorate"
    app.kubernetes.io/version: "0.11.0"
    app.kubernetes.io/part-of: quorate
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: quorate
      app.kubernetes.io/instance: "quorate"
    # The Pod of `helm test` reaches what candidates reach.
    matchExpressions:
      - {key: app.kubernetes.io/component, operator: In, values: [candidate, check]}
  policyTypes: [Ingress, Egress]
  ingress:
    # Workers ask, monitoring scrapes.
    - ports:
        - {port: http, protocol: TCP}
  egress:
    - ports:
        - {port: 53, protocol: UDP}
        - {port: 53, protocol: TCP}
        - {port: 5353, protocol: UDP}
        - {port: 5353, protocol: TCP}
        - {port: 15012, protocol: TCP}
    # A policy cannot name hosts: the voters by their ports, or by their Pods if they are bundled.
    - ports:
        - {port: 6379, protocol: TCP}
---
# Source: quorate/templates/poddisruptionbudget.yaml
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: quorate
  labels:
    app.kubernetes.io/name: quorate
    app.kubernetes.io/instance: "quorate"
    app.kubernetes.io/version: "0.11.0"
    app.kubernetes.io/part-of: quorate
spec:
  maxUnavailable: 1
  # A candidate that is broken anyway must not keep a node from being drained.
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      app.kubernetes.io/name: quorate
      app.kubernetes.io/instance: "quorate"
      app.kubernetes.io/component: candidate
---
# Source: quorate/templates/serviceaccount.yaml
apiVersion: v1
kind: ServiceAccount
metadata:
  name: quorate
  labels:
    app.kubernetes.io/instance: quorate
    app.kubernetes.io/name: quorate
    app.kubernetes.io/part-of: quorate
    app.kubernetes.io/version: 0.11.0
automountServiceAccountToken: false
---
# Source: quorate/templates/configmap.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  name: quorate
  labels:
    app.kubernetes.io/name: quorate
    app.kubernetes.io/instance: "quorate"
    app.kubernetes.io/version: "0.11.0"
    app.kubernetes.io/part-of: quorate
    quorate.dev/voters-changed: ""
    quorate.dev/checked-by: "quorate-0.11.0"
data:
  quorate.yaml: |
    election: "default-quorate"
    keyPrefix: "quorate"
    voters:
      - name: "a"
        url: "redis://redis-a:6379"
      - name: "b"
        url: "redis://redis-b:6379"
      - name: "c"
        url: "redis://redis-c:6379"
    auth:
      username: "quorate"
      passwordFile: /etc/quorate-secrets/auth/password
    timing:
      drainTimeout: 30s
      preset: lan
    readiness: candidate
    onEpochReset: continue
    http: {listen: "[::]:9797"}
    log:
      format: json
      level: info
---
# Source: quorate/templates/injected.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  name: quorate-injected
  labels:
    app.kubernetes.io/name: quorate
    app.kubernetes.io/instance: "quorate"
    app.kubernetes.io/version: "0.11.0"
    app.kubernetes.io/part-of: quorate
data:
  # The flags that this release needs.
  command: "quorate inject --release quorate --secret auth=quorate"
  # Each workload brings its own election, readiness and port.
  quorate.yaml: |
    auth:
      passwordFile: /etc/quorate-secrets/auth/password
      username: quorate
    keyPrefix: quorate
    log:
      format: json
      level: info
    onEpochReset: continue
    timing:
      drainTimeout: 30s
      preset: lan
    voters:
    - name: a
      url: redis://redis-a:6379
    - name: b
      url: redis://redis-b:6379
    - name: c
      url: redis://redis-c:6379
---
# Source: quorate/templates/service.yaml
# Every candidate's endpoints, Ready or not: for scraping, and for asking who leads.
apiVersion: v1
kind: Service
metadata:
  name: quorate
  labels:
    app.kubernetes.io/instance: quorate
    app.kubernetes.io/name: quorate
    app.kubernetes.io/part-of: quorate
    app.kubernetes.io/version: 0.11.0
    app.kubernetes.io/component: candidate
spec:
  type: ClusterIP
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: quorate
    app.kubernetes.io/instance: "quorate"
    app.kubernetes.io/component: candidate
  ports:
    - {name: http, port: 9797, targetPort: http}
---
# Source: quorate/templates/deployment.yaml
apiVersion: apps/v1
kind: Deployment
metadata:
  name: quorate
  labels:
    app.kubernetes.io/name: quorate
    app.kubernetes.io/instance: "quorate"
    app.kubernetes.io/version: "0.11.0"
    app.kubernetes.io/part-of: quorate
    app.kubernetes.io/component: candidate
spec:
  replicas: 3
  strategy:
    type: RollingUpdate
    rollingUpdate:
      maxSurge: 1
      maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: quorate
      app.kubernetes.io/instance: "quorate"
      app.kubernetes.io/component: candidate
  template:
    metadata:
      labels:
        app.kubernetes.io/name: quorate
        app.kubernetes.io/instance: "quorate"
        app.kubernetes.io/component: candidate
      annotations:
        # Only Secrets are read again while a candidate runs; any other change rolls it.
        quorate.dev/configuration: 8c5a97b41b7523a04c3428264e79cd52c1693fee4acf84c35d632d24538991a1
    spec:
      serviceAccountName: quorate
      # Only gates need the token, unless the values ask for it.
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 35
      securityContext:
        fsGroup: 65532
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: quorate
          image: quorate:0.11.0
          imagePullPolicy: IfNotPresent
          command: [/quorate]
          args:
            - run
          resources:
            limits:
              memory: 64Mi
            requests:
              cpu: 20m
              memory: 24Mi
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
              - ALL
            readOnlyRootFilesystem: true
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POD_NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - name: POD_UID
              valueFrom: {fieldRef: {fieldPath: metadata.uid}}
            - name: NODE_NAME
              valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
            - name: POD_IP
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
            - name: POD_IPS
              valueFrom: {fieldRef: {fieldPath: status.podIPs}}
            - name: POD_REVISION
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['pod-template-hash']"}}
          ports:
            - {name: http, containerPort: 9797}
          startupProbe:
            httpGet: {path: /livez, port: http}
            failureThreshold: 60
            periodSeconds: 1
            timeoutSeconds: 5
          livenessProbe:
            httpGet: {path: /livez, port: http}
            failureThreshold: 3
            periodSeconds: 10
            timeoutSeconds: 5
          readinessProbe:
            httpGet: {path: /readyz, port: http}
            failureThreshold: 1
            periodSeconds: 5
            timeoutSeconds: 5
          volumeMounts:
            - {name: configuration, mountPath: /etc/quorate, readOnly: true}
            - {name: auth, mountPath: /etc/quorate-secrets/auth, readOnly: true}
      volumes:
        - name: configuration
          configMap: {name: quorate}
        - name: auth
          secret: {secretName: quorate, defaultMode: 0440}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: DoNotSchedule
          # A node that is being drained is not a place to balance against, and neither are Pods on their way out.
          nodeTaintsPolicy: Honor
          matchLabelKeys: [pod-template-hash]
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: quorate
              app.kubernetes.io/instance: "quorate"
              app.kubernetes.io/component: candidate
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          # A node that is being drained is not a place to balance against, and neither are Pods on their way out.
          nodeTaintsPolicy: Honor
          matchLabelKeys: [pod-template-hash]
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: quorate
              app.kubernetes.io/instance: "quorate"
              app.kubernetes.io/component: candidate
