#!/usr/bin/env bash
# Prints the alerts as a plain rule file for Prometheus. Takes Helm's flags for the chart's values `prometheusRule` and `timing`.
#
# usage: scripts/render-alerts.sh [--set timing.ttl=30s,prometheusRule.alerts.LeaseChurn.window=30m]
set -euo pipefail

root=$(dirname "$0")/..
helm=$(command -v "$root/.tools/chart/bin/helm-4" || command -v helm) || {
    echo 'render-alerts: Helm is missing. Put Helm 3 or 4 (https://helm.sh) into PATH.' >&2
    exit 1
}

# A rule file is not a Kubernetes object, so its template exists only in this copy of the chart.
chart=$(mktemp -d)
trap 'rm -rf "$chart"' EXIT
mkdir "$chart/templates"
cp "$root"/charts/quorate/{Chart.yaml,values.yaml,values.schema.json} "$chart"
cp -r "$root"/charts/quorate/templates/{rules,shared} "$chart/templates"
cat >"$chart/templates/alerts.yaml" <<'END'
# Quorate's alerts, for single elections, sets and agents. Prometheus loads this file as it stands (docs/operate/monitoring.md).
# scripts/render-alerts.sh renders it from charts/quorate/templates/rules, also for another threshold, window or TTL.
#
# Recording rules stand next to their alert. The group `quorate-kubernetes` selects nothing on hosts.
# In the job `quorate`, an alert about one election of a set has the election's name in the label `election`. In the optional
# job `quorate-sets`, that label always has the name of the set.
groups: {{- include "quorate.plainRuleGroups" . | nindent 2 }}
END
rules=$("$helm" template "$chart" "$@" | sed -e '/^---$/d' -e '/^# Source: /d' -e 's/ *$//')
printf '%s\n' "$rules"
