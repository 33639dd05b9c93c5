#!/usr/bin/env bash
# Builds today's benchmark with the library and the program of an earlier commit, so that both are measured by one method.
# Prints the value for BENCH_EARLIER.
#
# usage: bench/earlier.sh COMMIT
set -euo pipefail
cd "$(dirname "$0")/.."

commit=$(git rev-parse --verify "${1:?usage: bench/earlier.sh COMMIT}^{commit}")
folder=$PWD/target/bench-earlier/$commit
mkdir -p "$folder"
git archive "$commit" | tar --extract --directory "$folder" --exclude bench
tar --create bench/quorate bench/rivals/src | tar --extract --directory "$folder"

cargo build --release --quiet --manifest-path "$folder/Cargo.toml" --target-dir "$folder/target" \
    --package quorate --package bench-quorate
printf '%s\n' "$folder/target/release/bench-quorate"
