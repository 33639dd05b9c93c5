#!/usr/bin/env bash
# Prints a filter for nextest that matches the ignored tests, except for those with `#[ignore = "tier 3"]`.
set -euo pipefail

# With --bench, a test program runs no test, and lists each with its reason. nextest does not know these reasons.
names=$(cargo test --locked --tests -- --bench 2>/dev/null |
    sed -n '/ ignored, tier 3/d; s/^test \([^ ]*\) .* ignored, .*/\1/p' | paste --serial --delimiters='|')
printf 'test(/^(%s)$/)\n' "$names"
