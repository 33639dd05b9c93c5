#!/usr/bin/env bash
# Runs Rust tests of the workspace: by cargo-nextest if it is there, which runs all test programs side by side, or else by cargo.
#
# usage: scripts/test.sh [OPTION OF CARGO…] -- [--ignored] [--include-ignored] [--skip NAME] [NAME…]
set -euo pipefail
cd "$(dirname "$0")/.."

PATH=$PATH:$PWD/.tools/nextest/bin
runner=(cargo test)
! type -P cargo-nextest >/dev/null || runner=(cargo nextest run)
# A shell's background job ignores SIGINT and SIGQUIT, and so would all processes of the tests.
exec env --default-signal "${runner[@]}" --locked --workspace --no-fail-fast "$@"
