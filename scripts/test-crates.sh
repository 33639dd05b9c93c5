#!/usr/bin/env bash
# Packages the crates that a release publishes, and checks what the packages hold. A project outside the checkout then builds the
# library and the program from them, and takes a lock on three real Redis servers. Nothing is uploaded.
#
# usage: scripts/test-crates.sh [--verify]
#   --verify   cargo also builds each package on its own, as it does before an upload. That compiles all dependencies again.
set -euo pipefail
cd "$(dirname "$0")/.."

die() {
    printf 'test-crates: %s\n' "$*" >&2
    exit 1
}

case $* in
    '') options=(--no-verify --exclude-lockfile) ;;
    --verify) options=() ;;
    *) die 'usage: scripts/test-crates.sh [--verify]' ;;
esac

checkout=$PWD
version=$(sed -n 's/^version = "\(.*\)"$/\1/p' Cargo.toml)
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
project=$scratch/project

# Unlike `cargo publish`, `cargo package` does not skip the members with `publish = false`.
package() {
    local excluded
    mapfile -t excluded < <(cargo metadata --locked --no-deps --format-version 1 | python3 -c '
import json, sys

for member in json.load(sys.stdin)["packages"]:
    if member["publish"] == []:
        print("--exclude=" + member["name"])
')
    # A package lacks the checkout's profile, and debug information would only make its build longer.
    CARGO_PROFILE_DEV_DEBUG=false cargo package --quiet --locked --workspace --allow-dirty --target-dir "$scratch" \
        "${excluded[@]}" "${options[@]}"
}

# With the present time, because cargo compares files by their age and would reuse the last run's build.
unpack() {
    local archive
    mkdir -p "$project/packages"
    for archive in "$scratch"/package/*.crate; do
        tar --extract --gunzip --touch --file "$archive" --directory "$project/packages"
    done
}

check_contents() { # folder of a package
    local name=${1##*/} key
    local expected='^((src|lua)/.*|examples/\w+\.rs|Cargo\.(toml|toml\.orig|lock)|\.cargo_vcs_info\.json|LICENSE|(README|CHANGELOG)\.md)$'
    cmp --silent LICENSE "$1/LICENSE" || die "$name has no licence: run \"ln -s ../../../LICENSE\" in the crate's folder"
    for key in description license repository rust-version; do
        grep -q "^$key = " "$1/Cargo.toml" || die "the manifest of $name has no $key"
    done
    ! find "$1" -type f -printf '%P\n' | grep -vE "$expected" || die "$name has the files above, which its users do not need"
}

# The patches stand in for the registry. The pins, flags, features and profile are the checkout's, to reuse its dependencies.
write_project() {
    local folder
    install -D -m 644 examples/lock.rs "$project/src/main.rs"
    mkdir "$project/src/bin"
    printf 'fn main() { prometheus::register(Box::new(quorate::Metrics::default())).unwrap(); }\n' >"$project/src/bin/metrics.rs"
    cp -R .cargo Cargo.lock rust-toolchain.toml "$project"
    {
        printf '[package]\nname = "quorate-user"\nedition = "2024"\n\n'
        printf '[dependencies]\nquorate = { version = "%s", features = ["test-features", "prometheus-0-14"] }\n' "$version"
        # Its default features, which the checkout leaves out, change the types of that crate for our code, too.
        printf 'prometheus = "0.14"\n'
        printf 'tokio = { version = "1", features = ["macros", "rt-multi-thread", "time"] }\n\n'
        sed -n '/^\[profile.dev\]/,/^$/p' Cargo.toml
        printf '[patch.crates-io]\n'
        for folder in "$project"/packages/*; do
            printf '%s.path = "packages/%s"\n' "$(basename "$folder" "-$version")" "${folder##*/}"
        done
    } >"$project/Cargo.toml"
}

package
unpack
for folder in "$project"/packages/*; do
    check_contents "$folder"
done
write_project

cd "$project"
cargo fetch --quiet --target "$(rustc --print host-tuple)"
# Only intermediate files go to the checkout, under hashes of their own. Its target/debug/quorate stays.
export CARGO_BUILD_BUILD_DIR=$checkout/target CARGO_INCREMENTAL=0
# The servers have a network of their own, and end with their namespace. They start before the build, because new ones grant no lock.
# shellcheck disable=SC2016 # The inner shell expands it.
output=$("$checkout/scripts/unshare.sh" --net --pid --fork --kill-child --mount-proc sh -ec '
    ip link set lo up
    for port in 7001 7002 7003; do
        redis-server --port "$port" --bind 127.0.0.1 --save "" --repl-backlog-ttl 0 >>redis.log &
    done
    cargo build --offline --target-dir target --package quorate-user --package quorate
    target/debug/quorate version >&2
    target/debug/metrics
    timeout 60 target/debug/quorate-user invoice a=redis://127.0.0.1:7001 b=redis://127.0.0.1:7002 c=redis://127.0.0.1:7003')
[[ $output == 'locked: term '*paid*released ]] || die "the project did not take and release its lock: $output"
printf 'test-crates: a project outside the checkout has taken a lock with the packages\n'
