#!/usr/bin/env bash
# The parts of the comparison, one after the other so that none disturbs another. Runs inside `rivals with-servers`:
# BENCH_PORTS and BENCH_PIDS name the five servers. Each part prints JSON lines of bench/rivals/src/figure.rs.
#
# usage: bench/parts.sh [PROGRAM:PART[@MS] | GROUP]…      default: all
#   earlier:    a part of quorate: with the build in BENCH_EARLIER; left out without one
#   @MS         with a round trip of so many milliseconds to the servers: for the parts that `deployed` has
#   ratios      the comparisons with etcd, rslock and an earlier commit
#   locks       free locks and waiters, three times: the table has the medians
#   deployed    locks, waiters and handovers at three distances, and bursts of locks
set -euo pipefail

rivals=bench/rivals/target/release/rivals
locks=(quorate:locks rivals:etcd-locks rivals:redlock-locks)
waiters=(quorate:waiters rivals:etcd-waiters)
hand_overs=(quorate:hand-over rivals:etcd)
# Locks that a burst leaves behind keep the servers busy, so bursts come last.
bursts=(rivals:etcd-burst rivals:redlock-burst quorate:burst)

measure() {
    local part command
    for part in "$@"; do
        case $part in
        ratios)
            measure "${locks[@]}" {quorate,earlier}:locks-3 "${hand_overs[@]}" quorate:hand-over-3 quorate:waiters@30 quorate:idle-elections
            continue
            ;;
        locks)
            for _ in 1 2 3; do
                measure {quorate,earlier}:locks-3 "${locks[@]}" rivals:redsync earlier:waiters "${waiters[@]}"
            done
            continue
            ;;
        deployed)
            measure "${locks[@]}" "${locks[@]/%/@2}" "${locks[@]/%/@30}" "${waiters[@]}" "${waiters[@]/%/@2}" \
                "${waiters[@]/%/@30}" "${hand_overs[@]/%/@2}" "${hand_overs[@]/%/@30}" "${bursts[@]/%/@30}" "${bursts[@]}"
            continue
            ;;
        esac
        local name=${part%@*} who=Quorate
        case $name in
        rivals:redsync) command=(bench/rivals/target/rivals-go redsync) ;;
        rivals:etcd-*) command=("$rivals" with-etcd bench/rivals/target/rivals-go "${name#*:}") ;;
        go:controllers) command=(scripts/go.sh bench) ;;
        rivals:*) command=("$rivals" "${name#*:}") ;;
        quorate:*) command=(target/release/bench-quorate "${name#*:}") ;;
        earlier:*)
            [ -n "${BENCH_EARLIER:-}" ] || continue
            command=(env "QUORATE_BIN=$(dirname "$BENCH_EARLIER")/quorate" "$BENCH_EARLIER" "${name#*:}")
            who=earlier
            ;;
        *) printf 'no such part: %s\n' "$part" >&2 && exit 2 ;;
        esac
        [ "$name" = "$part" ] || command=("$rivals" at-distance "${part#*@}" "${command[@]}")
        printf 'measuring at %d s: %s (load average %s)\n' "$SECONDS" "${part/:/ }" "$(cut -d ' ' -f 1 /proc/loadavg)" >&2
        "${command[@]}" | sed "s/Quorate/$who/"
    done
}

[ $# -gt 0 ] || set -- rivals:bare quorate:election "${hand_overs[@]}" quorate:hand-over-3 rivals:redlock quorate:leases rivals:redsync \
    quorate:server-time quorate:exec-start quorate:exec-next quorate:crash quorate:quorum-loss quorate:idle \
    quorate:exec-loss quorate:many quorate:idle-elections quorate:names rivals:wrappers go:controllers quorate:locks-3 deployed
measure "$@"
