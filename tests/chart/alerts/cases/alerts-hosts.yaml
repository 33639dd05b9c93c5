# Cases for deploy/hosts/alerts.yaml, with the labels that docs/operate/monitoring.md gives to its targets.
rule_files: [rules.yaml]
evaluation_interval: 15s
tests:
  - name: one host of a service is down, and all hosts of another
    interval: 15s
    input_series:
      - {series: 'up{job="quorate", namespace="n", service="orders", pod="host-1:9797"}', values: 1x40}
      - {series: 'up{job="quorate", namespace="n", service="orders", pod="host-2:9797"}', values: 0x40}
      - {series: 'up{job="quorate", namespace="n", service="reports", pod="host-1:9798"}', values: 0x40}
      - {series: 'up{job="quorate", namespace="n", service="reports", pod="host-2:9798"}', values: 0x40}
      - {series: 'up{job="node", namespace="n", service="other"}', values: 0x40}
    alert_rule_test:
      - eval_time: 6m
        alertname: QuorateMetricsAbsent
        exp_alerts:
          - exp_labels: {job: quorate, namespace: n, service: reports, severity: critical}
            exp_annotations:
              summary: The candidates are down, in a crash loop, or not scraped.
              description: No candidate of n/reports responds to scrapes, or only briefly, as in a crash loop. The work may have stopped without any other alert.
              runbook: docs/reference/alerts.md#quoratemetricsabsent

  - name: a missing leader is reported once for an election or a set, with the label of its job
    interval: 15s
    input_series:
      - {series: 'quorate_observed_leader{job="quorate", namespace="n", election="orders", pod="host-1:9797"}', values: 0x40}
      - {series: 'quorate_observed_leader{job="quorate", namespace="n", election="reports", pod="host-1:9798"}', values: 1x40}
      - {series: 'quorate_observed_leader{job="quorate-sets", namespace="n", election="shard-7", pod="host-1:9799"}', values: 0x40}
      - {series: 'quorate_set_size{job="quorate-sets", namespace="n", election="shards", pod="host-1:9799"}', values: 8x40}
      - {series: 'quorate_set_leaderless{job="quorate-sets", namespace="n", election="shards", pod="host-1:9799"}', values: 1x40}
      - {series: 'quorate_set_leaderless_seconds{job="quorate-sets", namespace="n", election="shards", pod="host-1:9799"}', values: 0+15x40}
    alert_rule_test:
      - {eval_time: 45s, alertname: QuorateNoLeader, exp_alerts: []}
      - eval_time: 2m
        alertname: QuorateNoLeader
        exp_alerts:
          - exp_labels: {job: quorate, namespace: n, election: orders, severity: critical}
            exp_annotations:
              summary: Nobody leads.
              description: No candidate of n/orders has seen a leader for a minute or longer.
              runbook: docs/reference/alerts.md#quoratenoleader
          - exp_labels: {job: quorate-sets, namespace: n, election: shards, severity: critical}
            exp_annotations:
              summary: An election has no leader.
              description: No candidate of n/shards sees a leader for each election. One has had none for 2m 0s.
              runbook: docs/reference/alerts.md#quoratenoleader

  - name: agents expect a program only if one has campaigned for five minutes
    interval: 15s
    input_series:
      - {series: 'quorate_set_size{job="quorate-sets", namespace="n", service="dead", pod="a", election="dead"}', values: 1x24 0x15}
      - {series: 'quorate_leases_held{job="quorate-sets", namespace="n", service="dead", pod="a", kind="lock"}', values: 0x40}
      # Its program died more than six hours ago.
      - {series: 'quorate_set_size{job="quorate-sets", namespace="n", service="long-dead", pod="a", election="long-dead"}', values: 0x40}
      - {series: 'quorate_leases_held{job="quorate-sets", namespace="n", service="long-dead", pod="a", kind="lock"}', values: 0x40}
      - {series: 'quorate_lease_hold_seconds_sum{job="quorate-sets", namespace="n", service="long-dead", pod="a", kind="campaign"}', values: 9000x40}
      - {series: 'quorate_set_size{job="quorate-sets", namespace="n", service="locks", pod="a", election="locks"}', values: 0x40}
      - {series: 'quorate_leases_held{job="quorate-sets", namespace="n", service="locks", pod="a", kind="lock"}', values: 0x40}
      - {series: 'quorate_set_size{job="quorate-sets", namespace="n", service="tried", pod="a", election="tried"}', values: 1x4 0x35}
      - {series: 'quorate_leases_held{job="quorate-sets", namespace="n", service="tried", pod="a", kind="lock"}', values: 0x40}
      # Each agent has a metrics.setName of its own, and the program is left on one of them.
      - {series: 'quorate_set_size{job="quorate-sets", namespace="n", service="moved", pod="a", election="a"}', values: 1x24 0x15}
      - {series: 'quorate_leases_held{job="quorate-sets", namespace="n", service="moved", pod="a", kind="lock"}', values: 0x40}
      - {series: 'quorate_set_size{job="quorate-sets", namespace="n", service="moved", pod="b", election="b"}', values: 1x40}
      - {series: 'quorate_leases_held{job="quorate-sets", namespace="n", service="moved", pod="b", kind="lock"}', values: 0x40}
      # This is a set whose last name was removed.
      - {series: 'quorate_set_size{job="quorate-sets", namespace="n", service="emptied", pod="a", election="emptied"}', values: 1x24 0x15}
    alert_rule_test:
      - eval_time: 8m
        alertname: QuorateProgramAbsent
        exp_alerts:
          - exp_labels: {job: quorate-sets, namespace: n, service: dead, severity: critical}
            exp_annotations:
              summary: The programs behind the agents have stopped campaigning.
              description: The agents of n/dead are running, but no program has campaigned through them for a minute or longer.
              runbook: docs/reference/alerts.md#quorateprogramabsent
          - exp_labels: {job: quorate-sets, namespace: n, service: long-dead, severity: critical}
            exp_annotations:
              summary: The programs behind the agents have stopped campaigning.
              description: The agents of n/long-dead are running, but no program has campaigned through them for a minute or longer.
              runbook: docs/reference/alerts.md#quorateprogramabsent

  - name: agents that lead different names are not a split brain, and an idle agent hides no missing leader
    interval: 15s
    input_series:
      - {series: 'quorate_set_size{job="quorate-sets", namespace="n", service="tenants", pod="a", election="tenants"}', values: 1x40}
      - {series: 'quorate_leases_held{job="quorate-sets", namespace="n", service="tenants", pod="a", kind="lock"}', values: 0x40}
      - {series: 'quorate_set_led{job="quorate-sets", namespace="n", service="tenants", pod="a", election="tenants"}', values: 1x40}
      - {series: 'quorate_set_size{job="quorate-sets", namespace="n", service="tenants", pod="b", election="tenants"}', values: 1x40}
      - {series: 'quorate_leases_held{job="quorate-sets", namespace="n", service="tenants", pod="b", kind="lock"}', values: 0x40}
      - {series: 'quorate_set_led{job="quorate-sets", namespace="n", service="tenants", pod="b", election="tenants"}', values: 1x40}
      - {series: 'quorate_set_size{job="quorate-sets", namespace="n", service="waiting", pod="a", election="waiting"}', values: 1x40}
      - {series: 'quorate_leases_held{job="quorate-sets", namespace="n", service="waiting", pod="a", kind="lock"}', values: 0x40}
      - {series: 'quorate_set_leaderless_seconds{job="quorate-sets", namespace="n", service="waiting", pod="a", election="waiting"}', values: 0+15x40}
      - {series: 'quorate_set_size{job="quorate-sets", namespace="n", service="waiting", pod="b", election="waiting"}', values: 0x40}
      - {series: 'quorate_leases_held{job="quorate-sets", namespace="n", service="waiting", pod="b", kind="lock"}', values: 0x40}
      - {series: 'quorate_set_leaderless_seconds{job="quorate-sets", namespace="n", service="waiting", pod="b", election="waiting"}', values: 0x40}
    promql_expr_test:
      - expr: 'count by (alertname, election) (ALERTS)'
        eval_time: 4m
        exp_samples: [{labels: '{alertname="QuorateNoLeader", election="waiting"}', value: 1}]

  - name: two leaders whose hosts each scrape localhost
    interval: 15s
    input_series:
      - {series: 'quorate_is_leader{job="quorate", namespace="n", election="l", pod="localhost:9797", host="a"}', values: 1x4}
      - {series: 'quorate_leader_tenure_seconds{job="quorate", namespace="n", election="l", pod="localhost:9797", host="a"}', values: 60+15x4}
      - {series: 'quorate_is_leader{job="quorate", namespace="n", election="l", pod="localhost:9797", host="b"}', values: 1x4}
      - {series: 'quorate_leader_tenure_seconds{job="quorate", namespace="n", election="l", pod="localhost:9797", host="b"}', values: 60+15x4}
    promql_expr_test:
      - expr: count(ALERTS{alertname="QuorateSplitBrain"})
        eval_time: 1m
        exp_samples: [{labels: '{}', value: 1}]

  - name: a job with another name is reported, but not a CronJob's short run or injected pods
    interval: 15s
    input_series:
      - {series: 'quorate_is_leader{job="workers", election="l", pod="a"}', values: 1x40}
      - {series: 'quorate_set_size{job="agents", election="l", pod="a"}', values: 0x40}
      - {series: 'quorate_is_leader{job="cron", election="report", pod="a"}', values: 1x4 stale}
      - {series: 'quorate_is_leader{job="quorate-injected", election="m", pod="a"}', values: 1x40}
    promql_expr_test:
      - expr: 'count by (alertname, job) (ALERTS{alertstate="firing"})'
        eval_time: 6m
        exp_samples:
          - {labels: '{alertname="QuorateJobNotWatched", job="workers"}', value: 1}
          - {labels: '{alertname="QuorateJobNotWatched", job="agents"}', value: 1}

  - name: a second job is not reported, even while the scrapes of the right one fail
    interval: 15s
    input_series:
      - {series: 'quorate_is_leader{job="workers", election="l", pod="a"}', values: 1x40}
      - {series: 'up{job="quorate-sets", pod="a"}', values: 0x40}
    alert_rule_test:
      - {eval_time: 6m, alertname: QuorateJobNotWatched}

  - name: the service discovery loses all hosts
    interval: 1m
    input_series:
      - {series: 'up{job="quorate", namespace="n", service="orders", pod="host-1:9797"}', values: 1x10 stale}
      - {series: 'up{job="quorate", namespace="n", service="orders", pod="host-2:9797"}', values: 1x10 stale}
      - {series: 'up{job="node", pod="host-1:9100"}', values: 1x21}
    alert_rule_test:
      - {eval_time: 19m, alertname: QuorateTargetsVanished}
      - eval_time: 21m
        alertname: QuorateTargetsVanished
        exp_alerts:
          - exp_labels: {job: quorate, severity: warning}
            exp_annotations:
              summary: All targets have vanished, so the other alerts cannot fire.
              description: The job quorate has lost all its targets. Check its service discovery, unless you have retired its candidates. This warning ends by itself after 24 hours.
              runbook: docs/reference/alerts.md#quoratetargetsvanished

  - name: neither a retired service next to one whose scrapes fail, nor a short job, is a loss of all targets
    interval: 1m
    input_series:
      - {series: 'up{job="quorate", namespace="n", service="retired", pod="host-1:9797"}', values: 1x10 stale}
      - {series: 'up{job="quorate", namespace="n", service="orders", pod="host-1:9798"}', values: 1x5 0x16}
      - {series: 'up{job="quorate-sets", namespace="n", service="report", pod="host-1:9799"}', values: _x10 1 1 stale}
    promql_expr_test:
      - {expr: 'count_over_time(ALERTS{alertname="QuorateTargetsVanished"}[1h])', eval_time: 21m, exp_samples: []}
