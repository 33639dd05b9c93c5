#!/usr/bin/env bash
# Runs a command with a time limit. Past it, or at Ctrl-C, the command ends together with everything in its group.
#
# usage: scripts/bounded.sh LIMIT COMMAND…      LIMIT as timeout(1) takes it: 90s, 30m
set -euo pipefail
[ $# -ge 2 ] || {
    sed -n 's/^# usage/usage/p' "$0" >&2
    exit 2
}
limit=$1
shift

# Job control gives the command a group of its own and leaves its signals as they are; a plain `&` would have it
# ignore SIGINT, and so every process that the tests start.
set -m
timeout --kill-after=10s "$limit" "$@" </dev/null &
child=$!
trap 'kill -TERM "$child"' HUP INT TERM
# A signal ends the wait before the command has ended.
while :; do
    status=0
    wait "$child" || status=$?
    kill -0 "$child" 2>/dev/null || break
done
case $status in
    124) printf 'not finished within %s: %s\n' "$limit" "$*" >&2 ;;
    137) printf 'killed, or not finished within %s: %s\n' "$limit" "$*" >&2 ;;
esac
exit "$status"
