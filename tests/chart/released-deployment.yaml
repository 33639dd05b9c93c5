# What chart 0.1.0 renders for ci/wrapped-work-values.yaml, without the image of Quorate and the probes.
strategy:
  type: RollingUpdate
  rollingUpdate: {maxSurge: 1, maxUnavailable: 100%}
configuration: eaa3228dee314ca0c6319425482d4e29a444d625c5b7e96f09c1f321de20d671
pod:
  serviceAccountName: release-quorate
  automountServiceAccountToken: false
  enableServiceLinks: false
  terminationGracePeriodSeconds: 35
  securityContext:
    fsGroup: 65532
    runAsGroup: 65532
    runAsNonRoot: true
    runAsUser: 65532
    seccompProfile: {type: RuntimeDefault}
  initContainers:
  - name: install
    imagePullPolicy: IfNotPresent
    args: [install, /opt/quorate]
    resources:
      limits: {memory: 64Mi}
      requests: {cpu: 20m, memory: 24Mi}
    securityContext:
      allowPrivilegeEscalation: false
      capabilities:
        drop: [ALL]
      readOnlyRootFilesystem: true
    volumeMounts:
    - {name: program, mountPath: /opt/quorate}
  containers:
  - name: work
    image: registry.example.internal/orders:1.4
    imagePullPolicy: IfNotPresent
    command: [/opt/quorate/quorate, exec, --health-http, 'http://localhost:8080/healthz', --stop-signal, INT, --, /usr/bin/orders, --queue,
      incoming]
    resources:
      limits: {memory: 512Mi}
      requests: {cpu: 500m, memory: 256Mi}
    securityContext:
      allowPrivilegeEscalation: false
      capabilities:
        drop: [ALL]
      readOnlyRootFilesystem: false
      runAsUser: 1000
    envFrom:
    - secretRef: {name: orders}
    env:
    - name: POD_NAME
      valueFrom:
        fieldRef: {fieldPath: metadata.name}
    - name: POD_NAMESPACE
      valueFrom:
        fieldRef: {fieldPath: metadata.namespace}
    - name: POD_UID
      valueFrom:
        fieldRef: {fieldPath: metadata.uid}
    - name: NODE_NAME
      valueFrom:
        fieldRef: {fieldPath: spec.nodeName}
    - name: POD_IP
      valueFrom:
        fieldRef: {fieldPath: status.podIP}
    - name: POD_IPS
      valueFrom:
        fieldRef: {fieldPath: status.podIPs}
    - {name: QUEUE, value: incoming}
    ports:
    - {name: http, containerPort: 9797}
    - {containerPort: 8080, name: orders}
    - {containerPort: 7946, name: gossip, protocol: UDP}
    volumeMounts:
    - {name: configuration, mountPath: /etc/quorate, readOnly: true}
    - {name: program, mountPath: /opt/quorate, readOnly: true}
    - {name: status, mountPath: /run/quorate}
    - {name: auth, mountPath: /etc/quorate-secrets/auth, readOnly: true}
    - {mountPath: /var/cache/orders, name: cache}
  volumes:
  - name: configuration
    configMap: {name: release-quorate}
  - name: program
    emptyDir: {sizeLimit: 64Mi}
  - name: status
    emptyDir: {medium: Memory, sizeLimit: 1Mi}
  - name: auth
    secret: {secretName: release-quorate-voters, defaultMode: 0440}
  - emptyDir: {}
    name: cache
  topologySpreadConstraints:
  - maxSkew: 1
    topologyKey: kubernetes.io/hostname
    whenUnsatisfiable: DoNotSchedule
    nodeTaintsPolicy: Honor
    matchLabelKeys: [pod-template-hash]
    labelSelector:
      matchLabels: {app.kubernetes.io/name: quorate, app.kubernetes.io/instance: release, app.kubernetes.io/component: candidate}
  - maxSkew: 1
    topologyKey: topology.kubernetes.io/zone
    whenUnsatisfiable: ScheduleAnyway
    nodeTaintsPolicy: Honor
    matchLabelKeys: [pod-template-hash]
    labelSelector:
      matchLabels: {app.kubernetes.io/name: quorate, app.kubernetes.io/instance: release, app.kubernetes.io/component: candidate}
