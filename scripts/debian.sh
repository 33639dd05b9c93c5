#!/usr/bin/env bash
# Packs a folder as the Debian package of Quorate, with the scripts of deploy/debian. It changes the folder.
#
# usage: SOURCE_DATE_EPOCH=SECONDS scripts/debian.sh VERSION ROOT PACKAGE      VERSION as Cargo.toml has it
set -euo pipefail

root=$2
# For dpkg 1.0.0-rc.1 is a later revision of 1.0.0, and 1.0.0~rc.1 comes before it.
version=$(sed -E 's/^([0-9.]+)-/\1~/; y/-/./' <<<"$1")
install -D -m 755 --target-directory "$root/DEBIAN" "$(dirname "$0")"/../deploy/debian/*
# Built-Using: the licence of the C library asks for its source (Debian policy 7.8).
cat >"$root/DEBIAN/control" <<CONTROL
Package: quorate
Version: $version
Architecture: $(dpkg --print-architecture)
Maintainer: Quorate
Section: admin
Priority: optional
Installed-Size: $(du --summarize --apparent-size --block-size=1024 "$root/usr" | cut -f 1)
Built-Using: $(dpkg-query --show --showformat='${source:Package} (= ${source:Version})' "libc6-dev:$(dpkg --print-architecture)")
Description: leader election by a majority of independent Redis servers
 Runs a command on one of several machines at a time, and starts it on another
 one when that machine fails. Each leadership has a growing number, a fencing
 token, with which a database can refuse a former leader.
CONTROL
find "$root" -exec touch --no-dereference --date="@$SOURCE_DATE_EPOCH" {} +
# The default level takes three times as long and saves an eighth.
dpkg-deb --build --root-owner-group -Zxz -z2 "$root" "$3" >/dev/null
