#!/usr/bin/env bash
# Runs the example of docs/hosts/docker.md with a real Docker and Compose. The daemon has namespaces and cgroups of its own, and ends
# with this script. No registry is needed: images of this machine's programs stand in for Alpine and Valkey.
# It also runs `inject` from the image, as docs/start/installation.md does.
#
# usage: scripts/test-compose.sh ARCHIVE          as root; the archive is that of `make image`
set -euo pipefail

die() {
    printf 'test-compose: %s\n' "$*" >&2
    exit 1
}

if [ "$1" != inside ]; then
    [ "$(id -u)" -eq 0 ] || die "containers need cgroups, so run this as root"
    scratch=$(mktemp -d -t quorate-compose-XXXXXX)
    trap 'rm -rf "$scratch"; find /sys/fs/cgroup -depth -type d -path "*/${scratch##*/}*" -delete' EXIT
    unshare --net --mount --pid --fork --kill-child --mount-proc "$0" inside "$(realpath "$1")" "$scratch"
    exit
fi

archive=$2 scratch=$3
cd "$(dirname "$0")/.."
PATH=$PWD/.tools/docker/usr/bin:$PWD/.tools/docker/usr/sbin:$PWD/.tools/compose/bin:$PWD/.tools/valkey-8.1:$PATH
export HOME=$scratch DOCKER_HOST=unix:///run/docker.sock COMPOSE_FILE=$PWD/deploy/examples/compose/compose.yaml
# Debian 12 has no buildx.
export DOCKER_BUILDKIT=0

eventually() { # what, command…
    local deadline=$((SECONDS + 90))
    until "${@:2}" >/dev/null 2>&1; do
        [ $SECONDS -lt $deadline ] || die "not within 90 s: $1. $(tail -n 5 "$scratch/docker.log"; docker-compose logs --tail 20)"
        sleep 0.5
    done
}

stand_in() { # name, options of image.py…
    python3 scripts/image.py --out "$scratch/image.tar" --name "$@"
    docker load --quiet --input "$scratch/image.tar"
}

has_logged() { [[ $(docker logs "$1" 2>&1) == *"$2"* ]]; }

has_exited_well() { [ "$(docker inspect --format '{{.State.ExitCode}}' "$1")" = 0 ]; }

installation_block() { # words that it contains
    awk -v RS='```' -v words="$1" 'sub(/^sh\n/, "") && index($0, words)' docs/start/installation.md
}

# Stands in for `kubectl create deployment --dry-run=client`.
kubectl() {
    cat <<'YAML'
apiVersion: apps/v1
kind: Deployment
metadata: {name: billing}
spec:
  replicas: 1
  selector:
    matchLabels: {app: billing}
  template:
    metadata:
      labels: {app: billing}
    spec:
      containers:
      - name: busybox
        image: busybox
        command: [sleep, "3600"]
YAML
}

mkdir "$scratch/etc"
cp --archive /etc/{alternatives,group,ld.so.cache,nsswitch.conf,passwd} "$scratch/etc"
touch "$scratch/etc/resolv.conf"
mount --bind "$scratch/etc" /etc
mount -t tmpfs tmpfs /run
ip link set lo up
dockerd --data-root "$scratch/docker" --cgroup-parent "/${scratch##*/}" --iptables=false --ip6tables=false \
    --storage-driver vfs >"$scratch/docker.log" 2>&1 &
eventually "Docker responds" docker info

docker load --quiet --input "$archive"
# The example names the image of a checkout, and the archive of a release has another name.
loaded=$(docker images --format '{{.Repository}}:{{.Tag}}')
docker tag "$loaded" "quorate:${loaded##*:}"

eval "$(installation_block 'docker run')" </dev/null
[ "$(type -t quorate)" = function ] || die "the installation page does not define the command quorate"
injected=$(eval "$(installation_block '| quorate inject')")
for expected in "image: .*$loaded" 'replicas: 3' /opt/quorate/quorate; do
    grep --quiet "$expected" <<<"$injected" || die "the output of inject lacks '$expected': $injected"
done
printf 'Docker runs inject from the image\n'

stand_in docker.io/library/programs:1 --program sh --program sleep --program wget
printf 'FROM programs:1\nENV PATH=/usr/local/bin:/bin\n' | docker build --quiet --tag alpine:3 -
stand_in docker.io/valkey/valkey:8.1 --program valkey-server

docker-compose up --build --wait --wait-timeout 120
read -r leader term < <(docker-compose exec -T worker quorate wait --timeout 1m </dev/null)
standby=$(docker-compose ps --quiet worker | grep --invert-match "^$leader")
eventually "the leader works" has_logged "$leader" "working in term $term"
! has_logged "$standby" "working in term" || die "both containers work"

docker-compose stop voter-a
has_exited_well billing-voter-a-1 || die "a voter does not stop: $(docker logs billing-voter-a-1 2>&1)"
docker stop "$leader"
has_logged "$leader" "stopped term $term" || die "the worker was not asked to stop"
has_exited_well "$leader" || die "the leader has failed: $(docker logs "$leader" 2>&1)"
eventually "the standby takes over the released lease" has_logged "$standby" '"reason":"released"'
eventually "the standby works" has_logged "$standby" "working in term"

docker start "$leader"
docker kill "$standby"
eventually "the first container takes over after the crash" has_logged "$leader" '"reason":"expired"'
docker-compose down
printf 'Compose runs one worker at a time, through a stop and a crash\n'
