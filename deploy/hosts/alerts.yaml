# Quorate's alerts, for single elections, sets and agents. Prometheus loads this file as it stands (docs/operate/monitoring.md).
# scripts/render-alerts.sh renders it from charts/quorate/templates/rules, also for another threshold, window or TTL.
#
# Recording rules stand next to their alert. The group `quorate-kubernetes` selects nothing on hosts.
# In the job `quorate`, an alert about one election of a set has the election's name in the label `election`. In the optional
# job `quorate-sets`, that label always has the name of the set.
groups:
  - name: "quorate"
    rules:
      # An election of a set gets the label `election_set`, by which QuorateQuorumLost inhibits the alert. Paused elections and
      # spare slots are not leaderless. The last scrape stays valid for 6m, because Kubernetes waits up to 5m before it restarts
      # a crashing container.
      - alert: QuorateNoLeader
        expr: |-
          last_over_time(max by (job, namespace, kubernetes_namespace, k8s_namespace_name, election, election_set) (
              (quorate_observed_leader{job="quorate"} unless quorate_set_leaderless{job="quorate"})
                + ignoring (election, election_set) group_left (election_set) label_replace(
                  topk without (election) (1, quorate_set_leaderless{job="quorate"}) == bool 0, "election_set", "$1", "election", "(.*)")
            or ignoring (election_set) (
              quorate_observed_leader{job="quorate"} + (quorate_set_leaderless{job="quorate"} == bool 0)
                or quorate_paused{job="quorate"} == 1 or quorate_observed_leader{job="quorate"}
            )
          )[6m:5s]) == 0
          unless on (job, namespace, kubernetes_namespace, k8s_namespace_name, election) quorate_observed_leader{job="quorate"} == 1
        for: 1m
        labels:
          severity: critical
          election_set: "{{ $labels.election_set }}"
        annotations:
          summary: Nobody leads.
          description: No candidate of {{ or $labels.namespace $labels.kubernetes_namespace $labels.k8s_namespace_name }}/{{ $labels.election }} has seen a leader for a minute or longer.
          runbook: docs/reference/alerts.md#quoratenoleader

      # Candidates measure the time for a set, because `for` would add up the gaps of different elections. The next two parts
      # are for crash loops, with some or all elections leaderless. The last part leaves out what the rule above reports.
      - alert: QuorateNoLeader
        expr: |-
          (
            min by (job, namespace, kubernetes_namespace, k8s_namespace_name, election) (
              quorate_set_leaderless_seconds{job=~"quorate(-sets)?"} unless quorate_set_size{job=~"quorate(-sets)?"} == 0
            ) > 60
            or
            360 * sgn(min by (job, namespace, kubernetes_namespace, k8s_namespace_name, election) (min_over_time(quorate_set_leaderless{job=~"quorate(-sets)?"}[360s]))) > 0
              and on (job, namespace, kubernetes_namespace, k8s_namespace_name, election) last_over_time(quorate_set_leaderless{job=~"quorate(-sets)?"}[360s] offset 360s)
            or
            60 * last_over_time(min by (job, namespace, kubernetes_namespace, k8s_namespace_name, election) (
              quorate_set_leaderless{job=~"quorate(-sets)?"} >= bool clamp_min(quorate_set_size{job=~"quorate(-sets)?"}, 1)
            )[6m:5s] offset 60s) > 0 unless min_over_time(min by (job, namespace, kubernetes_namespace, k8s_namespace_name, election) (
              quorate_set_leaderless{job=~"quorate(-sets)?"} >= bool clamp_min(quorate_set_size{job=~"quorate(-sets)?"}, 1)
            )[60s:5s]) == 0
          )
          unless on (job, namespace, kubernetes_namespace, k8s_namespace_name, election) (
            max_over_time(quorate_set_leaderless{job="quorate"}[480s]) > 0
              and ignoring (election) last_over_time(quorate_observed_leader{job="quorate"}[480s])
          )
        labels: {severity: critical}
        annotations:
          summary: An election has no leader.
          description: >-
            No candidate of {{ or $labels.namespace $labels.kubernetes_namespace $labels.k8s_namespace_name }}/{{ $labels.election }} sees a leader for each election. One has had none for
            {{ $value | humanizeDuration }}.
          runbook: docs/reference/alerts.md#quoratenoleader

      # Only agents export quorate_leases_held.
      - record: quorate:agent_campaigns
        expr: |-
          sum by (job, namespace, kubernetes_namespace, k8s_namespace_name, service) (quorate_set_size{job=~"quorate(-sets)?"} and ignoring (election, kind) quorate_leases_held)
      # An agent knows an election only while a program campaigns, so QuorateNoLeader cannot fire. A program is expected after
      # five minutes of campaigning, as remembered by the agent or by Prometheus.
      - alert: QuorateProgramAbsent
        expr: |-
          quorate:agent_campaigns{job=~"quorate(-sets)?"} == 0
          and on (job, namespace, kubernetes_namespace, k8s_namespace_name, service) (
              quorate_set_size{job=~"quorate(-sets)?"} and ignoring (election, kind) quorate_lease_hold_seconds_sum{kind="campaign"} >= 300
            or
              count_over_time((quorate:agent_campaigns{job=~"quorate(-sets)?"} > 0)[6h:1m]) >= 5
          )
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The programs behind the agents have stopped campaigning.
          description: >-
            The agents of {{ or $labels.namespace $labels.kubernetes_namespace $labels.k8s_namespace_name }}/{{ $labels.service }} are running, but no program has campaigned through them
            for a minute or longer.
          runbook: docs/reference/alerts.md#quorateprogramabsent

      # The leader measures the time, because `for` would add up the short starts of different elections of a set.
      - alert: QuorateWorkNotReady
        expr: |-
          max by (job, namespace, kubernetes_namespace, k8s_namespace_name, election, pod, k8s_pod_name, pod_name, kubernetes_pod_name, state) (
              sgn(quorate_work_state{job=~"quorate(-sets)?",state=~"starting|unready"} > 0)
            * ignoring (state) group_left ()
              quorate_work_not_ready_seconds{job=~"quorate(-sets)?"}
          ) > 120
        labels: {severity: critical}
        annotations:
          summary: A candidate leads, but its work is not ready.
          description: >-
            {{ or $labels.pod $labels.k8s_pod_name $labels.pod_name $labels.kubernetes_pod_name }} leads {{ or $labels.namespace $labels.kubernetes_namespace $labels.k8s_namespace_name }}/{{ $labels.election }}, but its work has been {{ $labels.state }}
            for {{ $value | humanizeDuration }}.
          runbook: docs/reference/alerts.md#quorateworknotready

      # The leader measures the time. Under `exec` and behind an agent, work may take its whole drain timeout, which is at most an hour, and
      # is then cut off. So the second part leaves out their stops until that hour is over. A library has no state of its work.
      - alert: QuorateWorkNotStopping
        expr: |-
          max by (job, namespace, kubernetes_namespace, k8s_namespace_name, election, pod, k8s_pod_name, pod_name, kubernetes_pod_name) (
            quorate_stopping_seconds{job=~"quorate(-sets)?"} unless (
              quorate_stopping_seconds{job=~"quorate(-sets)?"} < 3660
                and ignoring (election, kind, state) (quorate_work_state{job=~"quorate(-sets)?"} > 0 or quorate_leases_held)
            )
          ) > 600
        labels: {severity: warning}
        annotations:
          summary: A leader's work does not stop.
          description: >-
            {{ or $labels.pod $labels.k8s_pod_name $labels.pod_name $labels.kubernetes_pod_name }} leads {{ or $labels.namespace $labels.kubernetes_namespace $labels.k8s_namespace_name }}/{{ $labels.election }}, and its work was asked to stop
            {{ $value | humanizeDuration }} ago. No other candidate can take over until the work has stopped.
          runbook: docs/reference/alerts.md#quorateworknotstopping

      # Kubernetes reports a stalled rollout later, and never with `readiness: leader`. Each further trial restarts the wait.
      - alert: QuorateRevisionFailed
        expr: |-
          max by (job, namespace, kubernetes_namespace, k8s_namespace_name, election) (quorate_revision_failed{job=~"quorate(-sets)?"}) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A new revision does not work, and its rollout has stalled.
          description: >-
            A revision of {{ or $labels.namespace $labels.kubernetes_namespace $labels.k8s_namespace_name }}/{{ $labels.election }} has failed its trial. `quorate status` names it, the
            cause, and the command that tries it again.
          runbook: docs/reference/alerts.md#quoraterevisionfailed

      # A handover between two scrapes shows two leaders. So the first part counts a leader only if it was scraped more than a
      # second after the newest leader took over, and trusts no candidate's clock. The second part finds a set that has had
      # more leaders than elections for 3m. Agents are left out there, because each agent may have different elections.
      - alert: QuorateSplitBrain
        expr: |-
          count by (job, namespace, kubernetes_namespace, k8s_namespace_name, election) (
              max without () (
                timestamp(quorate_is_leader{job="quorate"}) and quorate_is_leader{job="quorate"} == 1
              )
            > on (job, namespace, kubernetes_namespace, k8s_namespace_name, election) group_left ()
              1 + max by (job, namespace, kubernetes_namespace, k8s_namespace_name, election) (
                timestamp(quorate_leader_tenure_seconds{job="quorate"}) - quorate_leader_tenure_seconds{job="quorate"}
                  and quorate_is_leader{job="quorate"} == 1
              )
          ) > 1
          or
          sum by (job, namespace, kubernetes_namespace, k8s_namespace_name, election) (max without () (
            min_over_time(quorate_set_led{job=~"quorate(-sets)?"}[3m])
              and quorate_set_led{job=~"quorate(-sets)?"} and quorate_set_led{job=~"quorate(-sets)?"} offset 3m
          )) > max by (job, namespace, kubernetes_namespace, k8s_namespace_name, election) (
            quorate_set_size{job=~"quorate(-sets)?"} unless ignoring (election, kind) quorate_leases_held
          )
        labels: {severity: critical}
        annotations:
          summary: More than one candidate leads.
          description: >-
            {{ $value }} leaders of {{ or $labels.namespace $labels.kubernetes_namespace $labels.k8s_namespace_name }}/{{ $labels.election }} were seen at the same time, more than one per
            election.
          runbook: docs/reference/alerts.md#quoratesplitbrain

      # increase() needs a scrape before the event. So the rules that count events have two more parts: the whole counter of a process
      # that started in the window, and one event if the last one's time is in the window. A clock that jumped may give a future time,
      # which must not count again when it comes.
      - alert: QuorateOverrun
        expr: |-
          sum by (job, namespace, kubernetes_namespace, k8s_namespace_name, election) (
            max without () (
              last_over_time(quorate_overruns_total{job=~"quorate(-sets)?"}[15m]) > 0
                and ignoring (kind, voter) last_over_time(quorate_start_timestamp_seconds{job=~"quorate(-sets)?"}[15m]) > time() - 900
                unless resets(quorate_overruns_total{job=~"quorate(-sets)?"}[15m]) > 0
              or increase(quorate_overruns_total{job=~"quorate(-sets)?"}[15m]) > 0
              or sgn(time() - 900 < (max_over_time(quorate_last_overrun_timestamp_seconds{job=~"quorate(-sets)?"}[15m]) > 0) < time() + 60)
                unless quorate_last_overrun_timestamp_seconds{job=~"quorate(-sets)?"} == quorate_last_overrun_timestamp_seconds{job=~"quorate(-sets)?"} offset 15m
            )
          ) >= 1
        labels: {severity: critical}
        annotations:
          summary: A leader was suspended past the end of its lease.
          description: >-
            A leader of {{ or $labels.namespace $labels.kubernetes_namespace $labels.k8s_namespace_name }}/{{ $labels.election }} was suspended or starved of CPU past the end of its
            lease. Work that does not check terms may have overlapped with that of the next leader.
          runbook: docs/reference/alerts.md#quorateoverrun

      # Each candidate exports the times of crashes, evictions and other churn (docs/reference/churn.md): the latest with rank 1, the
      # one before with rank 2, and so on. This rule counts the times in the window, in the fullest list of any present or past
      # candidate. A set of elections has one list per election (`shard`), and one without `shard` for its worst election.
      - record: quorate:counted_changes
        expr: |-
          sum without (rank) (max by (job, namespace, kubernetes_namespace, k8s_namespace_name, election, shard, rank) (
            max_over_time(quorate_churn_timestamp_seconds{job=~"quorate(-sets)?"}[15m])
          ) > bool time() - 900)
      # The same changes by cause. Each rank counts once, however many candidates export it. A cause may be corrected later, so past
      # scrapes fill in only the ranks that no present candidate has.
      - record: quorate:lease_churn_by_cause
        expr: |-
          count by (job, namespace, kubernetes_namespace, k8s_namespace_name, election, shard, cause) (
            topk by (job, namespace, kubernetes_namespace, k8s_namespace_name, election, shard, rank) (1,
              1 + (quorate_churn_cause_timestamp_seconds{job=~"quorate(-sets)?",cause!="unknown"} > time() - 900)
              or quorate_churn_cause_timestamp_seconds{job=~"quorate(-sets)?"} > time() - 900
            )
            or on (job, namespace, kubernetes_namespace, k8s_namespace_name, election, shard, rank)
            topk by (job, namespace, kubernetes_namespace, k8s_namespace_name, election, shard, rank) (1,
              1 + (last_over_time(quorate_churn_cause_timestamp_seconds{job=~"quorate(-sets)?",cause!="unknown"}[15m]) > time() - 900)
              or last_over_time(quorate_churn_cause_timestamp_seconds{job=~"quorate(-sets)?"}[15m]) > time() - 900
            )
          )
      # If the history is lost and the candidates restart, no list is complete. This term still rises with each counted change.
      - record: quorate:churn_term
        expr: |-
          max by (job, namespace, kubernetes_namespace, k8s_namespace_name, election) (max_over_time(quorate_churn_term{job=~"quorate(-sets)?"}[15m])) > 0
      # The higher of the two counts. In the job `quorate`, the name of a shard becomes the label `election`.
      - record: quorate:lease_churn
        expr: |-
          (
            changes(quorate:churn_term{job=~"quorate(-sets)?"}[15m]) > quorate:counted_changes{job=~"quorate(-sets)?"}
            or max without (shard) (
              quorate:counted_changes{job="quorate",shard=""}
              or label_replace(max without (election) (quorate:counted_changes{job="quorate",shard!=""}), "election", "$1", "shard", "(.+)")
            )
            or quorate:counted_changes{job="quorate-sets"}
          )
      # An alert with the label `shard` replaces the alert for its whole set.
      - alert: QuorateLeaseChurn
        expr: |-
          quorate:lease_churn{job=~"quorate(-sets)?"} >= 4
            unless max without (shard) (quorate:lease_churn{job=~"quorate(-sets)?",shard!=""}) >= 4
        labels: {severity: warning}
        annotations:
          summary: Leadership changes hands too often.
          description: >-
            The leader of {{ with $labels.shard }}{{ . }} in {{ end }}{{ or $labels.namespace $labels.kubernetes_namespace $labels.k8s_namespace_name }}/{{ $labels.election }} changed
            {{ $value | humanize }} times in 15 minutes, not counting rollouts
            {{- $scope := printf "job=%q,namespace=%q,kubernetes_namespace=%q,k8s_namespace_name=%q" $labels.job $labels.namespace $labels.kubernetes_namespace $labels.k8s_namespace_name }}
            {{- $all := printf "max by (cause) (quorate:lease_churn_by_cause{%[1]s,election=%[2]q,shard=%[3]q} or quorate:lease_churn_by_cause{%[1]s,shard=%[2]q})" $scope $labels.election $labels.shard }}
            {{- $main := printf "topk(1, %s > %v / 2 unless label_replace(vector(1), 'cause', 'unknown', '', ''))" $all $value | query }}
            {{- range or $main (query $all) | sortByLabel "cause" }}{{ $cause := .Labels.cause }},
            {{ if ge .Value $value }}each time{{ else if $main }}mostly{{ else if eq .Value 1.0 }}once{{ else }}{{ .Value }} times{{ end }}
            {{ if eq $cause "voters" }}because voters did not answer or denied the lease
            {{- else if eq $cause "stall" }}because its host or process stalled
            {{- else if eq $cause "work" }}because the work failed, exited or was not ready
            {{- else if eq $cause "killed" }}because its container or process was killed
            {{- else if eq $cause "eviction" }}because its pod was evicted or deleted
            {{- else if eq $cause "operator" }}because an operator asked for a handover
            {{- else if eq $cause "restarts" }}because the service was restarted or resigned
            {{- else }}for an unknown reason{{ end }}{{ end }}.
          runbook: docs/reference/alerts.md#quorateleasechurn
      # No alert reads the next four series: the threshold, the changes that do not count as churn, all changes, and those from crashes,
      # lost leases and failed work.
      - record: quorate:lease_churn_threshold
        expr: |-
          0 * quorate:lease_churn{job=~"quorate(-sets)?"} + 4
      - record: quorate:replaced_candidates
        expr: |-
          sum without (rank) (max by (job, namespace, kubernetes_namespace, k8s_namespace_name, election, rank) (
            quorate_ignored_change_timestamp_seconds{job=~"quorate(-sets)?"}
          ) > bool time() - 900)
      - record: quorate:leader_changes
        expr: |-
          quorate:lease_churn{job=~"quorate(-sets)?"} + quorate:replaced_candidates{job=~"quorate(-sets)?"}
      - record: quorate:unplanned_changes
        expr: |-
          count without (rank) (max by (job, namespace, kubernetes_namespace, k8s_namespace_name, election, rank) (
            max_over_time(quorate_unplanned_change_timestamp_seconds{job=~"quorate(-sets)?"}[15m]) > 0
          ) > time() - 900)

      # The second part keeps the alert firing for another minute, so that it inhibits QuorateNoLeader until a leader is
      # elected.
      - alert: QuorateQuorumLost
        expr: |-
          max by (job, namespace, kubernetes_namespace, k8s_namespace_name, election) (
            sum without (voter) (quorate_voter_up{job=~"quorate(-sets)?"}) - quorate_quorum{job=~"quorate(-sets)?"}
          ) < 0
          or
          max by (job, namespace, kubernetes_namespace, k8s_namespace_name, election) (
            sum without (voter) (quorate_voter_up{job=~"quorate(-sets)?"} offset 1m) - quorate_quorum{job=~"quorate(-sets)?"} offset 1m
          ) < 0 and on (job, namespace, kubernetes_namespace, k8s_namespace_name, election) ALERTS{alertname="QuorateQuorumLost",alertstate="firing"}
        for: 30s
        labels:
          severity: critical
          election_set: "{{ $labels.election }}"
        annotations:
          summary: No candidate reaches a quorum of voters.
          description: >-
            Every candidate of {{ or $labels.namespace $labels.kubernetes_namespace $labels.k8s_namespace_name }}/{{ $labels.election }} reaches fewer voters than a leader needs. `quorate
            status` names the missing voters. If one is a pod on a dead node, do not delete it with --force
            (docs/operate/troubleshooting.md#a-voter-is-stuck-on-a-dead-node).
          runbook: docs/reference/alerts.md#quoratequorumlost

      # Alerts about voters fire once for all jobs and elections, so they set the label `job`. A single voter never has a
      # margin.
      - alert: QuorateQuorumMarginLow
        expr: |-
          max by (namespace, kubernetes_namespace, k8s_namespace_name) (
            sum without (voter) (quorate_voter_up{job=~"quorate(-sets)?"}) - quorate_quorum{job=~"quorate(-sets)?"} == 0
              and quorate_voters{job=~"quorate(-sets)?"} > 1
          )
        for: 5m
        labels: {severity: warning, job: quorate}
        annotations:
          summary: If one more voter fails, nobody can lead.
          description: >-
            A candidate{{ with or $labels.namespace $labels.kubernetes_namespace $labels.k8s_namespace_name }} of {{ . }}{{ end }}{{ with $labels.election }}/{{ . }}{{ end }} reaches
            exactly a quorum of voters. `quorate status` names the missing voters. If one is a pod on a dead node, do not delete
            it with --force (docs/operate/troubleshooting.md#a-voter-is-stuck-on-a-dead-node).
          runbook: docs/reference/alerts.md#quoratequorummarginlow

      # A drain puts voters on one node for a while.
      - alert: QuorateVotersShareNode
        expr: |-
          max by (namespace, kubernetes_namespace, k8s_namespace_name) (quorate_voters_share_node{job=~"quorate(-sets)?"}) == 1
        for: 15m
        labels: {severity: warning, job: quorate}
        annotations:
          summary: If one node fails, nobody can lead.
          description: >-
            So many voters{{ with or $labels.namespace $labels.kubernetes_namespace $labels.k8s_namespace_name }} of {{ . }}{{ end }}{{ with $labels.election }}/{{ . }}{{ end }} run on
            one node that its loss would end the quorum.
          runbook: docs/reference/alerts.md#quoratevoterssharenode

      - alert: QuorateRenewHeadroomLow
        expr: |-
          sum by (job, namespace, kubernetes_namespace, k8s_namespace_name, election) (rate(quorate_renew_headroom_ratio_bucket{job=~"quorate(-sets)?",le="0.3"}[10m]))
            /
          sum by (job, namespace, kubernetes_namespace, k8s_namespace_name, election) (rate(quorate_renew_headroom_ratio_count{job=~"quorate(-sets)?"}[10m]))
            > 0.05
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Renewals succeed only shortly before the end of the lease.
          description: >-
            {{ $value | humanizePercentage }} of the renewals of {{ or $labels.namespace $labels.kubernetes_namespace $labels.k8s_namespace_name }}/{{ $labels.election }} succeeded with
            less than 30 % of the TTL left.
          runbook: docs/reference/alerts.md#quoraterenewheadroomlow

      # The threshold is half of a voter's timeout, which is a twentieth of the TTL.
      - alert: QuorateRenewSlow
        expr: |-
          histogram_quantile(0.99, sum by (job, namespace, kubernetes_namespace, k8s_namespace_name, election, le) (rate(quorate_renew_duration_seconds_bucket{job=~"quorate(-sets)?"}[5m])))
            > min by (job, namespace, kubernetes_namespace, k8s_namespace_name, election) (quorate_ttl_seconds{job=~"quorate(-sets)?"}) * 0.025
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Renewals take long.
          description: >-
            The p99 of renewals of {{ or $labels.namespace $labels.kubernetes_namespace $labels.k8s_namespace_name }}/{{ $labels.election }} is {{ $value | humanizeDuration }}, more than
            0.025 of the TTL.
          runbook: docs/reference/alerts.md#quoraterenewslow

      - alert: QuorateVoterAmnesia
        expr: |-
          max by (namespace, kubernetes_namespace, k8s_namespace_name, voter) (
            max without () (
              last_over_time(quorate_voter_amnesia_total{job=~"quorate(-sets)?"}[15m]) > 0
                and ignoring (kind, voter) last_over_time(quorate_start_timestamp_seconds{job=~"quorate(-sets)?"}[15m]) > time() - 900
                unless resets(quorate_voter_amnesia_total{job=~"quorate(-sets)?"}[15m]) > 0
              or increase(quorate_voter_amnesia_total{job=~"quorate(-sets)?"}[15m]) > 0
              or sgn(time() - 900 < (max_over_time(quorate_last_voter_amnesia_timestamp_seconds{job=~"quorate(-sets)?"}[15m]) > 0) < time() + 60)
                unless quorate_last_voter_amnesia_timestamp_seconds{job=~"quorate(-sets)?"} == quorate_last_voter_amnesia_timestamp_seconds{job=~"quorate(-sets)?"} offset 15m
            )
          ) >= 1
        labels: {severity: warning, job: quorate}
        annotations:
          summary: A voter lost its data.
          description: >-
            Voter {{ $labels.voter }}{{ with or $labels.namespace $labels.kubernetes_namespace $labels.k8s_namespace_name }} of {{ . }}{{ end }}{{ with $labels.election }}/{{ . }}{{ end }} restarted, was flushed or backed up, or lost its data.
            It rejoins by itself. If a majority loses its data at once, the work may stop for a TTL.
          runbook: docs/reference/alerts.md#quoratevoteramnesia

      - alert: QuorateClockTrip
        expr: |-
          sum by (job, namespace, kubernetes_namespace, k8s_namespace_name, election, pod, k8s_pod_name, pod_name, kubernetes_pod_name) (
            max without () (
              last_over_time(quorate_clock_trips_total{job=~"quorate(-sets)?"}[15m]) > 0
                and ignoring (kind, voter) last_over_time(quorate_start_timestamp_seconds{job=~"quorate(-sets)?"}[15m]) > time() - 900
                unless resets(quorate_clock_trips_total{job=~"quorate(-sets)?"}[15m]) > 0
              or increase(quorate_clock_trips_total{job=~"quorate(-sets)?"}[15m]) > 0
              or sgn(time() - 900 < (max_over_time(quorate_last_clock_trip_timestamp_seconds{job=~"quorate(-sets)?"}[15m]) > 0) < time() + 60)
                unless quorate_last_clock_trip_timestamp_seconds{job=~"quorate(-sets)?"} == quorate_last_clock_trip_timestamp_seconds{job=~"quorate(-sets)?"} offset 15m
            )
          ) >= 1
        labels: {severity: warning}
        annotations:
          summary: A leader gave up because its clocks could not be trusted.
          description: >-
            Candidate {{ or $labels.pod $labels.k8s_pod_name $labels.pod_name $labels.kubernetes_pod_name }} of {{ or $labels.namespace $labels.kubernetes_namespace $labels.k8s_namespace_name }}/{{ $labels.election }} found that its clocks disagree or
            stopped.
          runbook: docs/reference/alerts.md#quorateclocktrip

      # The offset is 0 until a new process has reached the voter. delta() would extrapolate the samples of a young series.
      - alert: QuorateVoterClockStep
        expr: |-
          max by (namespace, kubernetes_namespace, k8s_namespace_name, voter) (
              max_over_time((quorate_voter_clock_offset_seconds{job=~"quorate(-sets)?"} unless quorate_voter_up{job=~"quorate(-sets)?"} == 0)[5m:15s])
            -
              min_over_time((quorate_voter_clock_offset_seconds{job=~"quorate(-sets)?"} unless quorate_voter_up{job=~"quorate(-sets)?"} == 0)[5m:15s])
          ) > 1
        labels: {severity: warning, job: quorate}
        annotations:
          summary: A voter's clock was stepped.
          description: >-
            The clock of voter {{ $labels.voter }}{{ with or $labels.namespace $labels.kubernetes_namespace $labels.k8s_namespace_name }} of {{ . }}{{ end }}{{ with $labels.election }}/{{ . }}{{ end }} moved by {{ $value | humanizeDuration }} in 5 minutes,
            or that of the candidate did.
          runbook: docs/reference/alerts.md#quoratevoterclockstep

      # This series exists while there has been a standby for 5m.
      - record: quorate:established_standby
        expr: |-
          count_over_time((count by (job, namespace, kubernetes_namespace, k8s_namespace_name, election) (group without () (
            quorate_set_size{job=~"quorate(-sets)?"} > 0 or quorate_is_leader{job="quorate"}
          )) > 1)[5m:1m]) >= 5
      # The first part counts the candidates that could lead, or gives 0 if only a leader elsewhere is seen. A standby has to
      # stay for 2m. quorate_set_able is for a whole set, in which a candidate may be inert for only some elections. The
      # second part accepts a standby in another cluster. One replica may be intended, so the last part demands that there was
      # a standby for 5m.
      - alert: QuorateNoStandby
        expr: |-
          min_over_time((
            count by (job, namespace, kubernetes_namespace, k8s_namespace_name, election) (group without () (
              (quorate_set_size{job=~"quorate(-sets)?"}
                or quorate_is_leader{job="quorate"} unless ignoring (election) quorate_set_able{job="quorate"} == 0)
                unless quorate_set_able{job=~"quorate(-sets)?"} == 0
                unless ignoring (reason) quorate_inert{job=~"quorate(-sets)?"} == 1
            ))
            or max by (job, namespace, kubernetes_namespace, k8s_namespace_name, election) (
              quorate_set_leaderless{job=~"quorate(-sets)?"} == 0
                and quorate_set_size{job=~"quorate(-sets)?"} > 0 and quorate_paused{job=~"quorate(-sets)?"} == 0
            )
          )[2m:15s]) < 2
          unless on (job, namespace, kubernetes_namespace, k8s_namespace_name, election) (
            min_over_time(quorate_other_cluster_candidates{job=~"quorate(-sets)?",state="able"}[2m]) > 0
              and ignoring (state) min_over_time(quorate_set_able{job=~"quorate(-sets)?"}[2m]) > 0
          )
          and on (job, namespace, kubernetes_namespace, k8s_namespace_name, election) last_over_time(quorate:established_standby{job=~"quorate(-sets)?"}[6h])
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: There is no standby.
          description: >-
            At most one candidate of {{ or $labels.namespace $labels.kubernetes_namespace $labels.k8s_namespace_name }}/{{ $labels.election }} is running and able to lead. If the leader
            ends, nobody may take over.
          runbook: docs/reference/alerts.md#quoratenostandby

      # Another cluster is expected once it was seen for 5m, because a rollout that renames a cluster looks like two clusters.
      # From then on, ALERTS remembers the cluster. Candidates without a quorum know nothing of other clusters. Neither a
      # restart here, nor a candidate there that stays for less than 2m, resets the alert.
      - alert: QuorateNoStandbyCluster
        expr: |-
          (
              min_over_time(max by (job, namespace, kubernetes_namespace, k8s_namespace_name, election) (quorate_other_cluster_candidates{job=~"quorate(-sets)?",state="able"})[2m:15s])
            or
              max by (job, namespace, kubernetes_namespace, k8s_namespace_name, election) (last_over_time(quorate_other_cluster_candidates{job=~"quorate(-sets)?",state="able"}[6m]))
          ) == 0
          and on (job, namespace, kubernetes_namespace, k8s_namespace_name, election)
          max_over_time(quorate_set_able{job=~"quorate(-sets)?"}[6m]) > 0
          and on (job, namespace, kubernetes_namespace, k8s_namespace_name, election)
          (
              max_over_time(count_over_time((max by (job, namespace, kubernetes_namespace, k8s_namespace_name, election) (quorate_other_cluster_candidates{job=~"quorate(-sets)?"}) > 0)[5m:1m])[1h:1m]) >= 5
            or
              last_over_time(ALERTS{alertname="QuorateNoStandbyCluster"}[1h])
          )
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: No other cluster can take over.
          description: >-
            No candidate of {{ or $labels.namespace $labels.kubernetes_namespace $labels.k8s_namespace_name }}/{{ $labels.election }} in another cluster is able to lead. If this cluster
            fails, the work stops.
          runbook: docs/reference/alerts.md#quoratenostandbycluster

      - alert: QuorateCandidateInert
        expr: |-
          max by (job, namespace, kubernetes_namespace, k8s_namespace_name, pod, k8s_pod_name, pod_name, kubernetes_pod_name, election, reason) (quorate_inert{job=~"quorate(-sets)?"}) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A candidate cannot be elected.
          description: >-
            {{ or $labels.pod $labels.k8s_pod_name $labels.pod_name $labels.kubernetes_pod_name }} of {{ or $labels.namespace $labels.kubernetes_namespace $labels.k8s_namespace_name }}/{{ $labels.election }} stays inert ({{ $labels.reason }}). If the
            others end, nobody takes over.
          runbook: docs/reference/alerts.md#quoratecandidateinert

      - alert: QuorateNameReserved
        expr: |-
          max by (job, namespace, kubernetes_namespace, k8s_namespace_name, election) (quorate_set_reserved{job=~"quorate(-sets)?"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A leader still uses the former server of a voter's address.
          description: >-
            {{ or $labels.namespace $labels.kubernetes_namespace $labels.k8s_namespace_name }}/{{ $labels.election }} is held on the former server of a voter's address. If the move is intended,
            stop that server.
          runbook: docs/reference/alerts.md#quoratenamereserved

      - alert: QuorateGateFailing
        expr: |-
          max by (job, namespace, kubernetes_namespace, k8s_namespace_name, pod, k8s_pod_name, pod_name, kubernetes_pod_name, election, gate) (quorate_gate_failing{job=~"quorate(-sets)?"}) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The cluster does not show who leads.
          description: >-
            {{ or $labels.pod $labels.k8s_pod_name $labels.pod_name $labels.kubernetes_pod_name }} of {{ or $labels.namespace $labels.kubernetes_namespace $labels.k8s_namespace_name }}/{{ $labels.election }} cannot write the Kubernetes object of its publisher
            {{ $labels.gate }}. Leadership does not depend on it, but routing by that object does.
          runbook: docs/reference/alerts.md#quorategatefailing

      - record: quorate:epoch_resets
        expr: |-
          sum by (job, namespace, kubernetes_namespace, k8s_namespace_name, election, kind) (
            max without () (
              last_over_time(quorate_epoch_resets_total{job=~"quorate(-sets)?",kind!="first"}[30m]) > 0
                and ignoring (kind, voter) last_over_time(quorate_start_timestamp_seconds{job=~"quorate(-sets)?",kind!="first"}[30m]) > time() - 1800
                unless resets(quorate_epoch_resets_total{job=~"quorate(-sets)?",kind!="first"}[30m]) > 0
              or increase(quorate_epoch_resets_total{job=~"quorate(-sets)?",kind!="first"}[30m]) > 0
              or sgn(time() - 1800 < (max_over_time(quorate_last_epoch_reset_timestamp_seconds{job=~"quorate(-sets)?",kind!="first"}[30m]) > 0) < time() + 60)
                unless quorate_last_epoch_reset_timestamp_seconds{job=~"quorate(-sets)?",kind!="first"} == quorate_last_epoch_reset_timestamp_seconds{job=~"quorate(-sets)?",kind!="first"} offset 30m
            )
          )
      # This series rises only at a reset, whereas increase() fluctuates.
      - record: quorate:last_epoch_reset
        expr: |-
          sum by (job, namespace, kubernetes_namespace, k8s_namespace_name, election, kind) (max without () (
            max_over_time(quorate_last_epoch_reset_timestamp_seconds{job=~"quorate(-sets)?",kind!="first"}[30m]) > 0
          )) and on (job, namespace, kubernetes_namespace, k8s_namespace_name, election, kind) quorate:epoch_resets{job=~"quorate(-sets)?"}
      # This series exists only at the evaluation that finds a new reset. `offset 1ms` reads the previous evaluation.
      - record: quorate:epoch_reset_time
        expr: |-
          max by (job, namespace, kubernetes_namespace, k8s_namespace_name, election) (timestamp(
            quorate:last_epoch_reset{job=~"quorate(-sets)?"}
              unless quorate:last_epoch_reset{job=~"quorate(-sets)?"} <= quorate:last_epoch_reset{job=~"quorate(-sets)?"} offset 1ms
          ))
      - record: quorate:highest_term
        expr: |-
          max by (job, namespace, kubernetes_namespace, k8s_namespace_name, election) (quorate_set_highest_term{job=~"quorate(-sets)?"}) > 0
      - record: quorate:term_growth_time
        expr: |-
          timestamp(quorate:highest_term{job=~"quorate(-sets)?"} > max_over_time(quorate:highest_term{job=~"quorate(-sets)?"}[10800s] offset 1ms))
      # The term has grown since the last reset. A standby may show the new term one evaluation before the leader shows the
      # reset, hence the 90 seconds. Or a holder has renewed its old term, which it does at about the time of the reset.
      # The third part keeps the result until the next reset, even if the work pauses or ends.
      - record: quorate:grown_term
        expr: |-
          max by (job, namespace, kubernetes_namespace, k8s_namespace_name, election) (
            quorate:highest_term{job=~"quorate(-sets)?"} == max_over_time(quorate:highest_term{job=~"quorate(-sets)?"}[10800s])
              and last_over_time(quorate:term_growth_time{job=~"quorate(-sets)?"}[10800s]) + 90
                > last_over_time(quorate:epoch_reset_time{job=~"quorate(-sets)?"}[10800s])
            or max by (job, namespace, kubernetes_namespace, k8s_namespace_name, election) (quorate_last_recovery_timestamp_seconds{job=~"quorate(-sets)?"} > time() - 1800 > 0) + 5
              > max by (job, namespace, kubernetes_namespace, k8s_namespace_name, election) (max_over_time(quorate_last_epoch_reset_timestamp_seconds{job=~"quorate(-sets)?"}[30m]))
            or quorate:grown_term{job=~"quorate(-sets)?"} offset 1ms unless quorate:epoch_reset_time{job=~"quorate(-sets)?"}
          ) and on (job, namespace, kubernetes_namespace, k8s_namespace_name, election) quorate:epoch_resets{job=~"quorate(-sets)?"}
      # An epoch reset pages only if no leader follows, or its term has fallen.
      - alert: QuorateEpochReset
        expr: |-
          (quorate:epoch_resets{job=~"quorate(-sets)?"} unless ignoring (kind) quorate:grown_term{job=~"quorate(-sets)?"}) >= 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: A majority of the voters lost their data.
          description: >-
            The election {{ or $labels.namespace $labels.kubernetes_namespace $labels.k8s_namespace_name }}/{{ $labels.election }} began a new epoch ({{ $labels.kind }}). Check that it
            has a leader, and that its term has not fallen.
          runbook: docs/reference/alerts.md#quorateepochreset

      - alert: QuorateEpochReset
        expr: |-
          (quorate:epoch_resets{job=~"quorate(-sets)?"} and ignoring (kind) quorate:grown_term{job=~"quorate(-sets)?"}) >= 1
        labels: {severity: warning}
        annotations:
          summary: A majority of the voters lost their data.
          description: >-
            The election {{ or $labels.namespace $labels.kubernetes_namespace $labels.k8s_namespace_name }}/{{ $labels.election }} began a new epoch ({{ $labels.kind }}). It has had a leader
            since, and the term has not fallen. Find out why the voters lost their data.
          runbook: docs/reference/alerts.md#quorateepochreset

      # The labels `stage` and `pod` are dropped, so that neither the next stage nor a rollout restarts the wait.
      - alert: QuorateVoterChangeUnfinished
        expr: |-
          max by (job, namespace, kubernetes_namespace, k8s_namespace_name, election) (quorate_voter_change{job=~"quorate(-sets)?"}) == 1
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: A change of voters has not been completed.
          description: >-
            Candidates of {{ or $labels.namespace $labels.kubernetes_namespace $labels.k8s_namespace_name }}/{{ $labels.election }} still have former voters. `quorate status` shows the
            stage of the change, and what is left to do.
          runbook: docs/reference/alerts.md#quoratevoterchangeunfinished

      # A target that does not respond has only the labels of its scrape configuration. In a crash loop, each short run would restart
      # the wait. So the second part finds a target that keeps coming and going while none responds for half of the time. That leaves
      # out a single outage that is over, a young pod, and a CronJob. On hosts, a job shows by a last run that ended as planned.
      - alert: QuorateMetricsAbsent
        expr: |-
          max by (job, namespace, kubernetes_namespace, k8s_namespace_name, service) (up{job=~"quorate(-sets)?"}) == 0
          or 0 * group by (job, namespace, kubernetes_namespace, k8s_namespace_name, service) (
            changes(up{job=~"quorate(-sets)?"}[15m]) > 2 and up{job=~"quorate(-sets)?"} and up{job=~"quorate(-sets)?",pod!~".+-[23][0-9]{7}-.{5}"} offset 10m
          ) unless on (job, namespace, kubernetes_namespace, k8s_namespace_name, service) (
            avg_over_time(up{job=~"quorate(-sets)?"}[15m]) >= 0.5 and up{job=~"quorate(-sets)?"}
          )
          and max by (job, namespace, kubernetes_namespace, k8s_namespace_name, service) (max_over_time(quorate_ignored_change_timestamp_seconds{job=~"quorate(-sets)?",rank="1"}[15m]))
            <= max by (job, namespace, kubernetes_namespace, k8s_namespace_name, service) (max_over_time(quorate_churn_timestamp_seconds{job=~"quorate(-sets)?",rank="1",shard=""}[15m]))
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: The candidates are down, in a crash loop, or not scraped.
          description: >-
            No candidate of {{ or $labels.namespace $labels.kubernetes_namespace $labels.k8s_namespace_name }}/{{ $labels.service }} responds to scrapes, or only briefly, as in a crash loop. The
            work may have stopped without any other alert.
          runbook: docs/reference/alerts.md#quoratemetricsabsent

      # The number of services' targets in the last five minutes. The last part gives 0 for other targets, and ends first. So the last
      # sample says whether any target should be left. A Job's pod shows by its name, and a job on a host by its short life.
      - record: quorate:expected_targets
        expr: |-
          sum by (job) (
            (max_over_time(up{job=~"quorate(-sets)?"}[5m]) unless max_over_time(up{job=~"quorate(-sets)?",pod=~".+-[b-df-hj-np-tv-xz24-9]{5}|.{63}",pod!~".+-[4-9bcdf][0-9bcdf]{4,9}-.{5}"}[5m])) >= bool 0
              and on (job) up{job=~"quorate(-sets)?"} offset 10m
            or 0 * max_over_time(up{job=~"quorate(-sets)?"}[3m])
          )
      # Without a target, no other alert can fire. The range covers the wait, and then the time for which this alert lasts.
      - alert: QuorateTargetsVanished
        expr: |-
          last_over_time(quorate:expected_targets{job=~"quorate(-sets)?"}[86700s]) > 0 unless quorate:expected_targets{job=~"quorate(-sets)?"}
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: All targets have vanished, so the other alerts cannot fire.
          description: >-
            The job {{ $labels.job }} has lost all its targets. Check its service discovery, unless you have retired its candidates.
            This warning ends by itself after 24 hours.
          runbook: docs/reference/alerts.md#quoratetargetsvanished

      # The other rules select by job. A target of the right job counts even while its scrapes fail. The job `quorate-injected`
      # belongs to the group `quorate-kubernetes`.
      - alert: QuorateJobNotWatched
        expr: |-
          group by (job) (
            quorate_is_leader{job!~"quorate(-sets|-injected)?"} or quorate_set_size{job!~"quorate(-sets|-injected)?"}
          ) unless on () up{job=~"quorate(-sets)?"}
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The alerts do not watch the candidates.
          description: >-
            The job {{ $labels.job }} scrapes candidates, but these rules watch only the jobs quorate and quorate-sets.
            Set its job_name to quorate.
          runbook: docs/reference/alerts.md#quoratejobnotwatched
  - name: "quorate-kubernetes"
    rules:
      # The divisor is the number of pods with a TTL of 10 s that the bundled voters carry. Half the TTL means twice the
      # requests.
      - alert: QuorateVotersNearCapacity
        expr: |-
          sum(max by (namespace, pod) (10 / quorate_ttl_seconds{job="quorate-injected"})) / 200 > 1
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: The voters have little room left for rollouts.
          description: >-
            The injected pods are {{ $value | humanizePercentage }} of the 200 that the voters' CPU time and memory carry.
          runbook: docs/reference/alerts.md#quoratevotersnearcapacity

      # Each replica of the injector counts the same pods. The alert goes to the pods' namespace.
      - alert: QuoratePodWithoutCandidate
        expr: |-
          max by (namespace, workload) (
            label_replace(quorate_injector_pods_without_candidate{job="quorate-injector"}, "namespace", "$1", "pod_namespace", "(.*)")
          ) > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: Pods that are to be a singleton run without a candidate.
          description: >-
            {{ $labels.workload }} in {{ $labels.namespace }} has the label quorate.dev/inject, but {{ $value }} of its pods
            have no candidate, so they all work.
          runbook: docs/reference/alerts.md#quoratepodwithoutcandidate

      # kube-state-metrics decides if it is installed. Otherwise failed scrapes count, but only if a scrape has succeeded before,
      # because a firewall may keep Prometheus out. Deleted pods are not targets, so the third part remembers them for a day.
      - alert: QuorateInjectorDown
        expr: |-
          group by (namespace) (
            kube_deployment_status_replicas_available{deployment="quorate-injector"} == 0
            or up{job="quorate-injector"} == 0 and on (namespace) (max_over_time(up{job="quorate-injector"}[1d]) == 1 or ALERTS{alertname="QuorateInjectorDown"})
            or max_over_time(up{job="quorate-injector"}[1d]) == 1
          ) unless on (namespace) (
            up{job="quorate-injector"} == 1 or kube_deployment_status_replicas_available{deployment="quorate-injector"} > 0
          )
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: No replica of the injector responds.
          description: >-
            The injector in {{ $labels.namespace }} is not available. While it is down, no pod with the label
            quorate.dev/inject can be created.
          runbook: docs/reference/alerts.md#quorateinjectordown
