#!/usr/bin/env bash
# Measures Quorate and its alternatives in one run: the same machine, the same minutes, the same five Redis servers.
#
# usage: bench/run.sh [PART…]      parts and groups of bench/parts.sh; default: all, in some forty-five minutes
#   BENCH_QUICK=1         few samples, in some three minutes: shows that everything runs, measures little
#   BENCH_RESULTS=FILE    one JSON line a figure (default target/bench.jsonl)
#   BENCH_EARLIER=FILE    the build of an earlier commit to compare with, as bench/earlier.sh prints it
#   BENCH_TURNS=N         turns of each contender for free locks (default 17, and 6 at a distance); a fifth as many long ones
#   BENCH_NAMES=LIST      their names (default one,several,new)
#   BENCH_TASKS=LIST      their tasks at once (default 1,64)
#   BENCH_GROUPS=N        groups of five servers at once, where quorums are lost
#
# One comparison, in half a minute: BENCH_NAMES=several bench/run.sh quorate:locks-3,rivals:etcd-locks
#
# Fails if a leader was told to lead past its validity, and never because a figure is slow.
set -euo pipefail
cd "$(dirname "$0")/.."

results=${BENCH_RESULTS:-target/bench.jsonl}
mkdir -p "$(dirname "$results")"
cargo build --release --locked --quiet --package quorate --package bench-quorate
cargo build --release --locked --quiet --manifest-path bench/rivals/Cargo.toml
go build -C bench/rivals/go -o ../target/rivals-go .

printf 'on %s cores of %s, %s, load average %s\n\n' "$(nproc)" \
    "$(sed -n 's/^model name.*: //p' /proc/cpuinfo | head -n 1)" "$(redis-server --version | sed 's/ sha=.*//')" \
    "$(cut -d ' ' -f 1-3 /proc/loadavg)"
status=0
bench/rivals/target/release/rivals with-servers bench/parts.sh "$@" >"$results" || status=$?
bench/rivals/target/release/rivals table <"$results"
printf '\nthe same for machines: %s\n' "$results"
exit "$status"
