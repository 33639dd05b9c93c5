#!/usr/bin/env bash
# Renders the chart's alerts as a plain file of rules, for candidates that run on hosts (docs/monitoring.md).
#
# usage: scripts/render-host-alerts.sh [FILE]      default: deploy/hosts/alerts.yaml
set -euo pipefail
cd "$(dirname "$0")/.."

file=${1:-deploy/hosts/alerts.yaml}
chart=$(mktemp -d)
trap 'rm -rf "$chart"' EXIT

# A chart with nothing but the rules.
mkdir "$chart/files" "$chart/templates"
cp charts/quorate/files/alerts.yaml "$chart/files"
cp charts/quorate/templates/{_rules,shared/_timing}.tpl "$chart/templates"
printf '{apiVersion: v2, name: hosts, version: 0.0.0}\n' >"$chart/Chart.yaml"
cat >"$chart/templates/rules.yaml" <<'END'
groups:
{{- range $job, $variant := dict "quorate" "" "quorate-sets" "several" }}
{{- $group := dict "name" $job "scope" (printf `job="%s"` $job) "labels" (dict "job" $job) "variant" $variant "place" "hosts" "ttl" 10000 }}
{{- include "quorate.ruleGroup" (list (dict "alerts" dict) ($.Files.Get "files/alerts.yaml" | fromYamlArray) $group) | nindent 2 }}
{{- end }}
END
{
    cat <<'END'
# Quorate's alerts for candidates on hosts. docs/monitoring.md says how to scrape them, and docs/troubleshooting.md has the runbooks.
# The first group is for the job `quorate`. The second is for the job `quorate-sets`: processes with several elections, and agents.
#
# Edit your own copy. The original is rendered from charts/quorate/files/alerts.yaml by scripts/render-host-alerts.sh.
END
    .tools/chart/bin/helm-4 template "$chart" | sed '/^---$/d; /^# Source:/d; /^ *$/d'
} >"$file"
