#!/usr/bin/env bash
# Plants bugs in a copy of the working tree, one at a time, and counts the random runs of a workload that find each.
#
# usage: scripts/simulate-planted.sh [PATCH…]
#   PATCH   an output of `git diff`; by default, all in crates/testing/sim/planted
# The variables SEEDS (200), FIRST_SEED (a fresh one) and WORKLOAD (election) choose the runs.
# Exits with 1 if neither a seed nor a fixed scenario finds one of the bugs. The same seeds have to pass without a patch.
set -euo pipefail
cd "$(dirname "$0")/.."

first=${FIRST_SEED:-$(date +%s)0000}
seeds=${SEEDS:-200}
workload=${WORKLOAD:-election}
[ $# -gt 0 ] || set -- crates/testing/sim/planted/*.patch
cargo sim run "$first" "$seeds" "$workload"
folder=$PWD/target/planted
mkdir -p "$folder/tree"
# Cargo could not tell the copy's crates from the real ones, so they get their own folder. The dependencies are the same.
[ -d "$folder/simulation" ] || [ ! -d target/simulation ] || cp -a target/simulation "$folder/"

# Git writes only the files that differ from the last copy, so cargo compiles no more than it has to.
copy_with() ( # patch
    export GIT_INDEX_FILE=$folder/patched.index
    git read-tree HEAD
    git add --all
    git apply --cached "$1"
    tree=$(git write-tree)
    GIT_INDEX_FILE=$folder/tree.index git --work-tree="$folder/tree" read-tree --reset -u "$tree"
)

in_copy=(--locked --quiet --profile simulation --manifest-path "$folder/tree/Cargo.toml" --target-dir "$folder" --package quorate-sim)
missed=0
printf 'from seed %s; the violations are in target/planted/NAME.log\n' "$first"
for patch in "$@"; do
    name=$(basename "$patch" .patch)
    copy_with "$patch"
    cargo build "${in_copy[@]}" --bin quorate-sim
    "$folder/simulation/quorate-sim" run "$first" "$seeds" "$workload" >"$folder/$name.log" || [ $? -eq 1 ]
    sums=$(tail --lines=1 "$folder/$name.log")
    printf '%s: %s\n' "$name" "$sums"
    [[ $sums != [1-9]* ]] || continue
    # Some bugs need an order of events that is too rare for random runs.
    cargo test "${in_copy[@]}" --test runs --no-run
    if cargo test "${in_copy[@]}" --test runs >>"$folder/$name.log" 2>&1; then
        missed=1
    else
        printf '%s: a fixed scenario finds it\n' "$name"
    fi
done
exit "$missed"
