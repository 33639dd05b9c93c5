#!/usr/bin/env bash
# Runs Rust tests: by cargo-nextest if it is there, which runs all test programs side by side, or else by cargo.
#
# usage: [NEXTEST_CONFIG=FILE] scripts/test.sh TIERS [OPTION OF CARGO…] -- [--skip NAME] [NAME…]
#   TIERS   one or more digits. 1: tests that are not ignored. 2: tests with `#[ignore = "tier 2: …"]`. 3: other ignored tests.
# Exits with 4 if no test is selected, or none for one of the names.
set -euo pipefail
cd "$(dirname "$0")/.."

tiers=$1
shift
targets=(--locked)
while [ "$1" != -- ]; do
    targets+=("$1")
    shift
done
shift

list() { cargo test --quiet "${targets[@]}" -- --list "$@" | sed -n 's/: test$//p' | sort --unique; }

# A test program prints the reason of an ignored test only when it is asked to run that test.
second_tier() { # names of ignored tests, one in each line
    xargs --no-run-if-empty cargo --quiet test "${targets[@]}" -- --format=pretty --color=never --exact <<<"$1" |
        sed -En 's/^test ([^ ]+) .* ignored, tier 2: .*/\1/p' | sort --unique
}

without() { comm -23 <(echo "$1") <(echo "$2"); }

# The listings would compile in silence.
cargo test "${targets[@]}" --no-run
all=$(list "$@")
ignored=$(list --ignored "$@")
declare -A tier
tier[1]=$(without "$all" "$ignored")
tier[2]=$(second_tier "$ignored")
tier[3]=$(without "$ignored" "${tier[2]}")
mapfile -t names < <(for number in 1 2 3; do [[ $tiers != *$number* ]] || echo "${tier[$number]}"; done | grep .)
if [ ${#names[@]} -eq 0 ]; then
    printf 'test: nothing to run here%s\n' "${all:+; the tests that match are in another tier (tests/README.md)}" >&2
    exit 4
fi
# A test that was renamed must not drop out of a list in silence.
while [ $# -gt 0 ]; do
    if [ "$1" = --skip ]; then
        shift
    elif [[ $1 != -* && ${names[*]} != *"$1"* ]]; then
        printf 'test: no test of this target has "%s" in its name\n' "$1" >&2
        exit 4
    fi
    shift
done

PATH=$PATH:$PWD/.tools/nextest/bin
runner=(cargo test)
! type -P cargo-nextest >/dev/null || runner=(cargo nextest run --config-file "${NEXTEST_CONFIG:-.config/nextest.toml}")
# A shell's background job ignores SIGINT and SIGQUIT, and so would all processes of the tests.
exec env --default-signal "${runner[@]}" "${targets[@]}" --no-fail-fast -- --include-ignored --exact "${names[@]}"
