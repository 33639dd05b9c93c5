#!/usr/bin/env bash
# Runs a program in roots without a library that it could use: an empty one, and ones that look up names as Alpine, Debian and
# Fedora do, with modules that end any program that loads them. Does it start, install itself, and find names as a pod has them?
#
# usage: scripts/alone.sh PROGRAM          as root, or where a user may make namespaces
set -euo pipefail

if [ "$1" != inside ]; then
    scratch=$(mktemp -d)
    trap 'rm -rf "$scratch"' EXIT
    "$(dirname "$0")/unshare.sh" --net --mount --pid --fork --kill-child --mount-proc "$0" inside "$1" "$scratch"
    exit
fi

program=$2 scratch=$3

# A name service that knows one name in the cluster, and says of all others that they do not exist.
ip link set lo up
python3 - "$scratch/listens" <<'SCRIPT' &
import socket, sys

server = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
server.bind(("127.0.0.1", 53))
open(sys.argv[1], "w").close()
while True:
    asked, client = server.recvfrom(512)
    end = asked.index(0, 12) + 5
    is_known = asked[12:end - 4] == b"\5voter\5space\3svc\7cluster\5local\0"
    answer = b"\xc0\x0c\0\1\0\1\0\0\0\5\0\4\x7f\0\0\1" if is_known and asked[end - 4:end] == b"\0\1\0\1" else b""
    flags = b"\x81\x80" if is_known else b"\x81\x83"
    server.sendto(asked[:2] + flags + b"\0\1" + bytes([0, len(answer) // 16]) + b"\0\0\0\0" + asked[12:end] + answer, client)
SCRIPT
until [ -e "$scratch/listens" ]; do sleep 0.02; done

printf '__attribute__((constructor)) static void loaded(void) { __builtin_trap(); }\n' |
    cc -shared -fPIC -nostdlib -o "$scratch/module" -x c -

# Nobody listens at that port: the name was found if the refusal is told, and not if the name is.
check() { # root, host, what has to be said
    local said
    said=$(chroot "$1" /shared/quorate check --election x --allow-single-voter --voter "a=redis://$2:1" 2>&1) || [ $? -eq 69 ] || {
        printf 'with "%s" it dies of the name %s\n%s\n' "$hosts" "$2" "$said" >&2
        exit 1
    }
    grep -qi "$3" <<<"$said" || {
        printf 'with "%s" it does not say "%s" of %s:\n%s\n' "$hosts" "$3" "$2" "$said" >&2
        exit 1
    }
}

for hosts in '' 'files dns' 'files myhostname mdns4_minimal [NOTFOUND=return] dns' 'files myhostname resolve [!UNAVAIL=return] dns'; do
    root=$(mktemp --directory --tmpdir="$scratch")
    mkdir "$root"/{etc,lib,proc,shared}
    mount -t proc proc "$root/proc"
    cp "$program" "$root/program"
    printf '127.0.0.1 somewhere\n' >"$root/etc/hosts"
    printf 'search space.svc.cluster.local svc.cluster.local\nnameserver 127.0.0.1\noptions ndots:5\n' >"$root/etc/resolv.conf"
    if [ -n "$hosts" ]; then
        printf 'hosts: %s\n' "$hosts" >"$root/etc/nsswitch.conf"
        for module in myhostname mdns4_minimal resolve; do
            cp "$scratch/module" "$root/lib/libnss_$module.so.2"
        done
    fi
    chroot "$root" /program version
    warned=$(chroot "$root" /program install /shared 2>&1 >/dev/null)
    [ -z "$warned" ] || {
        printf 'it is not static: %s\n' "$warned" >&2
        exit 1
    }
    check "$root" somewhere refused
    check "$root" voter refused
    check "$root" nowhere 'not known'
done
printf 'it runs without a C library and finds names\n'
