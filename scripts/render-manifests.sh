#!/usr/bin/env bash
# Renders deploy/manifests from the chart, one file for each of deploy/values.
#
# usage: scripts/render-manifests.sh [FOLDER]      default: deploy/manifests
set -euo pipefail
cd "$(dirname "$0")/.."

folder=${1:-deploy/manifests}
mkdir -p "$folder"
for values in deploy/values/*.yaml; do
    name=$(basename "$values" .yaml)
    {
        printf '# Rendered from charts/quorate with %s by scripts/render-manifests.sh: change those, not this.\n' "$values"
        grep '^#' "$values"
        # The test, the labels of a release and what its upgrades compare have no meaning without Helm. The namespace is left to
        # kubectl or Kustomize. Versions of Helm differ in the blank lines that they leave at the end of a document.
        .tools/chart/bin/helm-4 template quorate charts/quorate --namespace default --values "$values" --skip-tests |
            sed -e '/helm.sh\/chart:/d' -e '/app.kubernetes.io\/managed-by:/d' -e '/^  namespace: /d' \
                -e '/^  annotations:$/{N;/What the next upgrade/{N;N;N;d}}' |
            sed --null-data --regexp-extended 's/\n[ \n]*\n(---\n|$)/\n\1/g'
    } >"$folder/$name.yaml"
done
