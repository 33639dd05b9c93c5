#!/usr/bin/env bash
# Keeps what takes minutes to make outside of the checkout, for every checkout of this user.
#
# An entry is an archive, named after the pins that it was made from and its own checksum. It appears whole or not at all, so
# several checkouts may read and write at once. A damaged entry is removed when it is read, and the caller makes it again.
#
# usage: scripts/cache.sh get NAME KEY FOLDER           unpack it as FOLDER; fails if there is no such entry
#        scripts/cache.sh put NAME KEY FOLDER [PATH…]   keep FOLDER, or only what these arguments of tar select in it
#        scripts/cache.sh clean                         remove the cache
set -euo pipefail

cache=${XDG_CACHE_HOME:-$HOME/.cache}/quorate
# A home may be shared by machines whose programs differ.
entries=$cache/$(uname -m)
# What is being written: removed however this ends.
new=
trap 'rm -f "$new"' EXIT
# How many entries of a name stay: enough for two branches with different pins.
MAX_ENTRIES=2

say() { printf 'cache: %s\n' "$*" >&2; }

checksum() { sha256sum | cut -d ' ' -f 1; }

get() { # name, key, folder
    local entry
    for entry in "$entries/$1/$2-"*.tar; do
        # None at all, removed by another checkout, or another user's.
        [ -r "$entry" ] || continue
        if [ "$entry" != "$entries/$1/$2-$(checksum <"$entry").tar" ]; then
            say "the entry for $1 is damaged: removed"
            rm -f "$entry"
            continue
        fi
        rm -rf "$3.new"
        mkdir -p "$3.new"
        tar --extract --file "$entry" --directory "$3.new"
        rm -rf "$3"
        mv "$3.new" "$3"
        # The age of an entry counts from its last use.
        touch --no-create "$entry"
        say "took $1 from the cache"
        return
    done
    return 1
}

put() { # name, key, folder, paths
    local folder=$entries/$1 key=$2 from=$3 sum
    shift 3
    [ $# -gt 0 ] || set -- .
    mkdir -p "$folder"
    # What a writer that was killed left behind.
    find "$folder" -name '*.new' -mmin +120 -delete
    new=$(mktemp "$folder/XXXXXX.new")
    sum=$(tar --create --directory "$from" "$@" | tee "$new" | checksum)
    rm -f "$folder/$key-"*.tar
    mv "$new" "$folder/$key-$sum.tar"
    find "$folder" -name '*.tar' -printf '%T@ %p\n' | sort -rn | tail -n "+$((MAX_ENTRIES + 1))" | cut -d ' ' -f 2- |
        xargs --no-run-if-empty --delimiter '\n' rm -f
}

case ${1:-} in
    get | put) "$@" ;;
    clean) rm -rf "$cache" ;;
    *)
        sed -n '/^# usage/,/^set/{s/^# //p}' "$0" >&2
        exit 2
        ;;
esac
