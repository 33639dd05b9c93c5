#!/usr/bin/env bash
# Shares cargo's compiled dependencies between checkouts, through the cache.
#
# Only packages of the registry: cargo knows them by version, features and profile, wherever the checkout is. What is compiled from
# the checkout itself stays out, because cargo compares those files by their age, which means nothing in another checkout.
#
# usage: scripts/dependencies.sh get [FOLDER]    before the first build in a checkout; later it does nothing
#        scripts/dependencies.sh put             after a build; does nothing if the cache has them all
set -euo pipefail
cd "$(dirname "$0")/.."

# Without Cargo.lock: cargo compiles the packages whose pins have changed, and the others still serve.
key=$(sed -n '/^\[profile.dev\]/,/^$/p' Cargo.toml | cat - rust-toolchain.toml .cargo/config.toml | sha256sum | cut -c 1-16)
built=${2:-target/debug}
# The key, and how many packages the entry has: it grows with each kind of build, of which `make lint` is another than `make test`.
mark=$built/cached
OURS='build/*quorate*'

# Prints the key and the size of what is compiled. A package has a folder, with one inside for each way in which it was compiled.
state() { printf '%s %s\n' "$key" "$(find "$built/build" -mindepth 2 -maxdepth 2 -not -path "$built/$OURS/*" | wc -l)"; }

get() {
    [ ! -d "$built" ] || return 0
    mkdir -p "$(dirname "$built")"
    ! scripts/cache.sh get dependencies "$key" "$built" || state >"$mark"
}

put() {
    [ ! -e "$mark" ] || [ "$(state)" != "$(cat "$mark")" ] || return 0
    # cargo's own lock: another build in this checkout must not write while the files are read.
    exec 8>>"$built/.cargo-build-lock"
    flock 8
    if scripts/cache.sh put dependencies "$key" "$built" --anchored --no-wildcards-match-slash --exclude="$OURS" build; then
        state >"$mark"
    else
        printf 'the compiled dependencies are not kept for the next time\n' >&2
    fi
}

case ${1:-} in
    get | put) "$1" ;;
    *)
        sed -n '/^# usage/,/^set/{s/^# //p}' "$0" >&2
        exit 2
        ;;
esac
