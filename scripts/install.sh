#!/usr/bin/env bash
# Installs a built program below a folder, with its manual, its completions, the systemd units, the alerts, the dashboard and
# the pages that its messages name.
#
# usage: scripts/install.sh PROGRAM PREFIX
set -euo pipefail

program=$1 share=$2/share source=$(dirname "$0")/..
install -D -m 755 "$program" "$2/bin/quorate"
install -D -m 644 --target-directory "$2/lib/systemd/system" "$source"/deploy/quorate{@,-agent}.service
"$source/scripts/manual.sh" "$share/doc/quorate"
install -D -m 644 --target-directory "$share/quorate" "$source"/{charts/quorate/files/{alerts.yaml,dashboard.json},deploy/monitoring/alertmanager.yaml}
"$program" man "$share/man/man1"
install -d "$share"/{bash-completion/completions,zsh/site-functions,fish/vendor_completions.d}
"$program" completion bash >"$share/bash-completion/completions/quorate"
"$program" completion zsh >"$share/zsh/site-functions/_quorate"
"$program" completion fish >"$share/fish/vendor_completions.d/quorate.fish"
