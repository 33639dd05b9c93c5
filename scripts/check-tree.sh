#!/usr/bin/env bash
# What may not be committed: paths of one machine, hosts of package registries, work left for later, checks that
# cannot fail, targets without help, planted bugs that no longer apply.
set -euo pipefail
cd "$(dirname "$0")/.."

failed=0
refuse() { # message, pattern, paths…
    local message=$1 pattern=$2
    shift 2
    if git grep -nIE -e "$pattern" -- "$@"; then
        printf '^ %s\n\n' "$message" >&2
        failed=1
    fi
}

refuse 'a path of one machine: make it relative, or find it out' \
    '(^|[^[:alnum:]_.-])/(work|root|home)/' . ':!*.lock'
refuse 'the host of a package registry: clients know theirs' \
    '(registry\.npmjs|proxy\.golang|sum\.golang|pythonhoste[d]|pypi\.org/simple|deb\.debian|repo1?\.maven|(static|index)\.crates)\b' . ':!*.lock'
refuse 'left for later: do it, or file it' \
    '\b(tod[o]!|unimplemente[d]!|db[g]!)|\b(TO[D]O|FIXM[E]|XX[X])\b|#\[ignor[e]\]' '*.rs' '*.go' '*.sh' '*.toml' '*.md' Makefile .ci
refuse 'a check that cannot fail' '\|\| *true\b' '*.sh' Makefile .ci
# Examples in doc comments are the users' code.
refuse 'the simulation would not control this: take it from quorate_host' \
    '^ *([^/ ].*)?(tokio::(task::)?spawn\(|getrandom::|RandomState::new)' \
    crates/library/{redis,runtime,steering,api}/src crates/program/{leases,admin}/src ':!*/tests/*'

# `make` alone teaches; a target that it does not name is one that nobody finds.
help=$(make --no-print-directory help)
while read -r target; do
    grep -q "make $target " <<<"$help" || {
        printf 'make help does not name %s\n' "$target" >&2
        failed=1
    }
done < <(sed -n '/ help$/d; s/^\.PHONY: //p' Makefile)

for patch in crates/testing/sim/planted/*.patch; do
    git apply --check "$patch" || {
        printf '%s no longer applies: plant its bug again, and save the output of git diff\n' "$patch" >&2
        failed=1
    }
done

exit "$failed"
