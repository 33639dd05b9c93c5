## @section Election and candidates

## @param global Values that a parent chart hands to all of its charts. Read here: `imageRegistry`, for images that name no registry (`docker.io/…` names one), and `imagePullSecrets`
global: {}
## @param enabled Whether a parent chart wants this one (`condition: quorate.enabled`)
enabled: true
## @param nameOverride Replaces the chart's name in the names of objects
nameOverride: ""
## @param fullnameOverride Replaces the whole name of objects
fullnameOverride: ""
## @param election The name of the election, printable text of up to 200 bytes; empty: `<namespace>-<release>`. Names are global over everything that shares the voters
election: ""
## @param elections [array] Several elections instead, as names or ranges: `["shard-{0..63}", reports]`. The Pods share them evenly, and `election` is the name of their metrics. A change of the names needs no restart
elections: []
## @param keyPrefix What every key on the voters begins with
keyPrefix: quorate
## @param cluster The name of this cluster, shown to people
cluster: ""
## @param priority One of these candidates leads only if none with a higher priority is able to, 0 to 1000: give the preferred cluster 100
priority: 0
## @param failback Whether one of them takes over from a leader with a lower priority: `never`, or `after 10m` in good health
failback: never
## @param replicas Candidates; one leads, the others stand by
replicas: 3
## @param replicaCount Another name for `replicas`
replicaCount: ""

## @section What is run

## @param mode `standalone`: candidates alone, which work asks; `exec`: your own container, whose command runs while its candidate leads
mode: standalone
## @param work.image.repository The image of your work, for `mode: exec`; Quorate's program is brought to it
## @param work.image.tag Its tag
## @param work.image.digest Its digest, `sha256:…`; stronger than the tag
## @param work.image.pullPolicy When the image is pulled
## @param work.command The whole command line, started when elected and stopped before anybody else can lead
## @param work.options Options of `quorate exec`: `["--health-http", "http://localhost:8080/healthz"]`, `["--stop-signal", "INT"]`
## @param work.statusFile Keep a status file for the work, at `/run/quorate/status`
## @param work.ports Ports of the work, `{name, containerPort, protocol}`; `…-leader` leads to them where there is one
## @param work.envFrom More environment, from ConfigMaps and Secrets; single variables: `extraEnv`
## @param work.resources What the work and its candidate ask for and may use. No CPU limit: throttling loses leases
## @param work.securityContext Over the restricted one: `{runAsUser: 1000}`, `{readOnlyRootFilesystem: false}`; `{enabled: false}` leaves all of it out
work:
  image:
    repository: ""
    tag: ""
    digest: ""
    pullPolicy: IfNotPresent
  command: []
  options: []
  statusFile: false
  ports: []
  envFrom: []
  resources: {}
  securityContext: {}

## @param extraArgs More options of `quorate run`, for `mode: standalone`
extraArgs: []

## @section Voters

## @param voters The independent Redis servers: 3, 5, 7 or 9 of `{name, url, auth, tls}`; required unless `bundledVoters.enabled`
## `auth: {existingSecret, username, passwordKey, previousPasswordKey}` and `tls: {existingSecret, serverName}` of a voter
## override the common ones.
voters: []
## @param allowSingleVoter Allow one single voter, whose every restart loses the memory of the election
allowSingleVoter: false
## @param votersChanged Must be `iStoppedEverything` where an upgrade changes the voters, the election or the prefix (docs/voters.md)
votersChanged: ""
## @param renderedOnly Set it if a tool renders the chart without asking the cluster (Argo CD, `helm template`): passwords must then come from an existing Secret, and an immutable ConfigMap guards the voters (docs/platforms.md)
renderedOnly: false
## @param auth.existingSecret The Secret with the password on the voters; empty: no password
## @param auth.username The user on the voters; empty: the user `default`
## @param auth.passwordKey The key of the password in the Secret
## @param auth.previousPasswordKey The key of the password that voters accepted before, tried too; empty: none
auth:
  existingSecret: ""
  username: ""
  passwordKey: password
  previousPasswordKey: ""
## @param tls.existingSecret A Secret with the authorities (and our certificate) for `rediss://` voters; empty: public authorities
## @param tls.caKey The key of the authorities in the Secret
## @param tls.certKey The key of our certificate; empty: none is shown
## @param tls.keyKey The key of our certificate's key
## @param tls.serverName The name that the voters' certificates must have; empty: the host of the URL
tls:
  existingSecret: ""
  caKey: ca.crt
  certKey: ""
  keyKey: ""
  serverName: ""

## @section Bundled voters

## @param bundledVoters.enabled Run the voters as a StatefulSet of independent servers next to the candidates
## @param bundledVoters.replicas 3 or 5
## @param bundledVoters.image.repository The image of the server: Valkey 8.1, Redis 7.0 or Redis 6.2
## @param bundledVoters.image.tag Its tag
## @param bundledVoters.image.digest Its digest, `sha256:…`; stronger than the tag
## @param bundledVoters.image.pullPolicy When the image is pulled
## @param bundledVoters.image.program The prefix of the programs in the image: `valkey` or `redis`
## @param bundledVoters.existingSecret A Secret with the keys `password` and `previousPassword`, of which the second may be empty. Without a name the chart makes one. What only renders (`helm template`, Argo CD) would make new ones each time: name one there
## @param bundledVoters.passwordRotation A larger number makes a new password and keeps the old one as the previous one; the voters restart one by one and accept both (docs/kubernetes.md). In a Secret of your own, first move the password to `previousPassword` and put the new one in its place
## @param bundledVoters.resources.requests.cpu What each server asks for
## @param bundledVoters.resources.requests.memory What each server asks for
## @param bundledVoters.resources.limits.memory What each server may use
## @param bundledVoters.extraIngress More rules for who may reach the voters: candidates of another release, sidecars
## @param bundledVoters.extraEgress More rules for what the voters may reach: the control plane of a service mesh
## @param bundledVoters.podLabels Labels of the Pods
## @param bundledVoters.podAnnotations Annotations of the Pods
## @param bundledVoters.affinity Affinity of the Pods. The preference for different nodes is joined to it
## @param bundledVoters.topologySpreadConstraints More spread constraints; without a `labelSelector` they count the voters
## @param bundledVoters.nodeSelector Labels of the nodes
## @param bundledVoters.tolerations Taints that are tolerated
## @param bundledVoters.priorityClassName The priority class
bundledVoters:
  enabled: false
  replicas: 3
  image:
    repository: valkey/valkey
    tag: "8.1"
    digest: ""
    pullPolicy: IfNotPresent
    program: valkey
  existingSecret: ""
  passwordRotation: 0
  resources:
    requests: {cpu: 50m, memory: 32Mi}
    limits: {memory: 96Mi}
  extraIngress: []
  extraEgress: []
  podLabels: {}
  podAnnotations: {}
  affinity: {}
  topologySpreadConstraints: []
  nodeSelector: {}
  tolerations: []
  priorityClassName: ""

## @section How the candidates behave

## @param timing.preset A name for a ttl: `fast` (5s), `lan` (10s) or `regions` (30s)
## @param timing.ttl How long a lease lasts, 1s to 10m; empty: the preset's. All below derive from it where they are empty
## @param timing.renewInterval How often the leader renews; a fifth of the ttl
## @param timing.observeInterval How often standbys poll the voters; a twentieth of the ttl
## @param timing.voterTimeout How long to wait for a voter; a twentieth of the ttl
## @param timing.stopGrace Time for the work to stop when leadership is being lost; three tenths of the ttl
## @param timing.fenceMargin Kept free before the lease ends; a twentieth of the ttl
## @param timing.drainTimeout Time for the work to stop when a candidate shuts down
timing:
  preset: lan
  ttl: ""
  renewInterval: ""
  observeInterval: ""
  voterTimeout: ""
  stopGrace: ""
  fenceMargin: ""
  drainTimeout: 30s
## @param readiness Which Pods are Ready: `candidate`, or `leader` (only ever one Pod is Ready: read docs/kubernetes.md first)
readiness: candidate
## @param watchdog What ends work that has not stopped in time: `none`, `exit` or `kill`; empty: `kill` in mode `exec`, else `none`
watchdog: ""
## @param hardFence The former name of `watchdog`
hardFence: ""
## @param onEpochReset `continue`, or `halt` until a person acts, if a majority of voters lost its data
onEpochReset: continue
## @param log.format `json` or `plain`
## @param log.level `error`, `warn`, `info`, `debug` or `trace`
log:
  format: json
  level: info

## @section Show the leader in the cluster

## @param gates.podLabel.enabled Label the leader's Pod, and make `…-leader` a Service that selects it
## @param gates.podLabel.key The key of that label, whose value is `leader`
## @param gates.endpointSlice.enabled Make `…-leader` a Service without selector, whose endpoints the leader writes; stronger than podLabel
## @param gates.podDeletionCost.enabled Let a rollout delete the leader's Pod last
## @param gates.events.enabled Report elections as Events about the Pods
## @param gates.leaseMirror.enabled Show the leader in a Lease; nobody is elected by it
## @param gates.leaseMirror.name The name of the Lease; empty: the election's, with a hash where Kubernetes would not take it
gates:
  podLabel: {enabled: false, key: quorate.dev/role}
  endpointSlice: {enabled: false}
  podDeletionCost: {enabled: false}
  events: {enabled: false}
  leaseMirror: {enabled: false, name: ""}
## @param rbac.create Whether to make the Role and its binding that the gates need; without a gate there is none
rbac:
  create: true

## @section Pods

## @param image.repository The image of Quorate
## @param image.tag Its tag; empty: the chart's appVersion
## @param image.digest Its digest, `sha256:…`; stronger than the tag
## @param image.pullPolicy When the image is pulled
image:
  repository: quorate
  tag: ""
  digest: ""
  pullPolicy: IfNotPresent
## @param imagePullSecrets Secrets for the registry, as names or as `{name}`
imagePullSecrets: []
## @param resources.requests.cpu What each candidate asks for. No CPU limit: throttling loses leases
## @param resources.requests.memory What each candidate asks for
## @param resources.limits.memory What each candidate may use
resources:
  requests: {cpu: 20m, memory: 24Mi}
  limits: {memory: 64Mi}
## @param terminationGracePeriodSeconds Empty: as long as timing.drainTimeout and timing.stopGrace need; a shorter one is refused
terminationGracePeriodSeconds: ""
## @param minReadySeconds How long a new candidate must have been Ready before a rollout goes on
minReadySeconds: 0
## @param progressDeadlineSeconds How long a rollout may stand still before it counts as failed; empty: Kubernetes' 600, or none with `readiness: leader`
progressDeadlineSeconds: ""
## @param spread.hosts Over hosts: `DoNotSchedule`, `ScheduleAnyway` or `none`
## @param spread.zones Over zones: `DoNotSchedule`, `ScheduleAnyway` or `none`
spread:
  hosts: DoNotSchedule
  zones: ScheduleAnyway
## @param topologySpreadConstraints More spread constraints; without a `labelSelector` they count the candidates
topologySpreadConstraints: []
## @param podDisruptionBudget.enabled `auto`: where readiness is `candidate` and there are two or more; `true` or `false`
## @param podDisruptionBudget.maxUnavailable How many candidates may be down
podDisruptionBudget:
  enabled: auto
  maxUnavailable: 1
## @param serviceAccount.create Whether to make a ServiceAccount; without a gate it has no rights
## @param serviceAccount.name Its name; empty: the full name, or `default` where none is made
## @param serviceAccount.annotations Its annotations
## @param serviceAccount.automount Whether candidates get its token. `auto`: if a gate needs it; `true`: always, for work that speaks with the API server; `false`: never
serviceAccount:
  create: true
  name: ""
  annotations: {}
  automount: auto
## @param openshift `auto`: if the cluster has OpenShift's API; `true` or `false`. Leaves users and groups to the platform, and asks for the right that the gate endpointSlice needs there
openshift: auto
## @param podSecurityContext Over the restricted one of Pods that run Quorate: `{fsGroup: 2000}`, `{runAsUser: 0}`; `{enabled: false}` leaves all of it out
podSecurityContext: {}
## @param securityContext Over the restricted one of the containers that run Quorate, with `enabled` as above; `work.securityContext` is stronger
securityContext: {}
## @param commonLabels Labels of all objects and Pods
commonLabels: {}
## @param podAnnotations Annotations of the Pods
podAnnotations: {}
## @param podLabels Labels of the Pods
podLabels: {}
## @param nodeSelector Labels of the nodes
nodeSelector: {}
## @param tolerations Taints that are tolerated
tolerations: []
## @param affinity Affinity of the Pods
affinity: {}
## @param priorityClassName The priority class
priorityClassName: ""
## @param runtimeClassName The runtime class of all Pods, the bundled voters included
runtimeClassName: ""
## @param schedulerName The scheduler of all Pods, the bundled voters included; empty: the cluster's default
schedulerName: ""
## @param dnsPolicy How the Pods look up names; empty: `ClusterFirst`
dnsPolicy: ""
## @param dnsConfig Name servers and search domains of the Pods
dnsConfig: {}
## @param hostAliases Names that the Pods find in `/etc/hosts`
hostAliases: []
## @param extraEnv More environment of the candidates
extraEnv: []
## @param extraVolumes More volumes of the Pods
extraVolumes: []
## @param extraVolumeMounts More mounts of the candidates
extraVolumeMounts: []
## @param initContainers More containers that run before the candidates
initContainers: []
## @param extraContainers More containers next to the candidates
extraContainers: []
## @param extraObjects More objects, rendered as templates
extraObjects: []

## @section Network

## @param service.port The port of the HTTP endpoints; below 1024 the Pods get the sysctl that opens it to all users
## @param service.type The type of the Service that leads to the leader: `ClusterIP`, `NodePort` or `LoadBalancer`. It exposes `/status` and `/metrics`, too
## @param service.nodePort The port of that Service on the nodes, for the types `NodePort` and `LoadBalancer`; empty: one that Kubernetes chooses
## @param service.loadBalancerIP The address of that Service, for the type `LoadBalancer`, where the cloud lets you choose it
## @param service.loadBalancerClass Which load balancer serves it, where the cluster has several
## @param service.loadBalancerSourceRanges The networks whose clients the load balancer lets in, such as `203.0.113.0/24`; empty: all
## @param service.externalTrafficPolicy `Local`: the leader sees the addresses of clients; `Cluster`: it sees those of nodes; empty: Kubernetes' `Cluster`
## @param service.annotations Annotations of the Services
service:
  port: 9797
  type: ClusterIP
  nodePort: ""
  loadBalancerIP: ""
  loadBalancerClass: ""
  loadBalancerSourceRanges: []
  externalTrafficPolicy: ""
  annotations: {}
## @param networkPolicy.enabled Let candidates reach DNS, the ports of the voters and, with a gate, the API server only; in mode `exec` only where extraEgress says what else the work reaches
## @param networkPolicy.apiServerPorts [array] The ports of the API server: 443 and 6443, as its Service and it have them
## @param networkPolicy.extraEgress More rules for what candidates and their work may reach
## @param networkPolicy.extraIngress More rules for who may reach candidates and their work: the proxies of a service mesh
networkPolicy:
  enabled: true
  apiServerPorts: [443, 6443]
  extraEgress: []
  extraIngress: []

## @section Metrics, alerts, dashboard

## @param podMonitor.enabled Make a PodMonitor of the Prometheus operator
## @param podMonitor.interval How often to scrape
## @param podMonitor.labels More labels, by which an operator selects it
## @param podMonitor.scrapeTimeout How long a scrape may take; empty: as Prometheus is configured
## @param podMonitor.relabelings Rules that change the labels of a target before the scrape
## @param podMonitor.metricRelabelings Rules that change or drop series after the scrape
podMonitor:
  enabled: false
  interval: 15s
  labels: {}
  scrapeTimeout: ""
  relabelings: []
  metricRelabelings: []
## @param serviceMonitor.enabled Make a ServiceMonitor instead, for an operator that knows only those
## @param serviceMonitor.interval How often to scrape
## @param serviceMonitor.labels More labels, by which an operator selects it
## @param serviceMonitor.scrapeTimeout How long a scrape may take; empty: as Prometheus is configured
## @param serviceMonitor.relabelings Rules that change the labels of a target before the scrape
## @param serviceMonitor.metricRelabelings Rules that change or drop series after the scrape
serviceMonitor:
  enabled: false
  interval: 15s
  labels: {}
  scrapeTimeout: ""
  relabelings: []
  metricRelabelings: []
## @param prometheusRule.enabled Make a PrometheusRule with the alerts
## @param prometheusRule.labels More labels, by which an operator selects it
## @param prometheusRule.runbookUrl What the runbook links begin with; empty: no links
## @param prometheusRule.alertLabels Labels on every alert, by which Alertmanager routes it: `{team: payments}`
## @param prometheusRule.alertAnnotations More annotations on every alert
## @param prometheusRule.injected Whether the alerts cover the Pods of `quorate inject`, each election by itself: `true`, `false`, or `auto` for a release with `replicas=0`
## @param prometheusRule.alerts By alert, without the prefix: `LeaseChurn: {threshold: 6, window: 30m}`. Also `enabled`, `for`, `severity`, `labels` and `annotations` (docs/metrics.md)
prometheusRule:
  enabled: false
  labels: {}
  runbookUrl: ""
  alertLabels: {}
  alertAnnotations: {}
  injected: auto
  alerts: {}
## @param dashboard.enabled Make a ConfigMap with the Grafana dashboard
## @param dashboard.labels.grafana_dashboard A label by which a Grafana sidecar finds it; more may be added
## @param dashboard.annotations Annotations of the ConfigMap, such as the folder for a Grafana sidecar
dashboard:
  enabled: false
  labels: {grafana_dashboard: "1"}
  annotations: {}

## @section Check

## @param check.podLabels Labels of the Pod of `helm test`
## @param check.podAnnotations Annotations of the Pod of `helm test`
check:
  podLabels: {}
  podAnnotations: {}
