## @section Election and candidates

## @param global Values that a parent chart hands to all of its charts. Read here: `imageRegistry`, if `image.repository` names no registry
global: {}
## @param enabled Whether a parent chart wants this one (`condition: quorate.enabled`); where it may not, its templates need an `if` around them
enabled: true
## @param fullnameOverride Replaces the name of objects, `<release>-<alias>`; needed if two charts of a release have the sidecar under one alias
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

## @section Voters

## @param voters The independent Redis servers: 3, 5, 7 or 9 of `{name, url, auth, tls}`
## `auth: {existingSecret, username, passwordKey, previousPasswordKey}` and `tls: {existingSecret, serverName}` of a voter
## override the common ones.
voters: []
## @param allowSingleVoter Allow one single voter, whose every restart loses the memory of the election
allowSingleVoter: false
## @param votersChanged Must be `iStoppedEverything` where an upgrade changes the voters, the election or the prefix (docs/voters.md)
votersChanged: ""
## @param renderedOnly Set it if a tool renders the chart without asking the cluster (Argo CD): an immutable ConfigMap then guards the voters (docs/platforms.md)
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

## @section How the candidate behaves

## @param timing.preset A name for a ttl: `fast` (5s), `lan` (10s) or `regions` (30s)
## @param timing.ttl How long a lease lasts, 1s to 10m; empty: the preset's. All below derive from it where they are empty
## @param timing.renewInterval How often the leader renews; a fifth of the ttl
## @param timing.observeInterval How often standbys poll the voters; a twentieth of the ttl
## @param timing.voterTimeout How long to wait for a voter; a twentieth of the ttl
## @param timing.stopGrace How long before the end of a lost leadership the worker is told; three tenths of the ttl
## @param timing.fenceMargin Kept free before the lease ends; a twentieth of the ttl
timing:
  preset: lan
  ttl: ""
  renewInterval: ""
  observeInterval: ""
  voterTimeout: ""
  stopGrace: ""
  fenceMargin: ""
## @param watchdog What happens to the sidecar if it was suspended past the end of its lease: `none`, `exit` or `kill`; empty: `none`. It never ends the worker
watchdog: ""
## @param hardFence The former name of `watchdog`
hardFence: ""
## @param onEpochReset `continue`, or `halt` until a person acts, if a majority of voters lost its data
onEpochReset: continue
## @param statusFile Keep a status file for workers that read files, in a volume of the Pod
statusFile: true
## @param log.format `json` or `plain`
## @param log.level `error`, `warn`, `info`, `debug` or `trace`
log:
  format: json
  level: info

## @section The container

## @param image.repository The image of Quorate
## @param image.tag Its tag; empty: the chart's appVersion
## @param image.digest Its digest, `sha256:…`; stronger than the tag
## @param image.pullPolicy When the image is pulled
image:
  repository: quorate
  tag: ""
  digest: ""
  pullPolicy: IfNotPresent
## @param service.port The port of the HTTP endpoints; another one for each sidecar of a Pod, and best above 1023, because some container runtimes leave the others to root
service:
  port: 9797
## @param resources.requests.cpu What the sidecar asks for. No CPU limit: throttling loses leases
## @param resources.requests.memory What the sidecar asks for
## @param resources.limits.memory What the sidecar may use
resources:
  requests: {cpu: 20m, memory: 24Mi}
  limits: {memory: 64Mi}
## @param openshift `auto`: if the cluster has OpenShift's API; `true` or `false`. Leaves the user and group to the platform
openshift: auto
## @param startupProbe.enabled Start the worker only when the sidecar answers. Switch it off if a service mesh starts its proxy after the init containers (docs/platforms.md)
startupProbe:
  enabled: true
## @param extraEnv More environment of the sidecar
extraEnv: []

## @section Alerts

## @param prometheusRule.labels More labels, by which an operator selects it
## @param prometheusRule.runbookUrl What the runbook links begin with; empty: no links
## @param prometheusRule.alertLabels Labels on every alert, by which Alertmanager routes it: `{team: payments}`
## @param prometheusRule.alertAnnotations More annotations on every alert
## @param prometheusRule.alerts By alert, without the prefix: `LeaseChurn: {threshold: 6, window: 30m}`. Also `enabled`, `for`, `severity`, `labels` and `annotations` (docs/metrics.md)
prometheusRule:
  labels: {}
  runbookUrl: ""
  alertLabels: {}
  alertAnnotations: {}
  alerts: {}
