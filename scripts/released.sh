#!/usr/bin/env bash
# Prints the path of the last release's program for tests of upgrades, and builds it first if necessary. It has no Kubernetes support.
#
# usage: scripts/released.sh [--version | --commit]
#   --version   only print its version
#   --commit    only print its commit
# Exits with 3 if the commit is missing: in an unpacked archive, or in a clone without history or network.
set -euo pipefail
cd "$(dirname "$0")/.."

VERSION=0.10.0
REVISION=abd533d0d

find_commit() { git rev-parse --verify --quiet "$REVISION^{commit}" 2>/dev/null; }

if [ "${1:-}" = --version ]; then
    printf '%s\n' "$VERSION"
    exit
fi
commit=$(find_commit) || {
    git fetch --quiet --unshallow 2>/dev/null
    commit=$(find_commit)
} || {
    printf 'released: %s is not in this checkout: clone the repository with its history\n' "$VERSION" >&2
    exit 3
}
if [ "${1:-}" = --commit ]; then
    printf '%s\n' "$commit"
    exit
fi
cache=${XDG_CACHE_HOME:-$HOME/.cache}/quorate/$(uname -m)/released/$commit
program=$cache/quorate
mkdir -p "$cache"
exec 9>"$cache/lock"
flock 9
if ! sha256sum --check --status "$cache/checksum" 2>/dev/null; then
    printf 'released: building %s, once\n' "$VERSION" >&2
    source=$(mktemp -d)
    trap 'rm -rf "$source"' EXIT
    # Cargo knows sources by their age, so they get the present time.
    built=$PWD/target/releases
    mkdir -p "$built"
    exec 8>"$built/lock"
    flock 8
    git archive "$commit" | tar --extract --touch --directory "$source"
    # Compiled as this checkout compiles its dependencies, of which most are the same.
    scripts/dependencies.sh get "$built/debug"
    CARGO_TARGET_DIR=$built CARGO_INCREMENTAL=0 CARGO_PROFILE_DEV_DEBUG=false cargo build --locked --quiet \
        --package quorate --no-default-features --features cli --manifest-path "$source/Cargo.toml" >&2
    install --strip -m 755 "$built/debug/quorate" "$program.new"
    mv "$program.new" "$program"
    sha256sum "$program" >"$cache/checksum"
fi
printf '%s\n' "$program"
