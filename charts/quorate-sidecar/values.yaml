# Most charts need only the first four sections: the worker, readiness, the voters and the alerts.

## @section Worker

## @param mode `sidecar` runs a candidate, and the worker asks it whether it leads. `agent` lets the worker take leases of any name through a socket, and `election` then only names the metrics
mode: sidecar
health:
  ## @param health.http Lead only while this URL of the worker answers with 200 to 399: `http://127.0.0.1:8080/healthz`
  http: ""
  ## @param health.command Lead only while this command for `sh -c` exits with 0. It runs in the sidecar's container, and is an alternative to `health.http`
  command: ""
  ## @param health.image Image in which the sidecar runs if you set `health.command`, such as the worker's. It needs `sh` and the programs that the command calls
  image: ""
  ## @param health.interval Time between checks. Defaults to 5s
  interval: ""
  ## @param health.timeout Timeout of a check. Defaults to 2s
  timeout: ""
  ## @param health.failures Consecutive failed checks before handing over
  failures: 3
  ## @param health.backoff How long the candidate waits after such a handover before it campaigns again. The wait doubles with each consecutive handover. Defaults to 30s
  backoff: ""
## @param statusFile Keep a status file for workers that read files, in a volume of the Pod
statusFile: true

## @section Readiness and rollouts

## @param readiness With `candidate`, every Pod that can lead is Ready. With `leader`, only the leader is, and you need the template `quorate-sidecar.rollout`. Readiness only directs traffic, and stops no work
readiness: candidate
## @param strategy Strategy for the template `quorate-sidecar.rollout`: `{type: Recreate}`, or fields to merge into `{type: RollingUpdate, rollingUpdate: {maxSurge: 1, maxUnavailable: 1}}`. With `readiness: leader`, `maxUnavailable` is fixed at 100%
strategy: {}

## @section Voters

## @param voters List of 3, 5, 7 or 9 independent Redis servers, each as `{name, url, auth, tls, sentinelAuth}`. A `redis+sentinel://` or `redis+cluster://` URL is one voter
## `auth: {existingSecret, username, passwordKey, previousPasswordKey}` and `tls: {existingSecret, serverName}` of a voter
## override the common ones. `sentinelAuth: {existingSecret, username, passwordKey}` is the login at its Sentinels.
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
## @param renderedOnly Set this if the chart is rendered without access to the cluster, as by Argo CD. An immutable ConfigMap then blocks unsafe changes
renderedOnly: false

## @section Alerts

prometheusRule:
  ## @param prometheusRule.labels Additional labels, such as those that your Prometheus selects by
  labels: {}
  ## @param prometheusRule.runbookUrl URL of the runbooks, `docs/reference/alerts.md`. Each alert links to its own heading there. If empty, alerts only name the page of their runbook
  runbookUrl: ""
  ## @param prometheusRule.alertLabels Labels on every alert, by which Alertmanager routes it: `{team: payments}`
  alertLabels: {}
  ## @param prometheusRule.alertAnnotations Additional annotations on every alert
  alertAnnotations: {}
  ## @param prometheusRule.alerts Settings per alert, by its name without `Quorate`, such as `LeaseChurn: {threshold: 6, window: 30m}`. You can also set `enabled`, `for`, `severity`, `labels` and `annotations`
  alerts: {}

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

## @section How the candidate behaves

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
  ## @param timing.stopGrace Time that the worker gets to stop if renewals fail. Defaults to 30% of the TTL
  stopGrace: ""
  ## @param timing.fenceMargin How long before the end of the lease all work must have stopped. Defaults to 5% of the TTL
  fenceMargin: ""
  ## @param timing.drainTimeout With `mode: agent`: how long a client may keep its lease after it was told to stop. Defaults to 30s
  drainTimeout: ""
## @param watchdog What happens to the sidecar if it was suspended past the end of its lease: `none`, `exit` or `kill`. Defaults to `none`. It never ends the worker
watchdog: ""
## @param onEpochReset What to do if a majority of the voters has lost its data: `continue`, or `halt` until an operator resets them. A Pod that starts when all voters are empty does not halt
onEpochReset: continue
log:
  ## @param log.format Log format: `json` or `plain`
  format: json
  ## @param log.level Log level: `error`, `warn`, `info`, `debug` or `trace`
  level: info

## @section Change of voters

## @param formerVoters Previous list of voters during a change of voters, in the format of `voters`
formerVoters: []
voterChange:
  ## @param voterChange.stage Stage of the change as `quorate status` shows it, if the chart cannot find it out. `finished` lets an upgrade remove the former voters. `prepared` lets it alter or abandon the change
  stage: ""
## @param votersChanged Set `iStoppedEverything` to confirm an upgrade that changes `trustServers`, `election` or `keyPrefix`, or that changes the voters without listing the former ones. Clear it afterwards
votersChanged: ""

## @section The container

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
service:
  ## @param service.port Port of the HTTP API. Each sidecar in a Pod needs its own. Use one above 1023, because some container runtimes reserve lower ports for root
  port: 9797
resources:
  requests:
    ## @param resources.requests.cpu CPU request of the sidecar. Set no CPU limit, because a throttled leader can lose its lease
    cpu: 20m
    ## @param resources.requests.memory Memory request of the sidecar
    memory: 24Mi
  limits:
    ## @param resources.limits.memory Memory limit of the sidecar
    memory: 64Mi
## @param openshift Whether the cluster is OpenShift: `true`, `false`, or `auto` to detect it. The chart then sets no user or group
openshift: auto
startupProbe:
  ## @param startupProbe.enabled Start the worker only when the sidecar answers. Switch it off if a service mesh starts its proxy after the init containers
  enabled: true
  ## @param startupProbe.initialDelaySeconds Seconds before the first probe
  initialDelaySeconds: 0
  ## @param startupProbe.periodSeconds Seconds between probes
  periodSeconds: 1
  ## @param startupProbe.timeoutSeconds Seconds that a probe may take
  timeoutSeconds: 5
  ## @param startupProbe.failureThreshold Failed probes before a restart
  failureThreshold: 60
## @param livenessProbe Timings of the liveness probe, merged into `{periodSeconds: 10, timeoutSeconds: 5, failureThreshold: 3}`
livenessProbe: {}
## @param readinessProbe Timings of the readiness probe, merged into `{periodSeconds: 5, timeoutSeconds: 5, failureThreshold: 1}`. The period is 1 second with `readiness: leader`
readinessProbe: {}
## @param securityContext Security context of the sidecar, such as `{runAsUser: 1000}`. It is merged into the restricted defaults
securityContext: {}
## @param extraEnv Additional environment variables of the sidecar
extraEnv: []
## @param extraArgs Additional flags for `quorate run` or `quorate agent`
extraArgs: []
## @param extraVolumeMounts Additional volume mounts of the sidecar. Your Pod must define the volumes
extraVolumeMounts: []

## @section Names and parent charts

## @param fullnameOverride Replaces the name of objects, `<release>-<alias>`. Set it if two charts of a release have the sidecar under one alias
fullnameOverride: ""
## @param global Values from a parent chart. This chart reads `imageRegistry`, if `image.repository` names no registry
global: {}
## @param enabled Lets a parent chart turn this chart off, with `condition: quorate.enabled`. The parent must then put an `if` around each use of its templates
enabled: true
