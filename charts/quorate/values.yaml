# Most releases need only the first four sections: the worker, readiness, the voters and the alerts.

## @section Worker

## @param mode `standalone` runs only candidates, and your work asks them who leads. `exec` runs your own image, and starts its command only in the leader's Pod
mode: standalone
## @param replicas Number of candidates. Set 0 if the release only serves injected workloads. 0 also overrides `replicaCount` and `autoscaling`
replicas: 3
work:
  image:
    ## @param work.image.repository Image of your work, for `mode: exec`. It need not contain Quorate
    repository: ""
    ## @param work.image.registry Image registry. Defaults to the registry in `repository`, or else to `global.imageRegistry`
    registry: ""
    ## @param work.image.tag Image tag. Required unless you set a digest
    tag: ""
    ## @param work.image.digest Image digest, as `sha256:…`. Overrides the tag
    digest: ""
    ## @param work.image.pullPolicy Image pull policy
    pullPolicy: IfNotPresent
  ## @param work.command Full command line of the work. It starts when the Pod is elected, and is stopped before another Pod can lead
  command: []
  ## @param work.args Arguments to append to `work.command`
  args: []
  ## @param work.env Environment variables of the work, added after `extraEnv`
  env: []
  ## @param work.envFrom ConfigMaps and Secrets with environment variables for the work
  envFrom: []
  ## @param work.ports Ports of the work, as `{name, containerPort, protocol}`. The Service `…-leader` exposes them, if it exists
  ports: []
  ## @param work.resources Resources of the work and its candidate together. Defaults to `resources`. Set no CPU limit, because a throttled leader can lose its lease
  resources: {}
  ## @param work.securityContext Security context of the work, such as `{runAsUser: 1000}`. It is merged into the restricted defaults, and `{enabled: false}` omits the whole context
  securityContext: {}
  ## @param work.startupProbe Startup probe of the work. After each start, the other probes wait for it. Ports are numbers, or names from `work.ports`
  startupProbe: {}
  ## @param work.livenessProbe Liveness probe of the work. If it fails, the candidate hands over and the container restarts
  livenessProbe: {}
  ## @param work.readinessProbe Readiness probe of the work. While it fails, the leader gets no traffic
  readinessProbe: {}
  ## @param work.lifecycle `postStart`, `preStop` and `stopSignal` as in Kubernetes, for each start and stop of the work. `preStop` is part of `timing.drainTimeout`
  lifecycle: {}
  ## @param work.options Flags for `quorate exec`, such as `["--on-exit", "restart"]`. They override the flags that the chart derives from other values
  options: []
  ## @param work.trials How often a new revision may try to run the work before it counts as failed, from 1 to 3. `true` means 1. With `false`, new Pods are Ready without having run the work (`docs/kubernetes/rollouts.md`)
  trials: true
  ## @param work.trialTimeout How long work on trial may take to get ready. Defaults to about 2m, or longer for work that starts slowly (`docs/reference/rollouts.md`)
  trialTimeout: ""
  ## @param work.unreadyTimeout How long work may stay unready before a standby takes over. Defaults to 5m
  unreadyTimeout: ""
  ## @param work.statusFile Write a status file for the work to `/run/quorate/status`
  statusFile: false

## @section Readiness

## @param readiness With `candidate`, every Pod that can lead is Ready. With `leader`, only the leader is. Readiness only directs traffic, and stops no work: `extraContainers` run in every Pod. To run a worker only in the leader, use `mode: exec`
readiness: candidate

## @section Voters

## @param voters List of 3, 5, 7 or 9 independent Redis servers, each as `{name, url, auth, tls, sentinelAuth}`. A `redis+sentinel://` or `redis+cluster://` URL is one voter. If the list is empty, `helm install` starts three voters of its own. For `helm template`, see `bundledVoters.enabled`
## `auth: {existingSecret, username, passwordKey, previousPasswordKey}` and `tls: {existingSecret, serverName}` of a voter
## override the common ones. `sentinelAuth: {existingSecret, username, passwordKey}` is the login at its Sentinels.
## Set `qualifiedUrl` if Pods in `namespaces` need another URL to reach the same server.
voters: []
auth:
  ## @param auth.existingSecret Secret with the voters' password. If empty, no password is sent
  existingSecret: ""
  ## @param auth.username Redis user on the voters. Defaults to the user `default`
  username: ""
  ## @param auth.passwordKey Key of the password in the Secret
  passwordKey: password
  ## @param auth.previousPasswordKey Optional key of the previous password in the Secret. Candidates try both passwords
  previousPasswordKey: ""
tls:
  ## @param tls.existingSecret Secret with the CA certificates for `rediss://` voters, and optionally a client certificate. If empty, public CAs are trusted
  existingSecret: ""
  ## @param tls.caKey Key of the CA certificates in the Secret
  caKey: ca.crt
  ## @param tls.certKey Key of the client certificate in the Secret. If empty, no client certificate is sent
  certKey: ""
  ## @param tls.keyKey Key of the client's private key in the Secret
  keyKey: ""
  ## @param tls.serverName Name that the voters' certificates must have. Defaults to the host of the URL
  serverName: ""
## @param allowSingleVoter Allow a single voter. Nobody leads while it is down, and a failover or a slow restart stops the work
allowSingleVoter: false
## @param trustServers How far the servers are trusted. `none` is the safest. `data` is for services that refuse `INFO` in scripts, and `all` also skips the wait on new voters (`docs/reference/guarantees.md`)
trustServers: none
## @param renderedOnly Set this if the chart is rendered without access to the cluster, as by Argo CD or `helm template`. Passwords must then come from an existing Secret: keep the present one, as `bundledVoters.existingSecret` describes. An immutable ConfigMap blocks unsafe changes
renderedOnly: false

## @section Alerts, metrics and dashboard

prometheusRule:
  ## @param prometheusRule.enabled Create a PrometheusRule with the alerts
  enabled: false
  ## @param prometheusRule.labels Additional labels, such as those that your Prometheus selects by
  labels: {}
  ## @param prometheusRule.runbookUrl URL of the runbooks, `docs/reference/alerts.md`. Each alert links to its own heading there. If empty, alerts only name the page of their runbook
  runbookUrl: ""
  ## @param prometheusRule.alertLabels Labels on every alert, by which Alertmanager routes it: `{team: payments}`
  alertLabels: {}
  ## @param prometheusRule.alertAnnotations Additional annotations on every alert
  alertAnnotations: {}
  ## @param prometheusRule.injected Whether the alerts cover each election of injected Pods: `true`, `false` or `auto`. `auto` covers them, but takes alerts about voters only from the release's own candidates, unless it has `replicas=0`, `namespaces` or the injector
  injected: auto
  ## @param prometheusRule.alerts Settings per alert, by its name without `Quorate`, such as `LeaseChurn: {threshold: 6, window: 30m}`. You can also set `enabled`, `for`, `severity`, `labels` and `annotations`
  alerts: {}
podMonitor:
  ## @param podMonitor.enabled Create a PodMonitor of the Prometheus operator
  enabled: false
  ## @param podMonitor.interval How often to scrape
  interval: 15s
  ## @param podMonitor.labels Additional labels, such as those that your Prometheus selects by
  labels: {}
  ## @param podMonitor.scrapeTimeout How long a scrape may take. Defaults to the setting of Prometheus
  scrapeTimeout: ""
  ## @param podMonitor.relabelings Rules that change the labels of a target before the scrape
  relabelings: []
  ## @param podMonitor.metricRelabelings Rules that change or drop series after the scrape
  metricRelabelings: []
serviceMonitor:
  ## @param serviceMonitor.enabled Create a ServiceMonitor, if your Prometheus does not use PodMonitors
  enabled: false
  ## @param serviceMonitor.interval How often to scrape
  interval: 15s
  ## @param serviceMonitor.labels Additional labels, such as those that your Prometheus selects by
  labels: {}
  ## @param serviceMonitor.scrapeTimeout How long a scrape may take. Defaults to the setting of Prometheus
  scrapeTimeout: ""
  ## @param serviceMonitor.relabelings Rules that change the labels of a target before the scrape
  relabelings: []
  ## @param serviceMonitor.metricRelabelings Rules that change or drop series after the scrape
  metricRelabelings: []
## @param storedSeries Which series the monitors let Prometheus store: `all` (about 600 per pod), or for a large fleet `essential` (at most 134, enough for all alerts and the dashboard's overview, but not for all steps of the runbooks)
storedSeries: all
dashboard:
  ## @param dashboard.enabled Create a ConfigMap with the Grafana dashboard
  enabled: false
  labels:
    ## @param dashboard.labels.grafana_dashboard Label by which Grafana's sidecar finds the dashboard. You can add further labels
    grafana_dashboard: "1"
  ## @param dashboard.annotations Annotations of the ConfigMap, such as the folder for a Grafana sidecar
  annotations: {}

## @section Election

## @param election Name of the election, as printable text of up to 200 bytes. All candidates with the same name, key prefix and voters have one leader. Defaults to `<namespace>-<release>`, which all aliases in an umbrella chart share: give each alias of a new installation its own name
election: ""
## @param elections [array] Names or ranges of several elections, such as `["shard-{0..63}", reports]`. The Pods share them evenly, and `election` then only names their metrics. Changing the list needs no restart
elections: []
## @param keyPrefix Prefix of all Redis keys on the voters
keyPrefix: quorate
## @param cluster Name of this cluster. Give each cluster that shares the voters its own, so that a rollout leaves a leader in another cluster alone, and alerts know the other cluster
cluster: ""
## @param priority Priority of these candidates, from 0 to 1000. They lead only if no candidate with a higher priority can. Give the preferred cluster 100
priority: 0
## @param failback Whether a candidate takes over from a leader with a lower priority: `never`, or once it has been healthy for some time, as in `after 10m`
failback: never

## @section How the candidates behave

timing:
  ## @param timing.preset Preset for the TTL: `fast` (5s), `lan` (10s) or `regions` (30s)
  preset: lan
  ## @param timing.ttl How long a lease lasts without a renewal, from 1s to 10m. Overrides `timing.preset`
  ttl: ""
  ## @param timing.renewInterval Time between renewals of the lease. Defaults to 20% of the TTL
  renewInterval: ""
  ## @param timing.observeInterval Time between a standby's polls of the voters. Defaults to 5% of the TTL
  observeInterval: ""
  ## @param timing.voterTimeout Timeout of a request to a voter. Defaults to 5% of the TTL
  voterTimeout: ""
  ## @param timing.stopGrace Time that the work gets to stop if renewals fail. Defaults to 30% of the TTL
  stopGrace: ""
  ## @param timing.fenceMargin How long before the end of the lease all work must have stopped. Defaults to 5% of the TTL
  fenceMargin: ""
  ## @param timing.drainTimeout Time that the work gets to stop at a handover or shutdown, including `work.lifecycle.preStop`. Defaults to 30s, or in mode `exec` to the time that `terminationGracePeriodSeconds` allows
  drainTimeout: ""
## @param watchdog What happens if the work has not stopped in time: `none`, `exit` (Quorate exits) or `kill` (the kernel kills it). Defaults to `kill` in mode `exec`, and otherwise to `none`
watchdog: ""
## @param onEpochReset What to do if a majority of the voters has lost its data: `continue`, or `halt` until an operator resets them. A Pod that starts when all voters are empty does not halt
onEpochReset: continue
log:
  ## @param log.format Log format: `json` or `plain`
  format: json
  ## @param log.level Log level: `error`, `warn`, `info`, `debug` or `trace`
  level: info
## @param extraArgs Additional flags for `quorate run`, in `mode: standalone`
extraArgs: []

## @section Injector

injector:
  ## @param injector.enabled Run a webhook that gives a candidate to each Pod with the label `quorate.dev/inject: enabled`. It serves the release's namespace and `namespaces`
  enabled: false
  ## @param injector.replicas Number of injector Pods. Labelled Pods cannot be created while all of them are down
  replicas: 2
  registry:
    ## @param injector.registry.enabled Read the command from the image's registry if a container does not set `command`
    enabled: true
    ## @param injector.registry.pullSecrets [array] Names of the pull secrets that the injector may read in the namespaces that it serves. `["*"]` lets it read all Secrets there
    pullSecrets: []
    ## @param injector.registry.insecure [array] Registries to contact by plain HTTP, as `HOST:PORT`
    insecure: []
    ## @param injector.registry.mirrors [array] Mirrors to try in order before the registry, such as `["docker.io=mirror.example.internal/hub"]`. List those that your nodes or an image-rewriting webhook use. `*` matches any registry
    mirrors: []
    ## @param injector.registry.allowed [array] Registries that the injector may contact in addition to the mirrors, such as `[ghcr.io, "*.example.internal"]`. An empty list allows all
    allowed: []
    ## @param injector.registry.caConfigMap ConfigMap with additional CA certificates for registries, under the key `ca.crt`
    caConfigMap: ""
  policy:
    ## @param injector.policy.enabled Refuse labelled Pods without a candidate in all namespaces, also after an uninstall, and warn of misplaced labels. It needs Kubernetes 1.30
    enabled: true
  certManager:
    ## @param injector.certManager.enabled Let cert-manager issue the webhook's certificate. The injector then needs no permission to change its webhook
    enabled: false
    ## @param injector.certManager.issuerRef Issuer of the certificate, such as `{kind: ClusterIssuer, name: internal}`. It must fill in `ca.crt`. Defaults to a self-signed issuer
    issuerRef: {}
  ## @param injector.port Port of the injector, which the API servers must reach. The default is the kubelet's port, which firewalls often allow already
  port: 10250
  ## @param injector.hostNetwork Use the host network, if the API servers cannot reach Pods. Also change `injector.port`, because the kubelet uses the default port
  hostNetwork: false
  ## @param injector.ingressFrom [array] NetworkPolicy peers that may reach the injector, such as the API servers' `ipBlock` and Prometheus. An empty list allows all
  ingressFrom: []
  ## @param injector.resources Resources of the injector. By default it requests 20m and 32Mi, and is limited to 256Mi
  resources: {}
  ## @param injector.extraEnv [array] Additional environment variables. If you set `HTTPS_PROXY` for registries, put the API server into `NO_PROXY`
  extraEnv: []
  ## @param injector.podLabels Additional labels of the injector Pods
  podLabels: {}
  ## @param injector.podAnnotations Annotations of the injector Pods
  podAnnotations: {}
  ## @param injector.priorityClassName Priority class of the injector Pods. Defaults to `priorityClassName`
  priorityClassName: ""
  ## @param injector.nodeSelector Node selector of the injector Pods
  nodeSelector: {}
  ## @param injector.tolerations [array] Tolerations of the injector Pods
  tolerations: []
  ## @param injector.affinity Affinity of the injector Pods. They prefer different nodes even without it
  affinity: {}

## @section Workload policy

workloadPolicy:
  ## @param workloadPolicy.enabled Refuse an update that adds or removes the candidate of a running workload, or changes its election or key prefix: `true`, `false` or `auto`. `auto` does so if `injector.enabled` and `injector.policy.enabled` are set. It needs Kubernetes 1.30 and cluster-wide rights
  enabled: auto

## @section Other namespaces

## @param namespaces [array] Additional namespaces whose injected Pods may use this release: `[billing, shop]`. They have to exist. Each gets the list of voters and their password, so they can disturb each other's elections
namespaces: []
traffic:
  ## @param traffic.serviceAccounts [array] Service accounts, as `NAMESPACE/NAME`, that may label the leader's Pod. Pods with the annotation `quorate.dev/traffic: leader` need that
  serviceAccounts: []

## @section Bundled voters

bundledVoters:
  ## @param bundledVoters.enabled Run the voters as a StatefulSet of independent servers. `auto` does so if `voters` is empty, the chart can see the cluster, and the release is new or has bundled voters already
  enabled: auto
  ## @param bundledVoters.replicas Number of bundled voters: 3 or 5
  replicas: 3
  ## @param bundledVoters.only Run only the entry of `voters` with this name, while the others run elsewhere (`docs/kubernetes/two-clusters.md`). It takes its password from `auth`, for the user `quorate`. The CA in `tls` must sign only voters, because its scripts check no host name
  only: ""
  ## @param bundledVoters.tlsSecret Secret with `tls.crt` and `tls.key` for the voter in `bundledVoters.only`, if its URL begins with `rediss://`. The voter loads a renewed certificate while it runs
  tlsSecret: ""
  service:
    ## @param bundledVoters.service.type Type of the Service for the voter in `bundledVoters.only`: `ClusterIP`, `NodePort` or `LoadBalancer`. It uses the port of the voter's URL
    type: ClusterIP
    ## @param bundledVoters.service.nodePort Node port of the voter's Service. For the type `NodePort`, it defaults to the port of the URL
    nodePort: ""
    ## @param bundledVoters.service.loadBalancerIP IP address of the load balancer, if your cloud lets you choose it
    loadBalancerIP: ""
    ## @param bundledVoters.service.loadBalancerClass Class of the load balancer, if the cluster has several
    loadBalancerClass: ""
    ## @param bundledVoters.service.loadBalancerSourceRanges Networks that may reach the load balancer. Include the Pods of this cluster. An empty list allows all
    loadBalancerSourceRanges: []
    ## @param bundledVoters.service.externalTrafficPolicy `Local` or `Cluster`, like `service.externalTrafficPolicy`
    externalTrafficPolicy: ""
    ## @param bundledVoters.service.annotations Annotations of the voter's Service, such as the one that makes a load balancer internal
    annotations: {}
    ## @param bundledVoters.service.labels Additional labels of the voter's Service
    labels: {}
    ## @param bundledVoters.service.ipFamilyPolicy IP family policy: `SingleStack`, `PreferDualStack` or `RequireDualStack`. If empty, the cluster's default applies
    ipFamilyPolicy: ""
    ## @param bundledVoters.service.ipFamilies IP families in order of preference: `IPv4`, `IPv6` or both
    ipFamilies: []
  ## @param bundledVoters.formerReplicas Previous number of bundled voters during a change of voters. Their Pods stay until this is 0 again, even with `enabled: false`
  formerReplicas: 0
  image:
    ## @param bundledVoters.image.repository Image of the server: Valkey 8.1, Redis 7.0 or Redis 6.2
    repository: valkey/valkey
    ## @param bundledVoters.image.registry Image registry. Defaults to the registry in `repository`, or else to `global.imageRegistry`
    registry: ""
    ## @param bundledVoters.image.tag Image tag
    tag: "8.1"
    ## @param bundledVoters.image.digest Image digest, as `sha256:…`. Overrides the tag
    digest: ""
    ## @param bundledVoters.image.pullPolicy Image pull policy
    pullPolicy: IfNotPresent
    ## @param bundledVoters.image.program Prefix of the programs in the image: `valkey` or `redis`
    program: valkey
  ## @param bundledVoters.existingSecret Secret with the key `password`. By default the chart generates one. Set this for Argo CD and `helm template`, which would generate new passwords each time. If the release runs already, keep its Secret and name it here (`<release>-quorate-voters`), because injected Pods mount it by name
  existingSecret: ""
  ## @param bundledVoters.passwordRotation Raise this number to generate a new password. The voters accept both the old and the new one, without a restart. With a Secret of your own, a new number only restarts the voters, which an immutable Secret needs
  passwordRotation: 0
  resources:
    requests:
      ## @param bundledVoters.resources.requests.cpu CPU request of each voter. Allow 1m per candidate Pod at the default TTL. `auto` is 200m with the injector, and 50m without it or if the CPU limit is lower
      cpu: auto
      ## @param bundledVoters.resources.requests.memory Memory request of each voter
      memory: 32Mi
    limits:
      ## @param bundledVoters.resources.limits.memory Memory limit of each voter. Its `maxmemory` is two thirds of that, or 64 MiB without a limit
      memory: 96Mi
  ## @param bundledVoters.livenessProbe Timings of the liveness probe, merged into `{periodSeconds: 10, failureThreshold: 6}`
  livenessProbe: {}
  ## @param bundledVoters.readinessProbe Timings of the readiness probe, merged into `{periodSeconds: 2, timeoutSeconds: 2, failureThreshold: 1}`
  readinessProbe: {}
  ## @param bundledVoters.podSecurityContext Security context of the voter Pods. It works like `podSecurityContext`
  podSecurityContext: {}
  ## @param bundledVoters.securityContext Security context of the voter containers. It works like `securityContext`
  securityContext: {}
  ## @param bundledVoters.extraIngress Additional ingress rules for the voters, such as for sidecars or the candidates of another release. With `only`, they replace a rule that allows all addresses
  extraIngress: []
  ## @param bundledVoters.extraEgress Additional egress rules for the voters, such as for Linkerd's control plane
  extraEgress: []
  ## @param bundledVoters.podLabels Additional labels of the voter Pods
  podLabels: {}
  ## @param bundledVoters.podAnnotations Annotations of the voter Pods
  podAnnotations: {}
  ## @param bundledVoters.separateNodes Require a separate node for each voter. A voter that finds none stays Pending
  separateNodes: false
  ## @param bundledVoters.affinity Affinity of the voter Pods. The chart adds a preference for different nodes
  affinity: {}
  ## @param bundledVoters.topologySpreadConstraints Additional topology spread constraints. Without a `labelSelector`, they select the voters
  topologySpreadConstraints: []
  ## @param bundledVoters.nodeSelector Node selector of the voter Pods
  nodeSelector: {}
  ## @param bundledVoters.tolerations Tolerations of the voter Pods
  tolerations: []
  ## @param bundledVoters.priorityClassName Priority class of the voter Pods
  priorityClassName: ""

## @section Change of voters

## @param formerVoters Previous list of voters during a change of voters, in the format of `voters`. For bundled voters, set `bundledVoters.formerReplicas` instead
formerVoters: []
voterChange:
  ## @param voterChange.hook Run `quorate change-voters` at the end of an upgrade with former voters. If several releases share the voters, only the last one needs it
  hook: true
  ## @param voterChange.timeout How long the hook waits for voters and for leaders with only the former list. Helm's `--timeout` must be longer by a TTL and the start of a Pod
  timeout: 4m
  ## @param voterChange.gone Names of former voters that are permanently down. `resetVoters` uses them, too
  gone: []
  ## @param voterChange.maxTtl Longest TTL of all elections and locks of `keyPrefix`, such as `30s`. It shortens the wait of ten minutes after a voter restarted while another was dead
  maxTtl: ""
  ## @param voterChange.stage Stage of the change as `quorate status` shows it, if the chart cannot find it out. `finished` lets an upgrade remove the former voters. `prepared` lets it alter or abandon the change
  stage: ""
## @param resetVoters Run `quorate reset` at the end of each upgrade, which removes what the voters store for `keyPrefix`. It needs `replicas=0`
resetVoters: false
## @param votersChanged Set `iStoppedEverything` to confirm an upgrade that changes `trustServers`, `election` or `keyPrefix`, or that changes the voters without listing the former ones. Clear it afterwards
votersChanged: ""

## @section Show the leader in the cluster

gates:
  podLabel:
    ## @param gates.podLabel.enabled Label the leader's Pod, and make `…-leader` a Service that selects it
    enabled: false
    ## @param gates.podLabel.key Key of that label, whose value is `leader`
    key: quorate.dev/role
  endpointSlice:
    ## @param gates.endpointSlice.enabled Create the Service `…-leader` without a selector, and let the leader write its endpoints. For that Service, this overrides `gates.podLabel`
    enabled: false
  podDeletionCost:
    ## @param gates.podDeletionCost.enabled Let a rollout delete the leader's Pod last
    enabled: false
  events:
    ## @param gates.events.enabled Report elections as Events about the Pods
    enabled: false
  leaseMirror:
    ## @param gates.leaseMirror.enabled Show the leader in a Kubernetes Lease, which plays no part in the election
    enabled: false
    ## @param gates.leaseMirror.name Name of that Lease. Defaults to the name of the election, with a hash if that is not a valid Kubernetes name
    name: ""
rbac:
  ## @param rbac.create Create the Roles and RoleBindings for `gates` and `traffic.serviceAccounts`
  create: true

## @section Scaling

## @param replicaCount Alias of `replicas`, which it overrides unless that is 0
replicaCount: ""
autoscaling:
  ## @param autoscaling.enabled Let a HorizontalPodAutoscaler set the number of candidates. It is for `elections`: with one election, more Pods only stand by
  enabled: false
  ## @param autoscaling.minReplicas Minimum number of candidates
  minReplicas: 2
  ## @param autoscaling.maxReplicas Maximum number of candidates. Pods beyond the number of elections only stand by
  maxReplicas: 10
  ## @param autoscaling.targetCPUUtilizationPercentage Target CPU usage, in percent of the request. Defaults to 80 if no other target is set
  targetCPUUtilizationPercentage: ""
  ## @param autoscaling.targetMemoryUtilizationPercentage Target memory usage, in percent of the request
  targetMemoryUtilizationPercentage: ""
  ## @param autoscaling.metrics Additional metrics to scale by, such as the length of a queue
  metrics: []
  ## @param autoscaling.behavior Scaling behavior of the autoscaler. Each scaling step causes handovers
  behavior: {}

## @section Pods

image:
  ## @param image.repository Image of Quorate
  repository: quorate
  ## @param image.registry Image registry. Defaults to the registry in `repository`, or else to `global.imageRegistry`
  registry: ""
  ## @param image.tag Image tag. Defaults to the chart's appVersion
  tag: ""
  ## @param image.digest Image digest, as `sha256:…`. Overrides the tag
  digest: ""
  ## @param image.pullPolicy Image pull policy
  pullPolicy: IfNotPresent
## @param imagePullSecrets Image pull secrets, as names or as `{name}`
imagePullSecrets: []
resources:
  requests:
    ## @param resources.requests.cpu CPU request of each candidate. Set no CPU limit, because a throttled leader can lose its lease
    cpu: 20m
    ## @param resources.requests.memory Memory request of each candidate
    memory: 24Mi
  limits:
    ## @param resources.limits.memory Memory limit of each candidate. It applies to work without `work.resources` only if you change it from this default
    memory: 64Mi
## @param startupProbe Timings of the candidate's startup probe, merged into Kubernetes' defaults and `{timeoutSeconds: 5}`. If empty, the probe runs every second for up to a minute
startupProbe: {}
## @param livenessProbe Timings of the liveness probe, merged into `{periodSeconds: 10, timeoutSeconds: 5, failureThreshold: 3}`
livenessProbe: {}
## @param readinessProbe Timings of the readiness probe, merged into `{periodSeconds: 5, timeoutSeconds: 5, failureThreshold: 1}`. The period is 1 second with `readiness: leader`
readinessProbe: {}
## @param lifecycle Hooks that the kubelet runs in every candidate's container, including standbys. For hooks of the work, use `work.lifecycle`
lifecycle: {}
## @param terminationGracePeriodSeconds Grace period of the Pods. The default covers `lifecycle.preStop`, `timing.drainTimeout` and `timing.stopGrace`. A shorter period gives the work less time to stop. A longer one gives it more, unless `timing.drainTimeout` is set
terminationGracePeriodSeconds: ""
## @param strategy Strategy of the Deployment: `{type: Recreate}`, or fields to merge into `{type: RollingUpdate, rollingUpdate: {maxSurge: 1, maxUnavailable: 1}}`. `maxUnavailable` is 0 for a single replica in mode `exec`. With `readiness: leader` it is 99% if there are trials, and otherwise must be 100%
strategy: {}
## @param updateStrategy Alias of `strategy`
updateStrategy: {}
## @param revisionHistoryLimit How many old ReplicaSets are kept. Defaults to 10
revisionHistoryLimit: ""
## @param minReadySeconds How long a new Pod must be Ready before a rollout continues. The work must also stay ready for this long to pass its trial
minReadySeconds: 0
## @param progressDeadlineSeconds How long a rollout may make no progress before it counts as failed. Defaults to 600. Not used with `readiness: leader`
progressDeadlineSeconds: ""
spread:
  ## @param spread.hosts How strictly candidates are spread over nodes: `DoNotSchedule`, `ScheduleAnyway` or `none`
  hosts: DoNotSchedule
  ## @param spread.zones How strictly candidates are spread over zones: `DoNotSchedule`, `ScheduleAnyway` or `none`
  zones: ScheduleAnyway
## @param topologySpreadConstraints Additional topology spread constraints. Without a `labelSelector`, they select the candidates
topologySpreadConstraints: []
podDisruptionBudget:
  ## @param podDisruptionBudget.enabled Create a PodDisruptionBudget: `true`, `false` or `auto`. `auto` creates one for two or more candidates with `readiness: candidate`
  enabled: auto
  ## @param podDisruptionBudget.maxUnavailable How many candidates may be down
  maxUnavailable: 1
  ## @param podDisruptionBudget.minAvailable How many candidates must stay available. Replaces `maxUnavailable`
  minAvailable: ""
serviceAccount:
  ## @param serviceAccount.create Create a ServiceAccount. It has no permissions unless you enable one of the `gates`
  create: true
  ## @param serviceAccount.name Name of the ServiceAccount. Defaults to the release's full name, or to `default` if the chart creates none
  name: ""
  ## @param serviceAccount.annotations Annotations of the ServiceAccount
  annotations: {}
  ## @param serviceAccount.labels Additional labels of the ServiceAccount
  labels: {}
  ## @param serviceAccount.automount Mount the ServiceAccount's token: `true`, `false` or `auto`. `auto` mounts it if one of the `gates` needs it. Set `true` if your work calls the API server
  automount: auto
## @param openshift Whether the cluster is OpenShift: `true`, `false`, or `auto` to detect it. The chart then sets no user or group, and adds the permission that `gates.endpointSlice` needs there
openshift: auto
## @param podSecurityContext Security context of the Pods that run Quorate, such as `{fsGroup: 2000}`. It is merged into the restricted defaults, and `{enabled: false}` omits the whole context. The injector ignores it
podSecurityContext: {}
## @param securityContext Security context of the containers that run Quorate. It is merged into the restricted defaults, and `{enabled: false}` omits the whole context. `work.securityContext` overrides it, and the injector ignores it
securityContext: {}
## @param containerSecurityContext Alias of `securityContext`
containerSecurityContext: {}
## @param commonLabels Labels of all objects and Pods
commonLabels: {}
## @param deploymentAnnotations Annotations of the Deployment
deploymentAnnotations: {}
## @param podAnnotations Annotations of the candidate Pods
podAnnotations: {}
## @param podLabels Additional labels of the candidate Pods
podLabels: {}
## @param nodeSelector Node selector of the candidate Pods
nodeSelector: {}
## @param tolerations Tolerations of the candidate Pods
tolerations: []
## @param affinity Affinity of the candidate Pods
affinity: {}
## @param priorityClassName Priority class of the candidate Pods
priorityClassName: ""
## @param runtimeClassName Runtime class of all Pods, the bundled voters included
runtimeClassName: ""
## @param schedulerName Scheduler of all Pods, the bundled voters included. Defaults to the cluster's scheduler
schedulerName: ""
## @param dnsPolicy DNS policy of the Pods. Defaults to `ClusterFirst`
dnsPolicy: ""
## @param dnsConfig Name servers and search domains of the Pods
dnsConfig: {}
## @param hostAliases Additional entries for `/etc/hosts` in the Pods
hostAliases: []
## @param extraEnv Additional environment variables of the candidates
extraEnv: []
## @param envFrom ConfigMaps and Secrets with environment variables for the candidates
envFrom: []
## @param extraVolumes Additional volumes of the Pods
extraVolumes: []
## @param extraVolumeMounts Additional volume mounts of the candidates
extraVolumeMounts: []
## @param volumes Alias of `extraVolumes`
volumes: []
## @param volumeMounts Alias of `extraVolumeMounts`
volumeMounts: []
## @param initContainers Additional init containers of the candidate Pods
initContainers: []
## @param extraContainers Additional containers next to the candidates. They run in every Pod, also with `readiness: leader`. To run a worker only in the leader, use `mode: exec`
extraContainers: []
## @param extraObjects Additional objects, rendered as templates
extraObjects: []

## @section Network

service:
  ## @param service.port Port of the HTTP API. For a port below 1024, the Pods get the sysctl that lets any user bind it
  port: 9797
  ## @param service.type Type of the leader's Service: `ClusterIP`, `NodePort` or `LoadBalancer`. The latter two publish `work.ports`. They publish Quorate's own port, which needs no login, only if there are none or `service.nodePort` is set
  type: ClusterIP
  ## @param service.nodePort Publish Quorate's own port at this node port, for the types `NodePort` and `LoadBalancer`
  nodePort: ""
  ## @param service.loadBalancerIP IP address of the load balancer, if your cloud lets you choose it
  loadBalancerIP: ""
  ## @param service.loadBalancerClass Class of the load balancer, if the cluster has several
  loadBalancerClass: ""
  ## @param service.loadBalancerSourceRanges Networks that may reach the load balancer, such as `203.0.113.0/24`. An empty list allows all
  loadBalancerSourceRanges: []
  ## @param service.externalTrafficPolicy With `Local`, the leader sees the addresses of clients. With `Cluster`, the default, it sees the addresses of nodes
  externalTrafficPolicy: ""
  ## @param service.annotations Annotations of the Services
  annotations: {}
  ## @param service.labels Additional labels of the Services
  labels: {}
  ## @param service.ipFamilyPolicy IP family policy: `SingleStack`, `PreferDualStack` or `RequireDualStack`. If empty, the cluster's default applies
  ipFamilyPolicy: ""
  ## @param service.ipFamilies IP families in order of preference: `IPv4`, `IPv6` or both
  ipFamilies: []
networkPolicy:
  ## @param networkPolicy.enabled Create network policies. Candidates may then reach only DNS, Istio's port 15012, the voters' ports and, for `gates`, the API server. In mode `exec`, egress is limited only if you set `networkPolicy.extraEgress`, and ingress only if you set `networkPolicy.extraIngress`
  enabled: true
  ## @param networkPolicy.announcedPorts [array] Ports of the servers that Sentinels or a Redis Cluster announce, which are not in the voter's URL. Defaults to 6379
  announcedPorts: [6379]
  ## @param networkPolicy.apiServerPorts [array] Ports of the API server's Service and of its endpoints. Defaults to 443 and 6443
  apiServerPorts: [443, 6443]
  ## @param networkPolicy.extraEgress Additional egress rules for the candidates and their work
  extraEgress: []
  ## @param networkPolicy.extraIngress Additional ingress rules for the candidates and their work, such as for the proxies of a service mesh. The chart adds a rule for Quorate's own port. In mode `exec`, list the work's ports here
  extraIngress: []
  ## @param networkPolicy.keepOpenPorts In mode `exec`, keep admitting every source to the work's ports if the installed policy does so, or the chart cannot see the cluster. Set `false` once your own rules admit the work's clients and Prometheus
  keepOpenPorts: true

## @section Pods of helm test and of the hooks

check:
  ## @param check.podLabels Labels of the Pods of `helm test` and of the hooks
  podLabels: {}
  ## @param check.podAnnotations Annotations of the Pods of `helm test` and of the hooks
  podAnnotations: {}

## @section Names and parent charts

## @param nameOverride Replaces the chart's name in the names of objects
nameOverride: ""
## @param fullnameOverride Replaces the whole name of objects
fullnameOverride: ""
## @param global Values from a parent chart. This chart reads `imagePullSecrets`, and `imageRegistry` for images that name no registry (`docker.io/…` names one)
global: {}
## @param enabled Lets a parent chart turn this chart off, with `condition: quorate.enabled`
enabled: true
