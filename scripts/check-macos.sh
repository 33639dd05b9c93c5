#!/usr/bin/env bash
# Checks the Rust code of the library and of the Python package for macOS, and that the program refuses to be built for it.
#
# Nothing is linked or run. The C code of ring needs Apple's SDK, so its build script is left out: a check reads none of its output.
set -euo pipefail
cd "$(dirname "$0")/.."

target=aarch64-apple-darwin
# `scripts/tools.sh macos` has reported that.
[ -d "$(rustc --print target-libdir --target "$target")" ] || exit 0

# cargo knows a build script by the `links` of its package.
ring=ring_core_$(sed -n '/^name = "ring"$/{n; s/^version = "\(.*\)"/\1/; s/\./_/gp}' Cargo.lock)_

check() {
    cargo check --locked --target "$target" --config "target.$target.$ring.rustc-link-lib=[]" \
        --package quorate --package quorate-python --lib --no-default-features "$@"
}

check --features quorate/config

# The feature that `cli` turns on, without the minutes that the program's other dependencies would take.
if refusal=$(check --features quorate/config,quorate-host/program 2>&1) || [[ $refusal != *'runs on Linux only'* ]]; then
    printf '%s\ncheck-macos: the program is not refused with its message\n' "$refusal" >&2
    exit 1
fi
