# The values of the first released chart, 0.1.0-pre1: they keep working.
global: {}
enabled: true
nameOverride: ''
fullnameOverride: ''
election: ''
keyPrefix: quorate
cluster: ''
replicas: 3
mode: standalone
work:
  image: {repository: '', tag: '', digest: '', pullPolicy: IfNotPresent}
  command: []
  options: []
  statusFile: false
  ports: []
  envFrom: []
  resources: {}
  securityContext: {}
voters: []
allowSingleVoter: false
votersChanged: ''
auth: {existingSecret: '', username: '', passwordKey: password, previousPasswordKey: ''}
tls: {existingSecret: '', caKey: ca.crt, certKey: '', keyKey: '', serverName: ''}
bundledVoters:
  enabled: false
  replicas: 3
  image: {repository: docker.io/valkey/valkey, tag: '8.1', digest: '', pullPolicy: IfNotPresent, program: valkey}
  existingSecret: ''
  passwordRotation: 0
  resources:
    requests: {cpu: 50m, memory: 32Mi}
    limits: {memory: 96Mi}
  extraIngress: []
  nodeSelector: {}
  tolerations: []
  priorityClassName: ''
timing: {preset: lan, ttl: '', renewInterval: '', observeInterval: '', voterTimeout: '', stopGrace: '', fenceMargin: '', drainTimeout: 30s}
readiness: candidate
hardFence: ''
onEpochReset: continue
log: {format: json, level: info}
gates:
  podLabel: {enabled: false, key: quorate.dev/role}
  endpointSlice: {enabled: false}
  podDeletionCost: {enabled: false}
  events: {enabled: false}
  leaseMirror: {enabled: false, name: ''}
rbac: {create: true}
image: {repository: quorate, tag: '', digest: '', pullPolicy: IfNotPresent}
imagePullSecrets: []
resources:
  requests: {cpu: 20m, memory: 24Mi}
  limits: {memory: 64Mi}
terminationGracePeriodSeconds: ''
spread: {hosts: DoNotSchedule, zones: ScheduleAnyway}
podDisruptionBudget: {enabled: auto, maxUnavailable: 1}
serviceAccount:
  create: true
  name: ''
  annotations: {}
podAnnotations: {}
podLabels: {}
nodeSelector: {}
tolerations: []
affinity: {}
priorityClassName: ''
extraEnv: []
extraVolumes: []
extraVolumeMounts: []
extraObjects: []
service:
  port: 9797
  annotations: {}
networkPolicy:
  enabled: true
  apiServerPorts: [443, 6443]
  extraEgress: []
podMonitor:
  enabled: false
  interval: 15s
  labels: {}
serviceMonitor:
  enabled: false
  interval: 15s
  labels: {}
prometheusRule:
  enabled: false
  labels: {}
  runbookUrl: ''
  alerts: {}
dashboard:
  enabled: false
  labels: {grafana_dashboard: '1'}
