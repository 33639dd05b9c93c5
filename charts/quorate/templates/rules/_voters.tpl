{{/* Alerts about the voters, and about renewals. _alert.tpl describes the context of these templates. */}}

{{- define "quorate.rules.QuorumLost" }}
# The second part keeps the alert firing for another minute, so that it inhibits QuorateNoLeader until a leader is
# elected.
- alert: QuorateQuorumLost
  expr: |-
    max by ({{ .by }}) (
      sum without (voter) (quorate_voter_up{{ .pods }}) - quorate_quorum{{ .joined }}
    ) < 0
    or
    max by ({{ .by }}) (
      sum without (voter) (quorate_voter_up{{ .pods }} offset 1m) - quorate_quorum{{ .joined }} offset 1m
    ) < 0 and on ({{ .alertScope }}, election) ALERTS{alertname="QuorateQuorumLost",alertstate="firing"}
  for: 30s
  labels:
    severity: critical
    {{- if and .hasNamed .hasSets }}
    election_set: "{{`{{ $labels.election }}`}}"
    {{- end }}
  annotations:
    summary: No candidate reaches a quorum of voters.
    description: >-
      Every candidate of {{ .election }} reaches fewer voters than a leader needs. `quorate
      status` names the missing voters. If one is a pod on a dead node, do not delete it with --force
      (docs/operate/troubleshooting.md#a-voter-is-stuck-on-a-dead-node).
    runbook: docs/reference/alerts.md#quoratequorumlost
{{- end }}

{{- define "quorate.rules.QuorumMarginLow" }}
# Alerts about voters fire once for all jobs and elections, so they set the label `job`. A single voter never has a
# margin.
- alert: QuorateQuorumMarginLow
  expr: |-
    {{- range $index, $_ := .voters.selectors }}
    {{- if $index }}
    or
    {{- end }}
    max by ({{ join ", " $.voters.by }}) (
      sum without (voter) (quorate_voter_up{{ .pods }}) - quorate_quorum{{ .joined }} == 0
        and quorate_voters{{ .joined }} > 1
    )
    {{- end }}
  for: 5m
  labels: {severity: warning{{ if .isPlain }}, job: quorate{{ end }}}
  annotations:
    summary: If one more voter fails, nobody can lead.
    description: >-
      A candidate{{ .ofElection }} reaches
      exactly a quorum of voters. `quorate status` names the missing voters. If one is a pod on a dead node, do not delete
      it with --force (docs/operate/troubleshooting.md#a-voter-is-stuck-on-a-dead-node).
    runbook: docs/reference/alerts.md#quoratequorummarginlow
{{- end }}

{{- define "quorate.rules.VotersShareNode" }}
# A drain puts voters on one node for a while.
- alert: QuorateVotersShareNode
  expr: |-
    {{- range $index, $_ := .voters.selectors }}
    {{- if $index }}
    or
    {{- end }}
    max by ({{ join ", " $.voters.by }}) (quorate_voters_share_node{{ .pods }}) == 1
    {{- end }}
  for: 15m
  labels: {severity: warning{{ if .isPlain }}, job: quorate{{ end }}}
  annotations:
    summary: If one node fails, nobody can lead.
    description: >-
      So many voters{{ .ofElection }} run on
      one node that its loss would end the quorum.
    runbook: docs/reference/alerts.md#quoratevoterssharenode
{{- end }}

{{- define "quorate.rules.VoterClockStep" }}
# The offset is 0 until a new process has reached the voter. delta() would extrapolate the samples of a young series.
- alert: QuorateVoterClockStep
  expr: |-
    {{- range $index, $_ := .voters.selectors }}
    {{- if $index }}
    or
    {{- end }}
    max by ({{ append $.voters.by "voter" | join ", " }}) (
        max_over_time((quorate_voter_clock_offset_seconds{{ .pods }} unless quorate_voter_up{{ .joined }} == 0)[{{ $.window }}:15s])
      -
        min_over_time((quorate_voter_clock_offset_seconds{{ .joined }} unless quorate_voter_up{{ .joined }} == 0)[{{ $.window }}:15s])
    ) > {{ $.threshold }}
    {{- end }}
  labels: {severity: warning{{ if .isPlain }}, job: quorate{{ end }}}
  annotations:
    summary: A voter's clock was stepped.
    description: >-
      The clock of voter {{`{{ $labels.voter }}`}}{{ .ofElection }} moved by {{`{{ $value | humanizeDuration }}`}} in {{ .windowInWords }},
      or that of the candidate did.
    runbook: docs/reference/alerts.md#quoratevoterclockstep
{{- end }}

{{- define "quorate.rules.VoterChangeUnfinished" }}
# The labels `stage` and `pod` are dropped, so that neither the next stage nor a rollout restarts the wait.
- alert: QuorateVoterChangeUnfinished
  expr: |-
    max by ({{ .by }}) (quorate_voter_change{{ .pods }}) == 1
  for: 1h
  labels: {severity: warning}
  annotations:
    summary: A change of voters has not been completed.
    description: >-
      Candidates of {{ .election }} still have former voters. `quorate status` shows the
      stage of the change, and what is left to do.
    runbook: docs/reference/alerts.md#quoratevoterchangeunfinished
{{- end }}

{{- define "quorate.rules.RenewHeadroomLow" }}
- alert: QuorateRenewHeadroomLow
  expr: |-
    sum by ({{ .by }}) (rate(quorate_renew_headroom_ratio_bucket{{ .podsWith }}le="0.3"}[{{ .window }}]))
      /
    sum by ({{ .by }}) (rate(quorate_renew_headroom_ratio_count{{ .joined }}[{{ .window }}]))
      > {{ .threshold }}
  for: 5m
  labels: {severity: warning}
  annotations:
    summary: Renewals succeed only shortly before the end of the lease.
    description: >-
      {{`{{ $value | humanizePercentage }}`}} of the renewals of {{ .election }} succeeded with
      less than 30 % of the TTL left.
    runbook: docs/reference/alerts.md#quoraterenewheadroomlow
{{- end }}

{{- define "quorate.rules.RenewSlow" }}
# The threshold is half of a voter's timeout, which is a twentieth of the TTL.
- alert: QuorateRenewSlow
  expr: |-
    histogram_quantile(0.99, sum by ({{ .by }}, le) (rate(quorate_renew_duration_seconds_bucket{{ .pods }}[{{ .window }}])))
      > min by ({{ .by }}) (quorate_ttl_seconds{{ .joined }}) * {{ .threshold }}
  for: 5m
  labels: {severity: warning}
  annotations:
    summary: Renewals take long.
    description: >-
      The p99 of renewals of {{ .election }} is {{`{{ $value | humanizeDuration }}`}}, more than
      {{ .threshold }} of the TTL.
    runbook: docs/reference/alerts.md#quoraterenewslow
{{- end }}
