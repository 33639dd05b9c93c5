{{/* Alerts about work that is not done, or is done twice. _alert.tpl describes the context of these templates. */}}

{{- define "quorate.rules.NoLeader" }}
{{- $wait := .failoverSeconds }}
{{- $backoff := add $wait 300 }}
{{- if .hasNamed }}
# An election of a set gets the label `election_set`, by which QuorateQuorumLost inhibits the alert. Paused elections and
# spare slots are not leaderless. The last scrape stays valid for 6m, because Kubernetes waits up to 5m before it restarts
# a crashing container.
- alert: QuorateNoLeader
  expr: |-
    last_over_time(max by ({{ .by }}, election_set) (
        (quorate_observed_leader{{ .named }} unless quorate_set_leaderless{{ .namedJoined }})
          + ignoring (election, election_set) group_left (election_set) label_replace(
            topk without (election) (1, quorate_set_leaderless{{ .namedJoined }}) == bool 0, "election_set", "$1", "election", "(.*)")
      or ignoring (election_set) (
        quorate_observed_leader{{ .named }} + (quorate_set_leaderless{{ .namedJoined }} == bool 0)
          or quorate_paused{{ .namedJoined }} == 1 or quorate_observed_leader{{ .named }}
      )
    )[6m:5s]) == 0
    unless on ({{ .by }}) quorate_observed_leader{{ .namedJoined }} == 1
  for: {{ .failover }}
  labels:
    severity: critical
    {{- if and .hasNamed .hasSets }}
    election_set: "{{`{{ $labels.election_set }}`}}"
    {{- end }}
  annotations:
    summary: Nobody leads.
    description: No candidate of {{ .election }} has seen a leader for a minute or longer.
    runbook: docs/reference/alerts.md#quoratenoleader
{{- end }}
{{- if .hasSets }}

# Candidates measure the time for a set, because `for` would add up the gaps of different elections. The next two parts
# are for crash loops, with some or all elections leaderless. The last part leaves out what the rule above reports.
- alert: QuorateNoLeader
  expr: |-
    (
      min by ({{ .by }}) (
        quorate_set_leaderless_seconds{{ .pods }} unless quorate_set_size{{ .joined }} == 0
      ) > {{ $wait }}
      or
      {{ $backoff }} * sgn(min by ({{ .by }}) (min_over_time(quorate_set_leaderless{{ .pods }}[{{ $backoff }}s]))) > 0
        and on ({{ .by }}) last_over_time(quorate_set_leaderless{{ .joined }}[{{ $backoff }}s] offset {{ $backoff }}s)
      or
      {{ $wait }} * last_over_time(min by ({{ .by }}) (
        quorate_set_leaderless{{ .pods }} >= bool clamp_min(quorate_set_size{{ .joined }}, 1)
      )[6m:5s] offset {{ $wait }}s) > 0 unless min_over_time(min by ({{ .by }}) (
        quorate_set_leaderless{{ .joined }} >= bool clamp_min(quorate_set_size{{ .joined }}, 1)
      )[{{ $wait }}s:5s]) == 0
    )
    {{- if .hasNamed }}
    unless on ({{ .by }}) (
      max_over_time(quorate_set_leaderless{{ .namedJoined }}[{{ add $backoff 120 }}s]) > 0
        and ignoring (election) last_over_time(quorate_observed_leader{{ .namedJoined }}[{{ add $backoff 120 }}s])
    )
    {{- end }}
  labels: {severity: critical}
  annotations:
    summary: An election has no leader.
    description: >-
      No candidate of {{ .election }} sees a leader for each election. One has had none for
      {{`{{ $value | humanizeDuration }}`}}.
    runbook: docs/reference/alerts.md#quoratenoleader
{{- end }}
{{- end }}

{{- define "quorate.rules.ProgramAbsent" }}
{{- $service := ternary "service" "election" .isPlain }}
# Only agents export quorate_leases_held.
- record: quorate:agent_campaigns
  expr: |-
    sum by ({{ .scope }}, {{ $service }}) (quorate_set_size{{ .pods }} and ignoring (election, kind) quorate_leases_held)
# An agent knows an election only while a program campaigns, so QuorateNoLeader cannot fire. A program is expected after
# five minutes of campaigning, as remembered by the agent or by Prometheus.
- alert: QuorateProgramAbsent
  expr: |-
    quorate:agent_campaigns{{ .pods }} == 0
    and on ({{ .scope }}, {{ $service }}) (
        quorate_set_size{{ .joined }} and ignoring (election, kind) quorate_lease_hold_seconds_sum{kind="campaign"} >= 300
      or
        count_over_time((quorate:agent_campaigns{{ .joined }} > 0)[6h:1m]) >= 5
    )
  for: {{ .failover }}
  labels: {severity: critical}
  annotations:
    summary: The programs behind the agents have stopped campaigning.
    description: >-
      The agents of {{ .namespaceName }}/{{ printf "{{ $labels.%s }}" $service }} are running, but no program has campaigned through them
      for a minute or longer.
    runbook: docs/reference/alerts.md#quorateprogramabsent
{{- end }}

{{- define "quorate.rules.WorkNotReady" }}
# The leader measures the time, because `for` would add up the short starts of different elections of a set.
- alert: QuorateWorkNotReady
  expr: |-
    max by ({{ .by }}, {{ .podLabels }}, state) (
        sgn(quorate_work_state{{ .podsWith }}state=~"starting|unready"} > 0)
      * ignoring (state) group_left ()
        quorate_work_not_ready_seconds{{ .joined }}
    ) > {{ .threshold }}
  labels: {severity: critical}
  annotations:
    summary: A candidate leads, but its work is not ready.
    description: >-
      {{ .podName }} leads {{ .election }}, but its work has been {{`{{ $labels.state }}`}}
      for {{`{{ $value | humanizeDuration }}`}}.
    runbook: docs/reference/alerts.md#quorateworknotready
{{- end }}

{{- define "quorate.rules.WorkNotStopping" }}
# The leader measures the time. Under `exec` and behind an agent, work may take its whole drain timeout, which is at most an hour, and
# is then cut off. So the second part leaves out their stops until that hour is over. A library has no state of its work.
- alert: QuorateWorkNotStopping
  expr: |-
    max by ({{ .by }}, {{ .podLabels }}) (
      quorate_stopping_seconds{{ .pods }} unless (
        quorate_stopping_seconds{{ .joined }} < 3660
          and ignoring (election, kind, state) (quorate_work_state{{ .joined }} > 0 or quorate_leases_held)
      )
    ) > {{ .threshold }}
  labels: {severity: warning}
  annotations:
    summary: A leader's work does not stop.
    description: >-
      {{ .podName }} leads {{ .election }}, and its work was asked to stop
      {{`{{ $value | humanizeDuration }}`}} ago. No other candidate can take over until the work has stopped.
    runbook: docs/reference/alerts.md#quorateworknotstopping
{{- end }}

{{- define "quorate.rules.RevisionFailed" }}
# Kubernetes reports a stalled rollout later, and never with `readiness: leader`. Each further trial restarts the wait.
- alert: QuorateRevisionFailed
  expr: |-
    max by ({{ .by }}) (quorate_revision_failed{{ .pods }}) == 1
  for: 5m
  labels: {severity: warning}
  annotations:
    summary: A new revision does not work, and its rollout has stalled.
    description: >-
      A revision of {{ .election }} has failed its trial. `quorate status` names it, the
      cause, and the command that tries it again.
    runbook: docs/reference/alerts.md#quoraterevisionfailed
{{- end }}

{{/* The number of leaders for each value of the labels `by`, if there are too many. The optional `filter` narrows the candidates. */}}
{{- define "quorate.excessLeaders" -}}
{{- $filter := default "" .filter -}}
{{- /* A job that repeats `pod` under another label would count a leader twice. Removing that label could make two series equal,
which fails the rule. */ -}}
{{- $open := print .perCandidate " (" }}{{ $close := ")" -}}
{{- if not (or .isPlain .isInjected) -}}
  {{- $open = print ($open | replace "pod_name, kubernetes_pod_name" "alias") "label_replace(label_join(" -}}
  {{- $close = `, "alias", "", "pod_name", "kubernetes_pod_name"), "alias", "", "pod", ".+"))` -}}
{{- end -}}
count by ({{ .by }}) (
    max {{ $open }}
      timestamp(quorate_is_leader{{ .named }}) and quorate_is_leader{{ .namedJoined }} == 1{{ $filter }}
    {{ $close }}
  > on ({{ .by }}) group_left ()
    1 + max by ({{ .by }}) (
      timestamp(quorate_leader_tenure_seconds{{ .namedJoined }}) - quorate_leader_tenure_seconds{{ .namedJoined }}
        and quorate_is_leader{{ .namedJoined }} == 1
    )
) > 1
or
sum by ({{ .by }}) (max {{ $open }}
  min_over_time(quorate_set_led{{ .pods }}[3m])
    and quorate_set_led{{ .joined }} and quorate_set_led{{ .joined }} offset 3m{{ $filter }}
{{ $close }}) > max by ({{ .by }}) (
  quorate_set_size{{ .joined }} unless ignoring (election, kind) quorate_leases_held{{ $filter }}
)
{{- end }}

{{- define "quorate.rules.SplitBrain" }}
{{- if .cluster }}
# Namesakes in two clusters are one election only if their candidates have seen another cluster. A split may hide that cluster,
# so this series counts for six hours, and goes on while the alert fires. Each election of a set gets a series, too.
- record: quorate:spans_clusters
  expr: |-
    group by ({{ .by }}) (
      {{- if and .hasNamed .hasSets }}
      quorate_is_leader{{ .named }} and ignoring (election, state) quorate_other_cluster_candidates{{ .joined }} > 0 or
      {{- end }}
      quorate_other_cluster_candidates{{ .pods }} > 0
      or last_over_time(quorate:spans_clusters{{ .joined }}[6h]) and on ({{ .namespaceLabels }}, election) ALERTS{alertname="QuorateSplitBrain"}
    )
{{- end }}
# A handover between two scrapes shows two leaders. So the first part counts a leader only if it was scraped more than a
# second after the newest leader took over, and trusts no candidate's clock. The second part finds a set that has had
# more leaders than elections for 3m. Agents are left out there, because each agent may have different elections.
- alert: QuorateSplitBrain
  expr: |-
    {{- if .cluster }}
    {{- $spanning := printf "on (%s) last_over_time(quorate:spans_clusters%s[6h])" .by .joined }}
    (
      {{- include "quorate.excessLeaders" . | nindent 6 }}
    ) unless {{ $spanning }}
    or
    {{- include "quorate.excessLeaders" (merge (dict "by" (print .namespaceLabels ", election") "filter" (print " and " $spanning)) .) | nindent 4 }}
    {{- else }}
    {{- include "quorate.excessLeaders" . | nindent 4 }}
    {{- end }}
  labels: {severity: critical}
  annotations:
    summary: More than one candidate leads.
    description: >-
      {{`{{ $value }}`}} leaders of {{ .election }} were seen at the same time, more than one per
      election.
    runbook: docs/reference/alerts.md#quoratesplitbrain
{{- end }}
