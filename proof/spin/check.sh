#!/usr/bin/env bash
# Searches a model with Spin, once for each row of cases.txt. Fails if a search does not end as its row says.
#
# usage: proof/spin/check.sh [--long] [NAME…]
#   --long   also the rows that take minutes
#   NAME     only that row, and with the shortest sequence of events that leads to what it finds
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)

# Beyond these limits a search is incomplete.
MEGABYTES=3800
STEPS=3000000

die() {
    printf 'spin: %s\n' "$*" >&2
    exit 1
}

is_long=
if [ "${1-}" = --long ]; then
    is_long=yes
    shift
fi
for name in "$@"; do
    awk -v name="$name" '$1 == name && !/^#/ { found = 1 } END { exit !found }' "$here/cases.txt" ||
        die "no row of proof/spin/cases.txt is called $name"
done

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
cp "$here"/*.pml .

# Leaves what the verifier says in `said`. Every step touches shared state, so a partial order reduction would save nothing.
search() { # log2 of the hash table's size, flag of the compiler, setting…
    local table=$1 flag=$2
    shift 2
    rm -f pan "$model.trail"
    spin "${@/#/-D}" -o2 -a "$model" >said || die "Spin refuses the model with $*: $(cat said)"
    cc "$flag" -w -DSAFETY -DNOREDUCE -DNOFAIR -DMEMLIM="$MEGABYTES" -o pan pan.c
    ./pan -n -E -m"$STEPS" -w"$table" >said || printf 'Search not completed: exit code %d\n' $? >>said
}

# The name of the assertion that failed; else `nothing` if the search was complete.
outcome() {
    local name
    for name in two_lead term_falls stale_term witness; do
        if grep -q "assertion violated *!($name)" said; then
            printf '%s\n' "$name"
            return
        fi
    done
    if grep -q 'errors: 0$' said && ! grep -qE 'too small|not completed|out of memory|MEMLIM' said; then
        printf 'nothing\n'
    else
        printf 'incomplete\n'
    fi
}

trace() { # setting…
    search 22 -DBFS TRACE "$@"
    [ -e "$model.trail" ] || die "no trace within $MEGABYTES MB: choose smaller settings"
    spin -DTRACE "${@/#/-D}" -T -B -t "$model" | sed -E '/^(spin|#proc|using|[0-9]+ proc)/d; s/^/    /'
}

passed=0 failed=0
while read -r name run expected rest; do
    case $name in '' | '#'*) continue ;; esac
    case $name in change-*) model=change.pml ;; restart*) model=restart.pml ;; *) model=lease.pml ;; esac
    if [ $# -gt 0 ]; then
        [[ " $* " = *" $name "* ]] || continue
    elif [ "$run" = long ] && [ -z "$is_long" ]; then
        continue
    fi
    read -ra settings <<<"$rest"
    began=$SECONDS
    # Optimising takes longer than a small search.
    case $run in
    small) search 19 -O0 "${settings[@]}" ;;
    short) search 21 -O1 "${settings[@]}" ;;
    long) search 25 -O2 "${settings[@]}" ;;
    *) die "$name: the second column must be small, short or long" ;;
    esac
    found=$(outcome)
    printf '%-34s finds %-10s %9s states %4d s\n' "$name" "$found" "$(awk '/states, stored/ { print $1 }' said)" $((SECONDS - began))
    if [ "$found" = "$expected" ]; then
        passed=$((passed + 1))
    else
        failed=$((failed + 1))
        printf 'FAILED: %s must find %s\n' "$name" "$expected"
        case $found in
        incomplete) cat said ;;
        nothing) ;;
        *) [ $# -gt 0 ] || printf 'To see the sequence of events: make spin CASE=%s\n' "$name" ;;
        esac
    fi
    case $found in nothing | incomplete) ;; *) [ $# -eq 0 ] || trace "${settings[@]}" ;; esac
done <"$here/cases.txt"

printf '%d passed, %d failed\n' "$passed" "$failed"
[ "$failed" -eq 0 ] && [ "$passed" -gt 0 ]
