#!/usr/bin/env bash
# Builds the example operator in a project outside the checkout that has no `replace`. A proxy folder serves Quorate's modules in
# the version of Cargo.toml, and the module cache serves all others, so no server is asked.
#
# scripts/go.sh runs it, after it has filled that cache, and with its flags, so that compiled dependencies are reused.
set -euo pipefail
cd "$(dirname "$0")/.."

version=v$(sed -n 's/^version = "\(.*\)"$/\1/p' Cargo.toml)
client=$(go -C go list -m)
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT

# As Go packs a tag: without nested modules, and with the licence of the repository.
serve() { # folder of a module
    local module files served
    module=$(go -C "$1" list -m)
    files=$scratch/files/$module@$version
    served=$scratch/proxy/$module/@v
    mkdir -p "$files" "$served"
    cp -R "$1/." LICENSE "$files"
    find "$files" -mindepth 1 -type d -exec test -e {}/go.mod \; -prune -exec rm -r {} +
    (cd "$scratch/files" && find "$module@$version" -type f) | python3 -c '
import sys, zipfile

with zipfile.ZipFile(sys.argv[2], "w") as archive:
    for name in sys.stdin.read().splitlines():
        archive.write(f"{sys.argv[1]}/{name}", name)
' "$scratch/files" "$served/$version.zip"
    cp "$1/go.mod" "$served/$version.mod"
    printf '{"Version": "%s"}\n' "$version" >"$served/$version.info"
    printf '%s\n' "$version" >"$served/list"
}

# A change of go.mod makes Go read the go.mod of every module in the graph, and a build has not fetched them all.
go -C go/examples mod graph >/dev/null
serve go
serve go/operator
mkdir "$scratch/project"
cp -R go/examples/{go.mod,go.sum,counter} "$scratch/project"
cd "$scratch/project"

GOPROXY=file://$scratch/proxy,file://$(go env GOMODCACHE)/cache/download
# A cache of its own, because Go would keep these files for good as the released version.
export GOPROXY GONOPROXY=none GONOSUMDB='*' GOMODCACHE=$scratch/cache GOFLAGS="${GOFLAGS-} -modcacherw -mod=mod"
# The project names only the operator, whose own go.mod has to lead to the client.
go mod edit -module example.com/counter -dropreplace "$client" -dropreplace "$client/operator" \
    -droprequire "$client" -require "$client/operator@$version"
go build -o manager ./counter 2>&1 | sed '/^go: downloading/d'
printf 'test-go-modules: a project without replace has been built with %s\n' "$(go list -m "$client")"
