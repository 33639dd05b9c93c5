#!/usr/bin/env bash
# Builds, checks and measures the modules of go/.
#
# usage: scripts/go.sh compile              what `test` would have to compile first: minutes, the first time
#        scripts/go.sh test [NAME]          formatting, go vet, a build without `replace`, and the tests; needs target/debug/quorate
#        scripts/go.sh bench                controllers with Quorate and with a Lease, as JSON lines; needs target/release/quorate
#        scripts/go.sh advisories           known vulnerabilities in the packages that the modules import; needs a network
set -euo pipefail
cd "$(dirname "$0")/.."

MODULES=(go go/operator go/examples)
# Most tests wait for a lease to expire, so they run at the same time, and so do the modules.
PARALLEL=16

die() {
    printf 'go: %s\n' "$*" >&2
    exit 1
}

PATH=$(go -C go env GOROOT)/bin:$PATH
# Without inlining and debug information, compiling takes a third less time. In the environment, because a test builds the operator.
export GOFLAGS="-buildvcs=false -trimpath '-gcflags=all=-l -dwarf=false' '-ldflags=-s -w'"

with_races() { export CGO_ENABLED=1 GOFLAGS="$GOFLAGS -race"; }

vet() {
    local module
    # Without cgo, and with the clock of other systems.
    CGO_ENABLED=0 GOOS=darwin go -C go vet -race=false .
    for module in "${MODULES[@]}"; do
        go -C "$module" vet -tags bench ./...
    done
}

check() { # pattern of the tests to run
    local module unformatted process running=() status=0
    unformatted=$(gofmt -l go)
    [ -z "$unformatted" ] || die "run gofmt -w on $unformatted"
    [ "$(go -C go list -m all)" = quorate.dev/go ] || die 'the client must have no dependencies'
    vet
    if [ -z "$1" ]; then
        scripts/test-go-modules.sh &
        running+=($!)
    fi
    for module in "${MODULES[@]}"; do
        go -C "$module" test -count=1 -vet=off -parallel "$PARALLEL" -run "$1" ./... &
        running+=($!)
    done
    for process in "${running[@]}"; do
        wait "$process" || status=$?
    done
    return "$status"
}

bench() {
    local rounds=10
    [ "${BENCH_QUICK:-0}" = 0 ] || rounds=1
    QUORATE=${QUORATE:-$PWD/target/release/quorate} CGO_ENABLED=0 go -C go/examples test -count=1 -vet=off -tags bench -timeout 1h \
        -parallel 8 -run TestBench ./trials -rounds "$rounds" -figures "$PWD/target/controllers.jsonl" >&2
    cat target/controllers.jsonl
}

case ${1:-} in
    compile)
        with_races
        vet
        ;;
    test)
        with_races
        check "${2:-}"
        ;;
    bench) bench ;;
    advisories)
        for module in "${MODULES[@]}"; do
            go -C "$module" run golang.org/x/vuln/cmd/govulncheck@v1.11.0 -scan package "${@:2}" ./...
        done
        ;;
    *)
        sed -n '/^# usage/,/^set/{s/^# //p}' "$0" >&2
        exit 2
        ;;
esac
