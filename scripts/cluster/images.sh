#!/usr/bin/env bash
# Builds the images of the test cluster, target/cluster-images: ours (after `make static`), the released one to upgrade from,
# one with the programs that the chart's voters and the tests' workers need, one in the place of the chart's default for voters, and
# what holds a pod's namespaces.
#
# usage: scripts/cluster/images.sh [pause] [redis] [valkey] [quorate] [released]
set -euo pipefail
cd "$(dirname "$0")/../.."

folder=target/cluster-images
tools=(--program sh --program bash --program cat --program sed --program tr --program sha256sum --program sleep --program wget)

image() { # archive, name, more
    python3 scripts/image.py --out "$folder/$1.tar" --name "$2" "${@:3}"
}

mkdir -p "$folder"
[ $# -gt 0 ] || set -- pause redis valkey quorate released
for which in "$@"; do
    case $which in
        pause) image pause quorate.test/pause:1 --entry /pause .tools/cluster/bin/pause=/pause ;;
        redis)
            image redis quorate.test/redis:7.0 --program redis-server --program redis-cli --program curl --program setpriv "${tools[@]}"
            ;;
        valkey)
            programs=$(mktemp -d)
            ln -s "${QUORATE_TEST_VALKEY_81:-$PWD/.tools/valkey-8.1/valkey-server}" "$programs/valkey-server"
            # It speaks the same protocol.
            ln -s "$(type -P redis-cli)" "$programs/valkey-cli"
            PATH=$programs:$PATH image valkey docker.io/valkey/valkey:8.1 --program valkey-server --program valkey-cli "${tools[@]}"
            rm -r "$programs"
            ;;
        quorate) scripts/image.sh "$folder/quorate.tar" ;;
        released)
            # Without the repository's history there is none, and the test of an upgrade is left out.
            if program=$(scripts/released.sh 8712a15); then
                strip --strip-debug -o target/released "$program"
                image released docker.io/library/quorate:8712a15 --entry /quorate --user 65532:65532 \
                    --program "$PWD/target/released" target/released=/quorate
            else
                [ $? -eq 3 ]
            fi
            ;;
    esac
done
