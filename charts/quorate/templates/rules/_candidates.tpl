{{/* Alerts about candidates that are missing or impaired. _alert.tpl describes the context of these templates. */}}

{{- define "quorate.rules.NoStandby" }}
{{- if not .replicas }}
# This series exists while there has been a standby for 5m.
- record: quorate:established_standby
  expr: |-
    count_over_time((count by ({{ .by }}) (group {{ .perCandidate }} (
      quorate_set_size{{ .pods }} > 0 or quorate_is_leader{{ .named }}
    )) > 1)[5m:1m]) >= 5
{{- end }}
# The first part counts the candidates that could lead, or gives 0 if only a leader elsewhere is seen. A standby has to
# stay for 2m. quorate_set_able is for a whole set, in which a candidate may be inert for only some elections. The
# second part accepts a standby in another cluster. One replica may be intended, so the last part demands that there was
# a standby for 5m.
- alert: QuorateNoStandby
  expr: |-
    min_over_time((
      count by ({{ .by }}) (group {{ .perCandidate }} (
        (quorate_set_size{{ .pods }}
          or quorate_is_leader{{ .named }} unless ignoring (election) quorate_set_able{{ .namedJoined }} == 0)
          unless quorate_set_able{{ .joined }} == 0
          unless ignoring (reason) quorate_inert{{ .joined }} == 1
      ))
      or max by ({{ .by }}) (
        quorate_set_leaderless{{ .pods }} == 0
          and quorate_set_size{{ .joined }} > 0 and quorate_paused{{ .joined }} == 0
      )
    )[2m:15s]) < 2
    unless on ({{ .by }}) (
      min_over_time(quorate_other_cluster_candidates{{ .joinedWith }}state="able"}[2m]) > 0
        and ignoring (state) min_over_time(quorate_set_able{{ .joined }}[2m]) > 0
    )
    {{- if not .replicas }}
    and on ({{ .by }}) last_over_time(quorate:established_standby{{ .joined }}[6h])
    {{- end }}
  for: 10m
  labels: {severity: warning}
  annotations:
    summary: There is no standby.
    description: >-
      At most one candidate of {{ .election }} is running and able to lead. If the leader
      ends, nobody may take over.
    runbook: docs/reference/alerts.md#quoratenostandby
{{- end }}

{{- define "quorate.rules.NoStandbyCluster" }}
# Another cluster is expected once it was seen for 5m, because a rollout that renames a cluster looks like two clusters.
# From then on, ALERTS remembers the cluster. Candidates without a quorum know nothing of other clusters. Neither a
# restart here, nor a candidate there that stays for less than 2m, resets the alert.
- alert: QuorateNoStandbyCluster
  expr: |-
    (
        min_over_time(max by ({{ .by }}) (quorate_other_cluster_candidates{{ .joinedWith }}state="able"})[2m:15s])
      or
        max by ({{ .by }}) (last_over_time(quorate_other_cluster_candidates{{ .joinedWith }}state="able"}[6m]))
    ) == 0
    and on ({{ .by }})
    max_over_time(quorate_set_able{{ .pods }}[6m]) > 0
    and on ({{ .alertScope }}, election)
    (
        max_over_time(count_over_time((max by ({{ .by }}) (quorate_other_cluster_candidates{{ .joined }}) > 0)[5m:1m])[1h:1m]) >= 5
      or
        last_over_time(ALERTS{alertname="QuorateNoStandbyCluster"}[1h])
    )
  for: 10m
  labels: {severity: warning}
  annotations:
    summary: No other cluster can take over.
    description: >-
      No candidate of {{ .election }} in another cluster is able to lead. If this cluster
      fails, the work stops.
    runbook: docs/reference/alerts.md#quoratenostandbycluster
{{- end }}

{{- define "quorate.rules.CandidateInert" }}
- alert: QuorateCandidateInert
  expr: |-
    max by ({{ .scope }}, {{ .podLabels }}, election, reason) (quorate_inert{{ .pods }}) == 1
  for: 5m
  labels: {severity: warning}
  annotations:
    summary: A candidate cannot be elected.
    description: >-
      {{ .podName }} of {{ .election }} stays inert ({{`{{ $labels.reason }}`}}). If the
      others end, nobody takes over.
    runbook: docs/reference/alerts.md#quoratecandidateinert
{{- end }}

{{- define "quorate.rules.NameReserved" }}
- alert: QuorateNameReserved
  expr: |-
    max by ({{ .by }}) (quorate_set_reserved{{ .pods }}) > 0
  for: 5m
  labels: {severity: warning}
  annotations:
    summary: A leader still uses the former server of a voter's address.
    description: >-
      {{ .election }} is held on the former server of a voter's address. If the move is intended,
      stop that server.
    runbook: docs/reference/alerts.md#quoratenamereserved
{{- end }}

{{- define "quorate.rules.GateFailing" }}
- alert: QuorateGateFailing
  expr: |-
    max by ({{ .scope }}, {{ .podLabels }}, election, gate) (quorate_gate_failing{{ .pods }}) == 1
  for: 5m
  labels: {severity: warning}
  annotations:
    summary: The cluster does not show who leads.
    description: >-
      {{ .podName }} of {{ .election }} cannot write the Kubernetes object of its publisher
      {{`{{ $labels.gate }}`}}. Leadership does not depend on it, but routing by that object does.
    runbook: docs/reference/alerts.md#quorategatefailing
{{- end }}
