#!/usr/bin/env bash
# Runs some tests of the first two tiers, and compiles only the test programs whose sources have them: `make test TESTS=…`.
#
# usage: scripts/test-named.sh NAME|FOLDER…     a part of a test's name, or the folder of a crate or of a test program
set -euo pipefail
cd "$(dirname "$0")/.."

read -ra ONE_CRATE <<<"$(sed -n 's/^ONE_CRATE = //p' Makefile)"

# The start of a test: its attribute or the macro around it, then other attributes and comments.
TEST_FUNCTION='(#\[(tokio::)?test.*|! \{)\s+((#\[|///).*\s+)*(async )?fn'

# The folder of each test program, except for those that need Helm, a Kubernetes or an optimised build.
programs() {
    printf '%s\n' crates/*/*/src crates/*/*/tests/* proof/tests/short.rs src tests/*/ tests/*.rs | sed 's|/$||' |
        grep --invert-match --line-regexp --extended-regexp 'tests/(chart|cluster|kubernetes)'
}

# Passes on the programs whose sources match.
containing() { # pattern
    local program
    while read -r program; do
        ! grep --recursive --quiet --include='*.rs' --null-data --perl-regexp "$1" "$program" || echo "$program"
    done
}

# The programs that declare each part of the name, as a module or as a test. A part that none declares may come from a macro.
programs_with() { # name
    local found part narrowed
    found=$(programs)
    for part in ${1//::/ }; do
        # A macro of the test kit adds this part.
        [ "$part" != redis_7_0 ] || continue
        narrowed=$(containing "(\bmod|$TEST_FUNCTION) \w*\Q$part\E" <<<"$found")
        found=${narrowed:-$(containing "\Q$part\E" <<<"$found")}
        [ -n "$found" ] || return 0
    done
    echo "$found"
}

run() { # program, name
    local crate targets
    crate=quorate-$(cut -d / -f 3 <<<"$1")
    case $1 in
        src) targets=(--bin quorate) ;;
        tests/*) targets=(--test "$(basename "$1" .rs)") ;;
        proof/*) targets=(--package quorate-proof --test short) ;;
        */src) targets=(--package "$crate" "${ONE_CRATE[@]}" --lib) ;;
        *) targets=(--package "$crate" "${ONE_CRATE[@]}" --test "${1##*/}") ;;
    esac
    printf '=== %s\n' "$1"
    # These tests run the examples.
    [ "$1" != tests/library ] || cargo build --locked --profile test --examples || return
    scripts/test.sh 12 "${targets[@]}" -- "$2"
}

for wanted in "$@"; do
    if [[ $wanted == */* ]]; then
        name=
        found=$(programs | awk -v folder="$(realpath --canonicalize-missing --relative-to=. "$wanted")/" 'index($0 "/", folder) == 1')
    else
        name=$wanted
        found=$(programs_with "$name")
    fi
    has_run=false
    for program in $found; do
        status=0
        run "$program" "$name" || status=$?
        case $status in
            0) has_run=true ;;
            4) ;;
            *) exit "$status" ;;
        esac
    done
    if ! $has_run; then
        printf 'test: no test has run for "%s". Give a part of a name, or the folder of a crate or of a test program.\n' "$wanted" >&2
        printf 'Tests of tier 3, the charts and Kubernetes have other targets, such as "make test-more TESTS=NAME": see tests/README.md.\n' >&2
        exit 1
    fi
done
