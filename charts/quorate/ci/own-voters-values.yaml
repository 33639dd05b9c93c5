# Five voters of one's own, with TLS, a password of the voters' own, rotation, and everything that can be switched on.
election: orders-writer
cluster: eu-west
priority: 100
failback: after 10m
replicas: 5
voters:
  - {name: a, url: "rediss://redis-a.example.internal:6380"}
  - {name: b, url: "rediss://redis-b.example.internal:6380/2"}
  - {name: c, url: "rediss://redis-c.example.internal"}
  - {name: d, url: "rediss://redis-d.example.internal:6380", tls: {serverName: redis-d}}
  - {name: e, url: "redis://redis-e.example.internal", auth: {existingSecret: redis-e, username: guest, passwordKey: secret}}
auth: {existingSecret: redis, username: quorate, previousPasswordKey: previousPassword}
tls: {existingSecret: redis-tls, certKey: tls.crt, keyKey: tls.key}
timing: {ttl: 20s, drainTimeout: 1m30s}
onEpochReset: halt
image: {repository: registry.example.internal/quorate, digest: "sha256:0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"}
imagePullSecrets: [{name: registry}]
spread: {hosts: DoNotSchedule, zones: DoNotSchedule}
serviceAccount: {annotations: {purpose: leading}}
podAnnotations: {note: "yes"}
podLabels: {team: orders}
nodeSelector: {kubernetes.io/os: linux}
tolerations: [{key: dedicated, operator: Exists}]
affinity: {nodeAffinity: {preferredDuringSchedulingIgnoredDuringExecution: [{weight: 1, preference: {matchExpressions: [{key: quiet, operator: Exists}]}}]}}
priorityClassName: system-cluster-critical
extraEnv: [{name: RUST_BACKTRACE, value: "0"}]
extraVolumes: [{name: more, emptyDir: {}}]
extraVolumeMounts: [{name: more, mountPath: /more}]
extraObjects:
  - apiVersion: v1
    kind: ConfigMap
    metadata: {name: '{{ include "quorate.fullname" . }}-more', namespace: '{{ .Release.Namespace }}'}
service: {port: 9898, annotations: {note: "yes"}}
networkPolicy: {extraEgress: [{ports: [{port: 443, protocol: TCP}]}]}
podMonitor: {enabled: true, interval: 30s, labels: {release: prometheus}}
prometheusRule:
  enabled: true
  labels: {release: prometheus}
  runbookUrl: https://runbooks.example.internal/quorate
  alerts: {NoStandby: {enabled: false}, NoLeader: {for: 2m, severity: page}}
dashboard: {enabled: true}
