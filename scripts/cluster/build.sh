#!/usr/bin/env bash
# Builds the programs of a Kubernetes from Go modules, or takes them out of the cache: .tools/cluster/VERSION-KEY, and
# .tools/cluster/bin leads there. The key is what is pinned and how it is built, so that a change is another folder. Seven minutes
# of two cores where there is neither.
#
# usage: scripts/cluster/build.sh
set -euo pipefail
cd "$(dirname "$0")/../.."

PROGRAMS=$PWD/scripts/cluster/programs
KUBERNETES=$(sed -n 's/^[a-z[:blank:]]*k8s.io\/kubernetes \(v[^ ]*\).*/\1/p' "$PROGRAMS/go.mod")

say() { printf 'cluster: %s\n' "$*"; }

die() {
    printf 'cluster: %s\n' "$*" >&2
    exit 1
}

# Clients and Helm misbehave with a server that does not know its version.
stamp() {
    local version=${KUBERNETES#v} flag=k8s.io/component-base/version
    local major=${version%%.*} minor=${version#*.}
    printf -- '-s -w -X %s.gitVersion=v%s -X %s.gitMajor=%s -X %s.gitMinor=%s' \
        "$flag" "$version" "$flag" "$major" "$flag" "${minor%%.*}"
}

# A sign of life every half minute: the compiler says nothing for long.
heartbeat() {
    local began=$SECONDS
    while sleep 30; do say "still building, $((SECONDS - began)) s so far"; done
}

# All in one command: while one program is linked, which takes one core, others are compiled.
# Without inlining and debug information, compiling takes a third less time.
build() { # folder
    local began=$SECONDS pulse status=0
    scripts/tools.sh golang
    say "building Kubernetes $KUBERNETES"
    heartbeat 9>&- &
    pulse=$!
    CGO_ENABLED=0 go build -C "$PROGRAMS" -trimpath -gcflags 'all=-l -dwarf=false' -ldflags "$(stamp)" -o "$1/" ./dns \
        k8s.io/kubernetes/cmd/{kube-apiserver,kubectl,kube-controller-manager,kube-scheduler,kube-proxy,kubelet} ||
        status=$?
    kill "$pulse"
    [ "$status" -eq 0 ] || die "Kubernetes could not be built; the compiler's words are above"
    cc -static -Os -s -o "$1/pause" scripts/cluster/pause.c
    say "built Kubernetes in $((SECONDS - began)) s"
}

KEY=$(declare -f stamp build | cat - "$PROGRAMS"/{go.mod,go.sum,dns/main.go} scripts/cluster/pause.c | sha256sum)
KEY=$KUBERNETES-${KEY:0:12}
FOLDER=$PWD/.tools/cluster/$KEY

# One build at a time; the next one finds everything there.
mkdir -p .tools/cluster
exec 9>.tools/cluster/lock
flock 9
if [ ! -d "$FOLDER" ] && ! scripts/cache.sh get kubernetes "$KEY" "$FOLDER"; then
    rm -rf "$FOLDER.new"
    mkdir "$FOLDER.new"
    build "$FOLDER.new"
    mv "$FOLDER.new" "$FOLDER"
    scripts/cache.sh put kubernetes "$KEY" "$FOLDER" || say 'not kept for the next time; the reason is above'
fi
ln -sfn "$KEY" .tools/cluster/bin
