#!/usr/bin/env bash
# Prints the path of the program as a commit of this repository had it, and builds it first if it is not there: for tests of
# upgrades. It can do everything but speak with Kubernetes.
#
# usage: scripts/released.sh COMMIT
# Exits with 3 where that commit cannot be had: in an unpacked archive, or in a clone without history or network.
set -euo pipefail
cd "$(dirname "$0")/.."

commit_of() { git rev-parse --verify --quiet "$1^{commit}" 2>/dev/null; }

commit=$(commit_of "$1") || {
    git fetch --quiet --unshallow 2>/dev/null
    commit=$(commit_of "$1")
} || {
    printf 'released: %s is not in this checkout: clone the repository with its history\n' "$1" >&2
    exit 3
}
cache=${XDG_CACHE_HOME:-$HOME/.cache}/quorate/$(uname -m)/released/$commit
program=$cache/quorate
mkdir -p "$cache"
exec 9>"$cache/lock"
flock 9
if ! sha256sum --check --status "$cache/checksum" 2>/dev/null; then
    printf 'released: building %s, once\n' "$commit" >&2
    source=$(mktemp -d)
    trap 'rm -rf "$source"' EXIT
    # All releases share one folder for their dependencies. Cargo knows sources by their age, so they get the present time.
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
