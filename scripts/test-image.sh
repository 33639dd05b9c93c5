#!/usr/bin/env bash
# Loads the archive of `make image` with each program for which docs/start/installation.md has a command, and starts Quorate out of it. The
# daemons are in namespaces of their own, with a network, /etc and /run that nobody else sees, and end with this script.
#
# usage: scripts/test-image.sh ARCHIVE          as root, or where a user may make namespaces
set -euo pipefail

if [ "$1" != inside ]; then
    scratch=$(mktemp -d)
    # Podman keeps folders that their owner may not change.
    trap 'chmod --recursive u+w "$scratch"; rm -rf "$scratch"' EXIT
    # The user namespace confines the daemons. In it, root cannot enter another user's home, so they get copies.
    cp "$0" "$scratch/script"
    cp "$1" "$scratch/image.tar"
    docker=$(dirname "$0")/../.tools/docker/usr
    [ ! -d "$docker" ] || cp --recursive "$docker" "$scratch"
    unshare --map-root-user --net --mount --pid --fork --kill-child --mount-proc --wd="$scratch" bash script inside "$scratch"
    exit
fi

scratch=$2
archive=$scratch/image.tar
# scripts/test-dist.sh checks this name.
image=$(tar --extract --to-stdout --file "$archive" manifest.json | sed 's/.*"RepoTags": \["\([^"]*\).*/\1/')
# Client and daemon of one version.
PATH=$scratch/usr/bin:$scratch/usr/sbin:$PATH
export HOME=$scratch XDG_RUNTIME_DIR=/run

die() {
    printf 'test-image: %s\n' "$*" >&2
    exit 1
}

daemon() { # name, command…
    local name=$1 i
    shift
    "$@" >"$scratch/$name.log" 2>&1 &
    for ((i = 0; i < 300; i++)); do
        [ ! -S "/run/$name.sock" ] || return 0
        sleep 0.1
    done
    die "$name does not listen within 30 s: $(tail -n 20 "$scratch/$name.log")"
}

mkdir "$scratch/etc"
cp --recursive /etc/{containers,group,ld.so.cache,nsswitch.conf,passwd} "$scratch/etc"
mount --bind "$scratch/etc" /etc
mount -t tmpfs tmpfs /run
mount -t tmpfs tmpfs /dev/shm

# The archive has two formats.
for format in oci-archive docker-archive; do
    skopeo copy --quiet --insecure-policy "$format:$archive" "dir:$scratch/$format"
    mkdir "$scratch/$format/root"
    find "$scratch/$format" -maxdepth 1 -size +1M -exec tar --extract --directory "$scratch/$format/root" --file {} \;
    chroot "$scratch/$format/root" /quorate version
done

# The program finds the image's authorities: it begins a TLS handshake with a voter, which is a socket that reads one byte.
ip link set lo up
python3 - "$scratch/oci-archive/root" <<'END' || die "the program finds no certificate authorities in the image"
import socket, subprocess, sys

with socket.create_server(("127.0.0.1", 0)) as voter:
    url = f"a=rediss://127.0.0.1:{voter.getsockname()[1]}"
    status = ["/quorate", "status", "--election", "orders", "--allow-single-voter", "--voter", url]
    subprocess.run(["env", "-u", "SSL_CERT_FILE", "-u", "SSL_CERT_DIR", "chroot", sys.argv[1], *status], capture_output=True)
    voter.settimeout(5)
    sys.exit(voter.accept()[0].recv(1) != b"\x16")
END

podman=(podman --root "$scratch/podman" --runroot /run/podman --storage-driver vfs --events-backend none)
"${podman[@]}" load --quiet --input "$archive"
"${podman[@]}" image exists "$image" || die "podman has no $image"

daemon containerd containerd --root "$scratch/containerd" --state /run/containerd --address /run/containerd.sock
ctr=(ctr --address /run/containerd.sock --namespace k8s.io images)
"${ctr[@]}" import --snapshotter native "$archive"
"${ctr[@]}" remove --sync "$image"
# What `kind load image-archive` does on each node.
"${ctr[@]}" import --all-platforms --digests --snapshotter native - <"$archive"
listed=$("${ctr[@]}" list --quiet)
grep --quiet --line-regexp "$image" <<<"$listed" || die "containerd has no $image, but: $listed"

daemon docker dockerd --data-root "$scratch/docker" --host unix:///run/docker.sock --containerd /run/containerd.sock \
    --bridge none --iptables=false --ip6tables=false --ip-forward=false --storage-driver vfs
docker --host unix:///run/docker.sock load --quiet --input "$archive"
docker --host unix:///run/docker.sock image inspect "$image" >/dev/null
printf 'skopeo, Podman, containerd and Docker load the image\n'
