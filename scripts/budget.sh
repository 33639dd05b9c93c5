#!/usr/bin/env bash
# Reports the CPU time of a tier of tests in cold builds of the demo on this machine. A budget never fails a run.
#
# usage: scripts/budget.sh calibrate COMMAND…      run the demo's build, and record its CPU time if nothing was compiled before
#        scripts/budget.sh run BUDGET COMMAND…     run a command, and report its CPU time
#        scripts/budget.sh report BUDGET SECONDS   report a CPU time that the caller has measured
set -euo pipefail
cd "$(dirname "$0")/.."

RECORD=${XDG_CACHE_HOME:-$HOME/.cache}/quorate/cold-build-seconds

# Of the children that this script has waited for: cutime and cstime in proc(5).
cpu_seconds() { sed 's/.*) //' /proc/$$/stat | awk -v hertz="$(getconf CLK_TCK)" '{ print int(($14 + $15) / hertz) }'; }

calibrate() {
    [ ! -d "${CARGO_TARGET_DIR:-target}/debug" ] || exec "$@"
    "$@"
    { mkdir -p "${RECORD%/*}" && cpu_seconds >"$RECORD"; } || printf 'budget: the time of this build is not recorded\n' >&2
}

run() {
    "${@:2}"
    report "$1" "$(cpu_seconds)"
}

report() {
    if grep --quiet --no-messages '^[1-9]' "$RECORD"; then
        awk -v budget="$1" -v used="$2" \
            '{ printf "CPU time: %d s, or %.1f cold builds of the demo (%d s each); budget: %s\n", used, used / $1, $1, budget }' "$RECORD"
    else
        printf 'CPU time: %d s; budget in cold builds of the demo: %s (this machine has not measured one: see tests/README.md)\n' "$2" "$1"
    fi
}

case ${1:-} in
    calibrate | run | report) "$@" ;;
    *)
        sed -n '/^# usage/,/^set/{s/^# //p}' "$0" >&2
        exit 2
        ;;
esac
