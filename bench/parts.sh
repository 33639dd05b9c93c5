#!/usr/bin/env bash
# The parts of the comparison, one after the other so that none disturbs another. Runs inside `rivals with-servers`:
# BENCH_PORTS and BENCH_PIDS name the five servers. Each part prints JSON lines of bench/rivals/src/figure.rs.
#
# usage: bench/parts.sh [PROGRAM:PART[@MS] | CONTENDER[,CONTENDER…][@MS] | GROUP]…      default: all
#   earlier:    a part of quorate: with the build in BENCH_EARLIER; left out without one
#   @MS         with a round trip of so many milliseconds to the servers: for the parts that `deployed` has
#   CONTENDER   takes free locks, in turns with the others of its list: quorate:locks (five servers), quorate:locks-3,
#               quorate:locks-no-wait, quorate:locks-young, quorate:locks-bare, rivals:etcd-locks, rivals:redlock-locks, rivals:redsync
#   locks[@MS]  free locks of Quorate, an earlier commit, etcd and rslock: three minutes, or one at a distance
#   waiters     waiters for one lock, three times: the table has the medians
#   ratios      the comparisons with etcd, rslock and an earlier commit
#   deployed    locks, waiters and handovers at three distances, and bursts of locks
set -euo pipefail

rivals=bench/rivals/target/release/rivals
# In this order, the closest comparisons are between neighbours.
locks=earlier:locks-3,quorate:locks-3,rivals:etcd-locks,quorate:locks-no-wait,earlier:locks-no-wait,quorate:locks,rivals:redlock-locks
more_locks=rivals:redsync,quorate:locks-bare,quorate:locks-young
waiters=(quorate:waiters rivals:etcd-waiters)
hand_overs=(quorate:hand-over rivals:etcd)
# Locks that a burst leaves behind keep the servers busy, so bursts come last.
bursts=(rivals:etcd-burst rivals:redlock-burst quorate:burst)

# Prints the shell command of a part or a contender, or nothing if it is left out.
command_of() {
    case $1 in
    rivals:redsync) echo "bench/rivals/target/rivals-go redsync" ;;
    rivals:etcd-*) echo "$rivals with-etcd bench/rivals/target/rivals-go ${1#*:}" ;;
    go:controllers) echo "scripts/go.sh bench" ;;
    rivals:*) echo "$rivals ${1#*:}" ;;
    quorate:*) echo "target/release/bench-quorate ${1#*:}" ;;
    earlier:*)
        [ -z "${BENCH_EARLIER:-}" ] ||
            printf 'QUORATE_BIN=%q %q %s | sed -u s/Quorate/earlier/\n' "$(dirname "$BENCH_EARLIER")/quorate" "$BENCH_EARLIER" "${1#*:}"
        ;;
    *) printf 'no such part: %s\n' "$1" >&2 && exit 2 ;;
    esac
}

measure() {
    local part name members member line lines command
    for part in "$@"; do
        case $part in
        locks | locks@*)
            measure "$locks${part#locks}"
            continue
            ;;
        waiters)
            for _ in 1 2 3; do
                measure earlier:waiters "${waiters[@]}"
            done
            continue
            ;;
        ratios)
            measure locks "${hand_overs[@]}" quorate:hand-over-3 quorate:waiters@30 quorate:idle-elections
            continue
            ;;
        deployed)
            measure "$locks,$more_locks" locks@2 locks@30 "${waiters[@]}" "${waiters[@]/%/@2}" \
                "${waiters[@]/%/@30}" "${hand_overs[@]/%/@2}" "${hand_overs[@]/%/@30}" "${bursts[@]/%/@30}" "${bursts[@]}"
            continue
            ;;
        esac
        name=${part%@*} lines=()
        IFS=, read -ra members <<<"${name/%burst/locks}"
        for member in "${members[@]}"; do
            line=$(command_of "$member")
            [ -z "$line" ] || lines+=("$line")
        done
        [ ${#lines[@]} -gt 0 ] || continue
        case $name in
        *burst) command=("$rivals" in-bursts "${lines[@]}") ;;
        *,* | *locks* | rivals:redsync) command=("$rivals" in-turns "${lines[@]}") ;;
        *) command=(bash -o pipefail -c "${lines[0]}") ;;
        esac
        [ "$name" = "$part" ] || command=("$rivals" at-distance "${part#*@}" "${command[@]}")
        printf 'measuring at %d s: %s (load average %s)\n' "$SECONDS" "$part" "$(cut -d ' ' -f 1 /proc/loadavg)" >&2
        "${command[@]}"
    done
}

[ $# -gt 0 ] || set -- rivals:bare quorate:election "${hand_overs[@]}" quorate:hand-over-3 rivals:redlock quorate:leases \
    quorate:server-time quorate:exec-start quorate:exec-next quorate:crash quorate:quorum-loss quorate:idle \
    quorate:exec-loss quorate:many quorate:idle-elections quorate:names rivals:wrappers go:controllers deployed
measure "$@"
