#!/usr/bin/env bash
# Writes what the library chart has in common with the chart, under names of its own: a parent may depend on both, in
# different versions.
#
# usage: scripts/share-templates.sh [FOLDER]      default: charts/quorate-sidecar
set -euo pipefail
cd "$(dirname "$0")/.."

folder=${1:-charts/quorate-sidecar}
mkdir -p "$folder/templates" "$folder/files"
{
    printf '{{/* Written from templates of charts/quorate by scripts/share-templates.sh: change those, not this. */}}\n'
    for name in platform timing configuration rollout probes variables voter-keys guard-election guard-timing guard-voters \
        guard-upgrade guard-change guard-rendered guard-siblings removal rollback namespaces rules; do
        printf '\n'
        # Templates only: an annotation such as "quorate.dev/voters" is the same in both charts.
        sed -E 's/\b(define|include) "quorate\./\1 "quorate-sidecar./g' "charts/quorate/templates/_$name.tpl"
    done
} >"$folder/templates/_shared.tpl"
cp charts/quorate/files/alerts.yaml "$folder/files/alerts.yaml"
