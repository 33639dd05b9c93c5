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
## @param cluster The name of this cluster. Give each cluster that shares the voters its own, so that a rollout leaves a leader in another cluster alone, and alerts know the other cluster
cluster: ""
## @param priority One of these candidates leads only if none with a higher priority is able to, 0 to 1000: give the preferred cluster 100
priority: 0
## @param failback Whether one of them takes over from a leader with a lower priority: `never`, or `after 10m` in good health
failback: never
## @param replicas Candidates; one leads, the others stand by. 0: none, also with `replicaCount` or `autoscaling`; the release then serves `quorate inject`
replicas: 3
## @param replicaCount Another name for `replicas`, and stronger
replicaCount: ""
autoscaling:
  ## @param autoscaling.enabled Let a HorizontalPodAutoscaler set the number of candidates. It is for `elections`: with one election, more Pods only stand by
  enabled: false
  ## @param autoscaling.minReplicas The lowest number
  minReplicas: 2
  ## @param autoscaling.maxReplicas The highest number; Pods beyond the number of elections lead nothing
  maxReplicas: 10
  ## @param autoscaling.targetCPUUtilizationPercentage The target for CPU, in percent of the request; 80 if there is no target at all
  targetCPUUtilizationPercentage: ""
  ## @param autoscaling.targetMemoryUtilizationPercentage The target for memory, in percent of the request
  targetMemoryUtilizationPercentage: ""
  ## @param autoscaling.metrics More targets, such as the length of a queue
  metrics: []
  ## @param autoscaling.behavior How fast it scales. Each step hands elections over
  behavior: {}

## @section Other namespaces

## @param namespaces [array] More namespaces whose injected Pods may use this release: `[billing, shop]`. They have to exist. Each gets the list of voters and their password, so they can disturb each other's elections
namespaces: []
traffic:
  ## @param traffic.serviceAccounts [array] Service accounts, as `NAMESPACE/NAME`, that may label the leader's Pod. Pods with the annotation `quorate.dev/traffic: leader` need that
  serviceAccounts: []

## @section Injector

injector:
  ## @param injector.enabled Run a webhook that gives a candidate to each Pod with the label `quorate.dev/inject: enabled`. It serves the release's namespace and `namespaces`
  enabled: false
  ## @param injector.replicas While none of them runs, no labelled Pod is created
  replicas: 2
  registry:
    ## @param injector.registry.enabled Ask the registry for the command of a container that names none
    enabled: true
    ## @param injector.registry.pullSecrets [array] Names of the pull secrets with which it may log in there, in each namespace that it serves. `["*"]` lets it read all Secrets of those
    pullSecrets: []
    ## @param injector.registry.insecure [array] Registries that it asks by plain HTTP, as `HOST:PORT`
    insecure: []
    ## @param injector.registry.mirrors [array] Mirrors that it asks first, in this order, as the nodes or a webhook that rewrites images do: `["docker.io=mirror.example.internal/hub"]`. `*` stands for any registry
    mirrors: []
    ## @param injector.registry.allowed [array] The only registries that it asks besides the mirrors: `[ghcr.io, "*.example.internal"]`. Empty: all
    allowed: []
    ## @param injector.registry.caConfigMap A ConfigMap whose key `ca.crt` has more authorities for registries
    caConfigMap: ""
  policy:
    ## @param injector.policy.enabled Refuse labelled Pods without a candidate in all namespaces, also after an uninstall, and warn of misplaced labels. It needs Kubernetes 1.30
    enabled: true
  certManager:
    ## @param injector.certManager.enabled Let cert-manager make the certificate. The injector then needs no right to change its webhook
    enabled: false
    ## @param injector.certManager.issuerRef An issuer of yours that fills `ca.crt`: `{kind: ClusterIssuer, name: internal}`. Empty: a self-signed one
    issuerRef: {}
  ## @param injector.port The port of its Pods, which the API servers have to reach. Firewalls often admit the kubelet's port already
  port: 10250
  ## @param injector.hostNetwork For API servers that cannot reach Pods. The kubelet has the default port, so set `injector.port`, too
  hostNetwork: false
  ## @param injector.ingressFrom [array] Peers that the network policy admits, such as the `ipBlock` of the API servers, and Prometheus. Empty: all
  ingressFrom: []
  ## @param injector.resources Empty: it requests 20m and 32Mi, and is limited to 256Mi
  resources: {}
  ## @param injector.extraEnv [array] More variables, such as `HTTPS_PROXY` for registries, with the API server in `NO_PROXY`
  extraEnv: []
  ## @param injector.podLabels More labels of its Pods
  podLabels: {}
  ## @param injector.podAnnotations Annotations of its Pods
  podAnnotations: {}
  ## @param injector.priorityClassName Empty: that of the candidates
  priorityClassName: ""
  ## @param injector.nodeSelector Nodes for its Pods
  nodeSelector: {}
  ## @param injector.tolerations [array] Tolerations of its Pods
  tolerations: []
  ## @param injector.affinity Affinity of its Pods. They prefer different nodes anyway
  affinity: {}

## @section What is run

## @param mode `standalone`: candidates alone, which work asks; `exec`: your own container, whose command runs while its candidate leads
mode: standalone
work:
  image:
    ## @param work.image.repository The image of your work, for `mode: exec`; Quorate's program is brought to it
    repository: ""
    ## @param work.image.registry Its registry; empty: the one in `repository`, else `global.imageRegistry`
    registry: ""
    ## @param work.image.tag Its tag
    tag: ""
    ## @param work.image.digest Its digest, `sha256:…`; stronger than the tag
    digest: ""
    ## @param work.image.pullPolicy When the image is pulled
    pullPolicy: IfNotPresent
  ## @param work.command The whole command line, started when elected and stopped before anybody else can lead
  command: []
  ## @param work.args Appended to `work.command`
  args: []
  ## @param work.options Options of `quorate exec`, such as `["--on-exit", "exit"]`. Each replaces the same option that the chart derives from a value
  options: []
  ## @param work.startupProbe A Kubernetes probe that holds the other two back after each start of the work. Ports are numbers, or names from `work.ports`
  startupProbe: {}
  ## @param work.livenessProbe A Kubernetes probe of the running work. If it fails, the candidate hands over and the container restarts
  livenessProbe: {}
  ## @param work.readinessProbe A Kubernetes probe of the running work. While it fails, the leader gets no traffic
  readinessProbe: {}
  ## @param work.lifecycle `postStart`, `preStop` and `stopSignal` as in Kubernetes, for each start and stop of the work. `preStop` is part of `timing.drainTimeout`
  lifecycle: {}
  ## @param work.trials How many trials a new revision gets, 1 to 3; `true`: one; `false`: it is Ready without having run its work (`docs/rollouts.md`)
  trials: true
  ## @param work.trialTimeout How long work on trial may take to get ready; empty: about 2m, or longer for work that starts slowly (`docs/rollouts.md`)
  trialTimeout: ""
  ## @param work.unreadyTimeout How long work may stay unready before a standby takes over; empty: 5m
  unreadyTimeout: ""
  ## @param work.wrapping `"0.1"` or `"0.2"` for an image of Quorate 0.1.0 or 0.2.0 under another tag. `"0.1"` has no trials, and no probes and hooks of the work
  wrapping: ""
  ## @param work.statusFile Keep a status file for the work, at `/run/quorate/status`
  statusFile: false
  ## @param work.ports Ports of the work, `{name, containerPort, protocol}`; `…-leader` leads to them where there is one
  ports: []
  ## @param work.env Environment of the work, after `extraEnv`
  env: []
  ## @param work.envFrom More environment, from ConfigMaps and Secrets
  envFrom: []
  ## @param work.resources What the work and its candidate ask for and may use; empty: `resources`. No CPU limit: throttling loses leases
  resources: {}
  ## @param work.securityContext Over the restricted one: `{runAsUser: 1000}`, `{readOnlyRootFilesystem: false}`; `{enabled: false}` leaves all of it out
  securityContext: {}
## @param extraArgs More options of `quorate run`, for `mode: standalone`
extraArgs: []

## @section Voters

## @param voters The independent Redis servers: 3, 5, 7 or 9 of `{name, url, auth, tls, sentinelAuth}`. A `redis+sentinel://` or `redis+cluster://` URL is one voter. Empty: see `bundledVoters.enabled`
## `auth: {existingSecret, username, passwordKey, previousPasswordKey}` and `tls: {existingSecret, serverName}` of a voter
## override the common ones. `sentinelAuth: {existingSecret, username, passwordKey}` is the login at its Sentinels.
## `qualifiedUrl` is the same server as `namespaces` reach it, if its `url` does not lead there from them.
voters: []
## @param formerVoters To change the voters while candidates run: the list that they have had, with entries like `voters`. For bundled ones, set `bundledVoters.formerReplicas`
formerVoters: []
voterChange:
  ## @param voterChange.hook Run `quorate change-voters` at the end of an upgrade with former voters. If several releases share the voters, only the last one needs it
  hook: true
  ## @param voterChange.timeout How long the hook waits for voters and for leaders with only the former list. Helm's `--timeout` must be longer by a ttl and the start of a Pod
  timeout: 4m
  ## @param voterChange.gone The names of former voters that are dead for good; also for `resetVoters`
  gone: []
  ## @param voterChange.maxTtl The longest ttl of all elections and locks of `keyPrefix`, such as `30s`. It shortens the wait of ten minutes after a voter restarted while another was dead
  maxTtl: ""
  ## @param voterChange.stage What `quorate status` shows, where the chart cannot see it: `finished` lets an upgrade remove the former voters, `prepared` lets it alter or abandon the change
  stage: ""
## @param resetVoters Run `quorate reset` at the end of each upgrade, which removes what the voters store for `keyPrefix`. It needs `replicas=0`
resetVoters: false
## @param allowSingleVoter Allow one single voter, whose every restart loses the memory of the election
allowSingleVoter: false
## @param trustServers `none`, or a weaker promise (`docs/safety.md`): `data` for services that hide `INFO` from scripts, `all` for no waits
trustServers: none
## @param votersChanged Must be `iStoppedEverything` where an upgrade changes the voters without former ones, `trustServers`, the election or the prefix
votersChanged: ""
## @param renderedOnly Set it if a tool renders the chart without asking the cluster (Argo CD, `helm template`): passwords must then come from an existing Secret, and an immutable ConfigMap guards the voters
renderedOnly: false
auth:
  ## @param auth.existingSecret The Secret with the password on the voters; empty: no password
  existingSecret: ""
  ## @param auth.username The user on the voters; empty: the user `default`
  username: ""
  ## @param auth.passwordKey The key of the password in the Secret
  passwordKey: password
  ## @param auth.previousPasswordKey The key of the password that voters accepted before, tried too; empty: none
  previousPasswordKey: ""
tls:
  ## @param tls.existingSecret A Secret with the authorities (and our certificate) for `rediss://` voters; empty: public authorities
  existingSecret: ""
  ## @param tls.caKey The key of the authorities in the Secret
  caKey: ca.crt
  ## @param tls.certKey The key of our certificate; empty: none is shown
  certKey: ""
  ## @param tls.keyKey The key of our certificate's key
  keyKey: ""
  ## @param tls.serverName The name that the voters' certificates must have; empty: the host of the URL
  serverName: ""

## @section Bundled voters

bundledVoters:
  ## @param bundledVoters.enabled Run the voters as a StatefulSet of independent servers next to the candidates. `auto`: if there are no `voters`, the chart can see the cluster, and the release is new or has bundled voters already
  enabled: auto
  ## @param bundledVoters.replicas 3 or 5
  replicas: 3
  ## @param bundledVoters.only Run only the entry of `voters` with this name, while the others run elsewhere (`docs/two-clusters.md`). It takes its password from `auth`, for the user `quorate`. The CA in `tls` must sign only voters, because its scripts check no host name
  only: ""
  ## @param bundledVoters.tlsSecret A Secret with `tls.crt` and `tls.key` of that voter, if its URL begins with `rediss://`. The server reads it when it starts
  tlsSecret: ""
  service:
    ## @param bundledVoters.service.type The type of the Service of that voter: `ClusterIP`, `NodePort` or `LoadBalancer`. It has the port of the voter's URL
    type: ClusterIP
    ## @param bundledVoters.service.nodePort Its port on the nodes; empty: for the type `NodePort`, the port of the URL
    nodePort: ""
    ## @param bundledVoters.service.loadBalancerIP Its address, where the cloud lets you choose it
    loadBalancerIP: ""
    ## @param bundledVoters.service.loadBalancerClass Which load balancer serves it, where the cluster has several
    loadBalancerClass: ""
    ## @param bundledVoters.service.loadBalancerSourceRanges The networks that the load balancer lets in, including the Pods of this cluster; empty: all
    loadBalancerSourceRanges: []
    ## @param bundledVoters.service.externalTrafficPolicy `Local` or `Cluster`, like `service.externalTrafficPolicy`
    externalTrafficPolicy: ""
    ## @param bundledVoters.service.annotations Its annotations, such as the one that makes a load balancer internal
    annotations: {}
    ## @param bundledVoters.service.labels More labels of it
    labels: {}
    ## @param bundledVoters.service.ipFamilyPolicy Like `service.ipFamilyPolicy`
    ipFamilyPolicy: ""
    ## @param bundledVoters.service.ipFamilies Like `service.ipFamilies`
    ipFamilies: []
  ## @param bundledVoters.formerReplicas To change the voters while candidates run: how many bundled ones they have had. Their Pods stay until this is 0 again, also with `enabled: false`
  formerReplicas: 0
  image:
    ## @param bundledVoters.image.repository The image of the server: Valkey 8.1, Redis 7.0 or Redis 6.2
    repository: valkey/valkey
    ## @param bundledVoters.image.registry Its registry; empty: the one in `repository`, else `global.imageRegistry`
    registry: ""
    ## @param bundledVoters.image.tag Its tag
    tag: "8.1"
    ## @param bundledVoters.image.digest Its digest, `sha256:…`; stronger than the tag
    digest: ""
    ## @param bundledVoters.image.pullPolicy When the image is pulled
    pullPolicy: IfNotPresent
    ## @param bundledVoters.image.program The prefix of the programs in the image: `valkey` or `redis`
    program: valkey
  ## @param bundledVoters.existingSecret A Secret with the keys `password` and `previousPassword`, of which the second may be empty. Without a name the chart makes one. What only renders (`helm template`, Argo CD) would make new ones each time: name one there
  existingSecret: ""
  ## @param bundledVoters.passwordRotation A larger number makes a new password and keeps the old one as the previous one; the voters restart one by one and accept both. In a Secret of your own, first move the password to `previousPassword` and put the new one in its place
  passwordRotation: 0
  resources:
    requests:
      ## @param bundledVoters.resources.requests.cpu What each server asks for: give 1m for each pod with the default ttl. `auto` is 200m with the injector, and 50m without it or under a lower limit
      cpu: auto
      ## @param bundledVoters.resources.requests.memory What each server asks for
      memory: 32Mi
    limits:
      ## @param bundledVoters.resources.limits.memory What each server may use
      memory: 96Mi
  ## @param bundledVoters.livenessProbe Timings of this probe, over `{periodSeconds: 10, failureThreshold: 6}`
  livenessProbe: {}
  ## @param bundledVoters.readinessProbe Timings of this probe, over `{periodSeconds: 2, timeoutSeconds: 2, failureThreshold: 1}`
  readinessProbe: {}
  ## @param bundledVoters.podSecurityContext Over the restricted one of the Pods, like `podSecurityContext`
  podSecurityContext: {}
  ## @param bundledVoters.securityContext Over the restricted one of the servers, like `securityContext`
  securityContext: {}
  ## @param bundledVoters.extraIngress More rules for who may reach the voters: candidates of another release, sidecars. With `only`, they replace a rule that admits all addresses
  extraIngress: []
  ## @param bundledVoters.extraEgress More rules for what the voters may reach: the control plane of a service mesh
  extraEgress: []
  ## @param bundledVoters.podLabels Labels of the Pods
  podLabels: {}
  ## @param bundledVoters.podAnnotations Annotations of the Pods
  podAnnotations: {}
  ## @param bundledVoters.separateNodes Demand a node of its own for each voter. A voter without one stays Pending
  separateNodes: false
  ## @param bundledVoters.affinity Affinity of the Pods. The preference for different nodes is joined to it
  affinity: {}
  ## @param bundledVoters.topologySpreadConstraints More spread constraints; without a `labelSelector` they count the voters
  topologySpreadConstraints: []
  ## @param bundledVoters.nodeSelector Labels of the nodes
  nodeSelector: {}
  ## @param bundledVoters.tolerations Taints that are tolerated
  tolerations: []
  ## @param bundledVoters.priorityClassName The priority class
  priorityClassName: ""

## @section How the candidates behave

timing:
  ## @param timing.preset A name for a ttl: `fast` (5s), `lan` (10s) or `regions` (30s)
  preset: lan
  ## @param timing.ttl How long a lease lasts, 1s to 10m; empty: the preset's. All below derive from it where they are empty
  ttl: ""
  ## @param timing.renewInterval How often the leader renews; a fifth of the ttl
  renewInterval: ""
  ## @param timing.observeInterval How often standbys poll the voters; a twentieth of the ttl
  observeInterval: ""
  ## @param timing.voterTimeout How long to wait for a voter; a twentieth of the ttl
  voterTimeout: ""
  ## @param timing.stopGrace Time for the work to stop when leadership is being lost; three tenths of the ttl
  stopGrace: ""
  ## @param timing.fenceMargin Kept free before the lease ends; a twentieth of the ttl
  fenceMargin: ""
  ## @param timing.drainTimeout Time for `work.lifecycle.preStop` and for the work to stop, at a handover or when a candidate shuts down. Empty: 30s, or in mode `exec` what `terminationGracePeriodSeconds` leaves
  drainTimeout: ""
## @param readiness Which Pods are Ready: `candidate`, or `leader` for the leader alone. Readiness gates traffic, and stops no work
readiness: candidate
## @param watchdog What ends work that has not stopped in time: `none`, `exit` or `kill`; empty: `kill` in mode `exec`, else `none`
watchdog: ""
## @param hardFence The former name of `watchdog`
hardFence: ""
## @param onEpochReset `continue`, or `halt` until a person acts, if a majority of voters lost its data. A Pod that starts when all voters are empty does not halt
onEpochReset: continue
log:
  ## @param log.format `json` or `plain`
  format: json
  ## @param log.level `error`, `warn`, `info`, `debug` or `trace`
  level: info

## @section Show the leader in the cluster

gates:
  podLabel:
    ## @param gates.podLabel.enabled Label the leader's Pod, and make `…-leader` a Service that selects it
    enabled: false
    ## @param gates.podLabel.key The key of that label, whose value is `leader`
    key: quorate.dev/role
  endpointSlice:
    ## @param gates.endpointSlice.enabled Make `…-leader` a Service without selector, whose endpoints the leader writes; stronger than podLabel
    enabled: false
  podDeletionCost:
    ## @param gates.podDeletionCost.enabled Let a rollout delete the leader's Pod last
    enabled: false
  events:
    ## @param gates.events.enabled Report elections as Events about the Pods
    enabled: false
  leaseMirror:
    ## @param gates.leaseMirror.enabled Show the leader in a Lease; nobody is elected by it
    enabled: false
    ## @param gates.leaseMirror.name The name of the Lease; empty: the election's, with a hash where Kubernetes would not take it
    name: ""
rbac:
  ## @param rbac.create Whether to make the Role and its binding that the gates need, and those of `traffic.serviceAccounts`
  create: true

## @section Pods

image:
  ## @param image.repository The image of Quorate
  repository: quorate
  ## @param image.registry Its registry; empty: the one in `repository`, else `global.imageRegistry`
  registry: ""
  ## @param image.tag Its tag; empty: the chart's appVersion
  tag: ""
  ## @param image.digest Its digest, `sha256:…`; stronger than the tag
  digest: ""
  ## @param image.pullPolicy When the image is pulled
  pullPolicy: IfNotPresent
## @param imagePullSecrets Secrets for the registry, as names or as `{name}`
imagePullSecrets: []
resources:
  requests:
    ## @param resources.requests.cpu What each candidate asks for. No CPU limit: throttling loses leases
    cpu: 20m
    ## @param resources.requests.memory What each candidate asks for
    memory: 24Mi
  limits:
    ## @param resources.limits.memory What each candidate may use. Work that has no `work.resources` gets any limit but this default
    memory: 64Mi
## @param startupProbe Timings of the candidate's startup probe, over Kubernetes' defaults and `{timeoutSeconds: 5}`; empty: every second, for a minute
startupProbe: {}
## @param livenessProbe Timings of this probe, over `{periodSeconds: 10, timeoutSeconds: 5, failureThreshold: 3}`
livenessProbe: {}
## @param readinessProbe Timings of this probe, over `{periodSeconds: 5, timeoutSeconds: 5, failureThreshold: 1}`; the period is 1 with `readiness: leader`
readinessProbe: {}
## @param lifecycle Hooks that the kubelet runs in every candidate's container, also in standbys. Those of the work are `work.lifecycle`
lifecycle: {}
## @param terminationGracePeriodSeconds Empty: as long as `lifecycle.preStop`, `timing.drainTimeout` and `timing.stopGrace` need. A shorter one shortens the work's time to stop; a longer one extends it, unless `timing.drainTimeout` is set
terminationGracePeriodSeconds: ""
## @param strategy Over `{type: RollingUpdate, rollingUpdate: {maxSurge: 1, maxUnavailable: 1}}`, or `{type: Recreate}`. `maxUnavailable` is 0 for a single replica in mode `exec`. With `readiness: leader` it is 99% if there are trials, and else must be 100%
strategy: {}
## @param updateStrategy Another name for `strategy`
updateStrategy: {}
## @param revisionHistoryLimit How many old ReplicaSets are kept; empty: Kubernetes' 10
revisionHistoryLimit: ""
## @param minReadySeconds How long a new candidate must have been Ready before a rollout goes on, and its work ready to pass a trial
minReadySeconds: 0
## @param progressDeadlineSeconds How long a rollout may make no progress before it counts as failed; empty: Kubernetes' 600. Not used with `readiness: leader`
progressDeadlineSeconds: ""
spread:
  ## @param spread.hosts Over hosts: `DoNotSchedule`, `ScheduleAnyway` or `none`
  hosts: DoNotSchedule
  ## @param spread.zones Over zones: `DoNotSchedule`, `ScheduleAnyway` or `none`
  zones: ScheduleAnyway
## @param topologySpreadConstraints More spread constraints; without a `labelSelector` they count the candidates
topologySpreadConstraints: []
podDisruptionBudget:
  ## @param podDisruptionBudget.enabled `auto`: where readiness is `candidate` and there are two or more; `true` or `false`
  enabled: auto
  ## @param podDisruptionBudget.maxUnavailable How many candidates may be down
  maxUnavailable: 1
  ## @param podDisruptionBudget.minAvailable How many must stay, instead of `maxUnavailable`
  minAvailable: ""
serviceAccount:
  ## @param serviceAccount.create Whether to make a ServiceAccount; without a gate it has no rights
  create: true
  ## @param serviceAccount.name Its name; empty: the full name, or `default` where none is made
  name: ""
  ## @param serviceAccount.annotations Its annotations
  annotations: {}
  ## @param serviceAccount.labels More labels of it
  labels: {}
  ## @param serviceAccount.automount Whether candidates get its token. `auto`: if a gate needs it; `true`: always, for work that speaks with the API server; `false`: never
  automount: auto
## @param openshift `auto`: if the cluster has OpenShift's API; `true` or `false`. Leaves users and groups to the platform, and asks for the right that the gate endpointSlice needs there
openshift: auto
## @param podSecurityContext Over the restricted one of Pods that run Quorate: `{fsGroup: 2000}`, `{runAsUser: 0}`; `{enabled: false}` leaves all of it out
podSecurityContext: {}
## @param securityContext Over the restricted one of the containers that run Quorate, with `enabled` as above; `work.securityContext` is stronger
securityContext: {}
## @param containerSecurityContext Another name for `securityContext`
containerSecurityContext: {}
## @param commonLabels Labels of all objects and Pods
commonLabels: {}
## @param deploymentAnnotations Annotations of the Deployment
deploymentAnnotations: {}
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
## @param envFrom More environment of the candidates, from ConfigMaps and Secrets
envFrom: []
## @param extraVolumes More volumes of the Pods
extraVolumes: []
## @param extraVolumeMounts More mounts of the candidates
extraVolumeMounts: []
## @param volumes Another name for `extraVolumes`
volumes: []
## @param volumeMounts Another name for `extraVolumeMounts`
volumeMounts: []
## @param initContainers More containers that run before the candidates
initContainers: []
## @param extraContainers More containers next to the candidates
extraContainers: []
## @param extraObjects More objects, rendered as templates
extraObjects: []

## @section Network

service:
  ## @param service.port The port of the HTTP endpoints; below 1024 the Pods get the sysctl that opens it to all users
  port: 9797
  ## @param service.type The type of the Service that leads to the leader: `ClusterIP`, `NodePort` or `LoadBalancer`. It exposes `/status` and `/metrics`, too
  type: ClusterIP
  ## @param service.nodePort The port of that Service on the nodes, for the types `NodePort` and `LoadBalancer`; empty: one that Kubernetes chooses
  nodePort: ""
  ## @param service.loadBalancerIP The address of that Service, for the type `LoadBalancer`, where the cloud lets you choose it
  loadBalancerIP: ""
  ## @param service.loadBalancerClass Which load balancer serves it, where the cluster has several
  loadBalancerClass: ""
  ## @param service.loadBalancerSourceRanges The networks whose clients the load balancer lets in, such as `203.0.113.0/24`; empty: all
  loadBalancerSourceRanges: []
  ## @param service.externalTrafficPolicy `Local`: the leader sees the addresses of clients; `Cluster`: it sees those of nodes; empty: Kubernetes' `Cluster`
  externalTrafficPolicy: ""
  ## @param service.annotations Annotations of the Services
  annotations: {}
  ## @param service.labels More labels of the Services
  labels: {}
  ## @param service.ipFamilyPolicy `SingleStack`, `PreferDualStack` or `RequireDualStack`; empty: the cluster's default
  ipFamilyPolicy: ""
  ## @param service.ipFamilies `IPv4`, `IPv6` or both, in their order
  ipFamilies: []
networkPolicy:
  ## @param networkPolicy.enabled Let candidates reach DNS, the ports of the voters and, with a gate, the API server only; in mode `exec` only where extraEgress says what else the work reaches
  enabled: true
  ## @param networkPolicy.announcedPorts [array] The ports of the servers that Sentinels or a Redis Cluster lead to, which their URL does not name: 6379
  announcedPorts: [6379]
  ## @param networkPolicy.apiServerPorts [array] The ports of the API server: 443 and 6443, as its Service and it have them
  apiServerPorts: [443, 6443]
  ## @param networkPolicy.extraEgress More rules for what candidates and their work may reach
  extraEgress: []
  ## @param networkPolicy.extraIngress More rules for who may reach candidates and their work: the proxies of a service mesh
  extraIngress: []

## @section Metrics, alerts, dashboard

podMonitor:
  ## @param podMonitor.enabled Make a PodMonitor of the Prometheus operator
  enabled: false
  ## @param podMonitor.interval How often to scrape
  interval: 15s
  ## @param podMonitor.labels More labels, by which an operator selects it
  labels: {}
  ## @param podMonitor.scrapeTimeout How long a scrape may take; empty: as Prometheus is configured
  scrapeTimeout: ""
  ## @param podMonitor.relabelings Rules that change the labels of a target before the scrape
  relabelings: []
  ## @param podMonitor.metricRelabelings Rules that change or drop series after the scrape
  metricRelabelings: []
serviceMonitor:
  ## @param serviceMonitor.enabled Make a ServiceMonitor instead, for an operator that knows only those
  enabled: false
  ## @param serviceMonitor.interval How often to scrape
  interval: 15s
  ## @param serviceMonitor.labels More labels, by which an operator selects it
  labels: {}
  ## @param serviceMonitor.scrapeTimeout How long a scrape may take; empty: as Prometheus is configured
  scrapeTimeout: ""
  ## @param serviceMonitor.relabelings Rules that change the labels of a target before the scrape
  relabelings: []
  ## @param serviceMonitor.metricRelabelings Rules that change or drop series after the scrape
  metricRelabelings: []
prometheusRule:
  ## @param prometheusRule.enabled Make a PrometheusRule with the alerts
  enabled: false
  ## @param prometheusRule.labels More labels, by which an operator selects it
  labels: {}
  ## @param prometheusRule.runbookUrl What the runbook links begin with; empty: no links
  runbookUrl: ""
  ## @param prometheusRule.alertLabels Labels on every alert, by which Alertmanager routes it: `{team: payments}`
  alertLabels: {}
  ## @param prometheusRule.alertAnnotations More annotations on every alert
  alertAnnotations: {}
  ## @param prometheusRule.injected Whether the alerts cover the Pods of `quorate inject`, each election by itself. `auto` leaves the alerts about voters to the release's own candidates, unless it has `replicas=0`, `namespaces` or the injector; `true` never does; `false` leaves those Pods out
  injected: auto
  ## @param prometheusRule.alerts By alert, without the prefix: `LeaseChurn: {threshold: 6, window: 30m}`. Also `enabled`, `for`, `severity`, `labels` and `annotations`
  alerts: {}
dashboard:
  ## @param dashboard.enabled Make a ConfigMap with the Grafana dashboard
  enabled: false
  labels:
    ## @param dashboard.labels.grafana_dashboard A label by which a Grafana sidecar finds it; more may be added
    grafana_dashboard: "1"
  ## @param dashboard.annotations Annotations of the ConfigMap, such as the folder for a Grafana sidecar
  annotations: {}

## @section Check

check:
  ## @param check.podLabels Labels of the Pods of `helm test` and of the hooks
  podLabels: {}
  ## @param check.podAnnotations Annotations of the Pods of `helm test` and of the hooks
  podAnnotations: {}
