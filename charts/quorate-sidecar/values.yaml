## @section Election and candidates

## @param global Values that a parent chart hands to all of its charts. Read here: `imageRegistry`, if `image.repository` names no registry
global: {}
## @param enabled Whether a parent chart wants this one (`condition: quorate.enabled`); where it may not, its templates need an `if` around them
enabled: true
## @param fullnameOverride Replaces the name of objects, `<release>-<alias>`; needed if two charts of a release have the sidecar under one alias
fullnameOverride: ""
## @param mode `sidecar`: a candidate of `election`, which the worker asks. `agent`: the worker asks for leases of any name on a socket, and `election` is the name of the metrics
mode: sidecar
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

## @section Health of the worker

health:
  ## @param health.http Lead only while this URL of the worker answers with 200 to 399: `http://127.0.0.1:8080/healthz`
  http: ""
  ## @param health.command Or only while this line for `sh -c` ends with 0. It runs in the container of the sidecar
  command: ""
  ## @param health.image For `health.command`: an image with `sh` and the programs of that line, such as the worker's. The sidecar runs in it
  image: ""
  ## @param health.interval Time between checks; empty: 5s
  interval: ""
  ## @param health.timeout A check that takes longer has failed; empty: 2s
  timeout: ""
  ## @param health.failures Consecutive failed checks before handing over
  failures: 3
  ## @param health.backoff Time without campaigning after such a handover, doubled each time in a row; empty: 30s
  backoff: ""

## @section Voters

## @param voters The independent Redis servers: 3, 5, 7 or 9 of `{name, url, auth, tls, sentinelAuth}`. A `redis+sentinel://` or `redis+cluster://` URL is one voter
## `auth: {existingSecret, username, passwordKey, previousPasswordKey}` and `tls: {existingSecret, serverName}` of a voter
## override the common ones. `sentinelAuth: {existingSecret, username, passwordKey}` is the login at its Sentinels.
voters: []
## @param formerVoters To change the voters while candidates run: the list that they have had, with entries like `voters`
formerVoters: []
voterChange:
  ## @param voterChange.stage What `quorate status` shows, where the chart cannot see it: `finished` lets an upgrade remove the former voters, `prepared` lets it alter or abandon the change
  stage: ""
## @param allowSingleVoter Allow one single voter, whose every restart loses the memory of the election
allowSingleVoter: false
## @param trustServers `none`, or a weaker promise (`docs/safety.md`): `data` for services that hide `INFO` from scripts, `all` for no waits
trustServers: none
## @param votersChanged Must be `iStoppedEverything` where an upgrade changes the voters without former ones, `trustServers`, the election or the prefix
votersChanged: ""
## @param renderedOnly Set it if a tool renders the chart without asking the cluster (Argo CD): an immutable ConfigMap then guards the voters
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

## @section How the candidate behaves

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
  ## @param timing.stopGrace How long before the end of a lost leadership the worker is told; three tenths of the ttl
  stopGrace: ""
  ## @param timing.fenceMargin Kept free before the lease ends; a twentieth of the ttl
  fenceMargin: ""
  ## @param timing.drainTimeout With `mode: agent`: how long a client may keep its lease after it was told to stop; empty: 30s
  drainTimeout: ""
## @param readiness Which Pods are Ready: `candidate`, or `leader` for the leader alone, which needs the template `quorate-sidecar.rollout`. Readiness gates traffic, and stops no work
readiness: candidate
## @param strategy For `quorate-sidecar.rollout`. Over `{type: RollingUpdate, rollingUpdate: {maxSurge: 1, maxUnavailable: 1}}`, or `{type: Recreate}`. With `readiness: leader`, `maxUnavailable` is and must be 100%
strategy: {}
## @param watchdog What happens to the sidecar if it was suspended past the end of its lease: `none`, `exit` or `kill`; empty: `none`. It never ends the worker
watchdog: ""
## @param hardFence The former name of `watchdog`
hardFence: ""
## @param onEpochReset `continue`, or `halt` until a person acts, if a majority of voters lost its data. A Pod that starts when all voters are empty does not halt
onEpochReset: continue
## @param statusFile Keep a status file for workers that read files, in a volume of the Pod
statusFile: true
log:
  ## @param log.format `json` or `plain`
  format: json
  ## @param log.level `error`, `warn`, `info`, `debug` or `trace`
  level: info

## @section The container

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
service:
  ## @param service.port The port of the HTTP endpoints; another one for each sidecar of a Pod, and best above 1023, because some container runtimes leave the others to root
  port: 9797
resources:
  requests:
    ## @param resources.requests.cpu What the sidecar asks for. No CPU limit: throttling loses leases
    cpu: 20m
    ## @param resources.requests.memory What the sidecar asks for
    memory: 24Mi
  limits:
    ## @param resources.limits.memory What the sidecar may use
    memory: 64Mi
## @param openshift `auto`: if the cluster has OpenShift's API; `true` or `false`. Leaves the user and group to the platform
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
## @param livenessProbe Timings of this probe, over `{periodSeconds: 10, timeoutSeconds: 5, failureThreshold: 3}`
livenessProbe: {}
## @param readinessProbe Timings of this probe, over `{periodSeconds: 5, timeoutSeconds: 5, failureThreshold: 1}`; the period is 1 with `readiness: leader`
readinessProbe: {}
## @param securityContext Over the restricted one: `{runAsUser: 1000}`
securityContext: {}
## @param extraEnv More environment of the sidecar
extraEnv: []
## @param extraArgs More options of `quorate run` or `quorate agent`
extraArgs: []
## @param extraVolumeMounts More mounts of the sidecar, of volumes that your Pod has
extraVolumeMounts: []

## @section Alerts

prometheusRule:
  ## @param prometheusRule.labels More labels, by which an operator selects it
  labels: {}
  ## @param prometheusRule.runbookUrl What the runbook links begin with; empty: no links
  runbookUrl: ""
  ## @param prometheusRule.alertLabels Labels on every alert, by which Alertmanager routes it: `{team: payments}`
  alertLabels: {}
  ## @param prometheusRule.alertAnnotations More annotations on every alert
  alertAnnotations: {}
  ## @param prometheusRule.alerts By alert, without the prefix: `LeaseChurn: {threshold: 6, window: 30m}`. Also `enabled`, `for`, `severity`, `labels` and `annotations`
  alerts: {}
