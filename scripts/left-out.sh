#!/usr/bin/env bash
# Says what `make test` has left out. The reasons are those that the tests give in `#[ignore = "…"]`.
set -euo pipefail
cd "$(dirname "$0")/.."

printf '\nThese tests have passed. "make test-all" also runs what was left out:\n'
make --no-print-directory help | grep --extended-regexp "^  make ($(sed -n '/^SUITES = /{s///; s/ /|/g; p}' Makefile)) "
printf '\nA test is left to "make test-more" if it\n'
grep --recursive --no-filename --only-matching --perl-regexp '#\[ignore = "\K[^"]*' crates src tests --include='*.rs' |
    sort --unique | sed 's/^/  /'
if [ -s target/not-tested ]; then
    printf '\nSome tests could not try these cases here:\n'
    sort --unique target/not-tested | sed 's/^/  /'
fi
