#!/usr/bin/env bash
# Builds the images of the test cluster, target/cluster-images: ours (after `make static`), the last release to upgrade from,
# one with the programs that the chart's voters and the tests' workers need, one in the place of the chart's default for voters,
# BusyBox for the README, and what holds a pod's namespaces. After `scripts/tools.sh monitoring`, also one with those programs.
set -euo pipefail
cd "$(dirname "$0")/../.."

folder=target/cluster-images
tools=(--program sh --program bash --program cat --program sed --program tr --program sha256sum --program sleep --program wget)

image() { # archive, name, more
    python3 scripts/image.py --out "$folder/$1.tar" --name "$2" "${@:3}"
}

# The nodes keep volumes in memory, so the copy of the program counts towards the 64Mi of the container that installs it.
MAX_PROGRAM_MIB=58
if [ "$(stat --format=%s target/static/quorate)" -gt $((MAX_PROGRAM_MIB << 20)) ]; then
    printf 'images: the program has over %d MiB, and pods that copy it would be OOMKilled; try PROFILE=release\n' "$MAX_PROGRAM_MIB" >&2
    exit 1
fi

mkdir -p "$folder"
image pause quorate.test/pause:1 --entry /pause .tools/cluster/bin/pause=/pause
image redis quorate.test/redis:7.0 --program redis-server --program redis-cli --program curl --program setpriv "${tools[@]}"

programs=$(mktemp -d)
ln -s "${QUORATE_TEST_VALKEY_81:-$PWD/.tools/valkey-8.1/valkey-server}" "$programs/valkey-server"
# It speaks the same protocol.
ln -s "$(type -P redis-cli)" "$programs/valkey-cli"
PATH=$programs:$PATH image valkey docker.io/valkey/valkey:8.1 --program valkey-server --program valkey-cli "${tools[@]}"
rm -r "$programs"

busybox=$(type -P busybox)
applets=("$busybox=/bin/"{sh,date,hostname,httpd,sleep,wget})
# Some systems have a static one, which needs no libraries.
! ldd "$busybox" &>/dev/null || applets+=(--program busybox)
image busybox docker.io/library/busybox:1.36.1 "${applets[@]}"

if [ -e .tools/monitoring/installed ]; then
    image monitoring quorate.test/monitoring:1 --entry /bin/prometheus --user 65534:65534 \
        .tools/monitoring/prometheus=/bin/prometheus .tools/monitoring/operator=/bin/operator \
        .tools/monitoring/prometheus-config-reloader=/bin/prometheus-config-reloader
fi

scripts/image.sh "$folder/quorate.tar"

version=$(scripts/released.sh --version)
# Without the repository's history there is none, and the test of an upgrade is left out.
if program=$(scripts/released.sh); then
    # Unlike a real release, this program needs libraries. So its image also stands in for the README's worker.
    image "$version" "docker.io/library/quorate:released-$version" --entry /quorate --user 65532:65532 \
        --program "$program" "$program=/quorate" "${applets[@]}"
else
    [ $? -eq 3 ]
fi
