# Names of values that people know from other charts, on OpenShift, rendered by a tool that cannot ask the cluster.
global: {imageRegistry: mirror.example.internal, imagePullSecrets: [mirror, {name: other}]}
replicaCount: 2
extraArgs: [--log-level, debug]
renderedOnly: true
openshift: true
bundledVoters:
  enabled: true
  existingSecret: voters
  podSecurityContext: {fsGroupChangePolicy: Always}
  securityContext: {runAsGroup: 3000}
  podLabels: {team: orders, sidecar.istio.io/inject: "false"}
  podAnnotations: {linkerd.io/inject: disabled}
  affinity: {nodeAffinity: {preferredDuringSchedulingIgnoredDuringExecution: [{weight: 1, preference: {matchExpressions: [{key: quiet, operator: Exists}]}}]}}
  topologySpreadConstraints: [{maxSkew: 1, topologyKey: rack, whenUnsatisfiable: ScheduleAnyway}]
  extraEgress: [{to: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: mesh}}}]}]
gates: {endpointSlice: {enabled: true}}
imagePullSecrets: [registry]
topologySpreadConstraints: [{maxSkew: 1, topologyKey: rack, whenUnsatisfiable: ScheduleAnyway}]
podSecurityContext: {enabled: true, fsGroupChangePolicy: OnRootMismatch}
securityContext: {enabled: true, seccompProfile: {type: RuntimeDefault}}
commonLabels: {app.kubernetes.io/part-of: shop, team: shop}
podLabels: {team: orders}
runtimeClassName: sandbox
schedulerName: batch
dnsPolicy: None
dnsConfig: {nameservers: [10.0.0.10], searches: [svc.cluster.local]}
hostAliases: [{ip: 10.0.0.1, hostnames: [redis-a]}]
extraEnv: [{name: RETRIES, value: 3}, {name: VERBOSE, value: false}]
initContainers:
  - name: prepare
    image: busybox:1.37
    securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
extraContainers:
  - name: shipper
    image: busybox:1.37
    securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
service:
  type: LoadBalancer
  nodePort: 30080
  loadBalancerIP: 192.0.2.10
  loadBalancerClass: example.com/internal
  loadBalancerSourceRanges: [203.0.113.0/24]
  externalTrafficPolicy: Local
  labels: {tier: front}
  ipFamilyPolicy: PreferDualStack
  ipFamilies: [IPv6]
extraVolumes: [{name: cache, emptyDir: {}}]
extraVolumeMounts: [{name: cache, mountPath: /cache}]
serviceAccount: {automount: true, labels: {identity: used}}
minReadySeconds: 5
progressDeadlineSeconds: 900
networkPolicy: {extraIngress: [{ports: [{port: 4143, protocol: TCP}]}]}
check: {podLabels: {sidecar.istio.io/inject: "false"}, podAnnotations: {linkerd.io/inject: disabled}}
deploymentAnnotations: {reloader.stakater.com/auto: "true"}
revisionHistoryLimit: 0
envFrom: [{configMapRef: {name: settings}}]
lifecycle: {preStop: {httpGet: {path: /status, port: http}}}
containerSecurityContext: {runAsGroup: 2000}
volumes: [{name: scratch, emptyDir: {}}]
volumeMounts: [{name: scratch, mountPath: /scratch}]
podDisruptionBudget: {minAvailable: 50%}
