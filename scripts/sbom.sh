#!/usr/bin/env bash
# Writes what the program is made of, as CycloneDX: every crate that is built in and the macros that they use, none that
# only a build script or a test needs. The same commit gives the same bytes.
#
# usage: scripts/sbom.sh FILE
set -euo pipefail
cd "$(dirname "$0")/.."

# The tool writes next to the manifest of each package of the workspace, whichever is asked for: it gets a copy.
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
git ls-files -z -- '*.rs' '*Cargo.toml' Cargo.lock | tar --create --null --files-from=- | tar --extract --directory "$scratch"
export SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH:-$(git log -1 --format=%ct)}
(cd "$scratch" && "$OLDPWD/.tools/sbom/bin/cargo-cyclonedx" cyclonedx --quiet --format json --spec-version 1.5 \
    --describe binaries --no-build-deps --target "$(rustc -vV | sed -n 's/^host: //p')")
mkdir -p "$(dirname "$1")"
# It also lists optional dependencies of dependencies that cargo leaves out.
cargo tree --locked --package quorate --edges normal --prefix none --format '{p}' >"$scratch/built"
sed "s|path+file://${scratch}[^#]*#|cargo:|" "$scratch/quorate_bin.cdx.json" | python3 -c '
import json, sys

built = {tuple(line.split()[:2]) for line in open(sys.argv[1])}
bill = json.load(sys.stdin)
left_out = {one["bom-ref"] for one in bill["components"] if (one["name"], "v" + one["version"]) not in built}
bill["components"] = [one for one in bill["components"] if one["bom-ref"] not in left_out]
bill["dependencies"] = [one for one in bill["dependencies"] if one["ref"] not in left_out]
for one in bill["dependencies"]:
    if "dependsOn" in one:
        one["dependsOn"] = [other for other in one["dependsOn"] if other not in left_out]
# An empty repository in Cargo.toml is not an address.
for one in [bill["metadata"]["component"], *bill["components"]]:
    if references := [reference for reference in one.pop("externalReferences", []) if reference["url"]]:
        one["externalReferences"] = references
json.dump(bill, sys.stdout, indent=2, ensure_ascii=False)
' "$scratch/built" >"$1"
