#!/usr/bin/env bash
# Runs a command several times next to four busy processes, and stops at its first failure.
#
# usage: scripts/busy.sh RUNS COMMAND…
set -euo pipefail
[ $# -ge 2 ] || {
    sed -n 's/^# usage/usage/p' "$0" >&2
    exit 2
}
runs=$1
shift
[[ $runs =~ ^[1-9][0-9]*$ ]] || {
    printf 'busy: the number of runs must be 1 or more, not "%s"\n' "$runs" >&2
    exit 2
}

busy=()
command=
trap 'kill "${busy[@]}" ${command:+"$command"}; wait' EXIT
trap 'exit 129' HUP
trap 'exit 130' INT
trap 'exit 143' TERM
for _ in 1 2 3 4; do
    # The kernel ends it if this script is killed and cannot.
    setpriv --pdeathsig KILL sh -c 'while :; do :; done' &
    busy+=("$!")
done

for run in $(seq "$runs"); do
    began=$SECONDS
    # In the background, because a signal does not interrupt the wait for a command in the foreground.
    "$@" &
    command=$!
    status=0
    wait "$command" || status=$?
    command=
    if [ "$status" -ne 0 ]; then
        printf 'busy: run %d of %d FAILED\n' "$run" "$runs"
        exit "$status"
    fi
    printf 'busy: run %d of %d passed in %d s\n' "$run" "$runs" "$((SECONDS - began))"
done
