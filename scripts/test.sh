#!/usr/bin/env bash
# Runs Rust tests of the workspace: by cargo-nextest if it is there, which runs all test programs side by side, or else by cargo.
#
# usage: [NEXTEST_CONFIG=FILE] scripts/test.sh [OPTION OF CARGO…] -- [--ignored] [--include-ignored] [--skip NAME] [NAME…]
set -euo pipefail
cd "$(dirname "$0")/.."

die() {
    printf 'test: %s\n' "$*" >&2
    exit 1
}

PATH=$PATH:$PWD/.tools/nextest/bin
if type -P cargo-nextest >/dev/null; then
    runner=(cargo nextest run --config-file "${NEXTEST_CONFIG:-.config/nextest.toml}")
else
    runner=(cargo test)
    # Unlike nextest, cargo succeeds if it has run no test.
    listed=$(cargo test --quiet --locked --workspace "$@" --list)
    [[ $listed == *': test'* ]] || die 'no test of this target has that in its name; "make" lists the other targets'
    if [[ " $* " != *' --ignored '* && " $* " != *' --include-ignored '* ]]; then
        ignored=$(cargo test --quiet --locked --workspace "$@" --list --ignored)
        [ "$listed" != "$ignored" ] || die 'all tests with that in their names are left to "make test-more"'
    fi
fi
# A shell's background job ignores SIGINT and SIGQUIT, and so would all processes of the tests.
exec env --default-signal "${runner[@]}" --locked --workspace --no-fail-fast "$@"
