#!/usr/bin/env bash
# Installs the Debian package of target/dist on a machine without a checkout, and has the unit's command run a worker there on one
# of two candidates, against three real Redis servers. The machine is a root with a shell, in namespaces of its own: what runs there
# ends with this script, and its network has nothing but a loopback. Then it tries the other files, upgrades and removes the package,
# and writes all files again: as they are, and with the names that an owner sets.
#
# usage: scripts/test-dist.sh
set -euo pipefail
cd "$(dirname "$0")/.."

dist=$PWD/target/dist

die() {
    printf 'test-dist: %s\n' "$*" >&2
    exit 1
}

if [ "${1:-}" != inside ]; then
    [ -e "$dist/SHA256SUMS" ] || die 'there is nothing to install: make dist'
    scratch=$(mktemp -d)
    trap 'rm -rf "$scratch"' EXIT
    scripts/unshare.sh --net --mount --pid --fork --kill-child --mount-proc "$0" inside "$scratch"
    exit
fi

scratch=$2
root=$scratch/root
worked=$root/var/worked

# A program of this machine with the libraries that it names.
bring() {
    local name file
    for name in "$@"; do
        for file in "$(type -P "$name")" /etc/ld.so.cache $(ldd "$(type -P "$name")" | grep -o '/[^ ]* '); do
            install -D "$file" "$root$file"
        done
    done
}

until_true() { # what, command…
    local what=$1 i
    shift
    for ((i = 0; i < 200; i++)); do
        ! "$@" || return 0
        sleep 0.1
    done
    die "not within 20 s: $what; $(tail -n 20 "$scratch"/*.log)"
}

machine_dpkg() { dpkg --root="$root" --log="$scratch/dpkg-actions.log" "$@" >>"$scratch/dpkg.log"; }

has_worked() { [ "$(wc -l <"$worked")" -eq "$1" ]; }

# What systemd makes of the unit: its variables, and its command for the instance orders-writer.
service() { # log
    local command
    command=$(sed -n 's/^ExecStart=//p' "$root/usr/lib/systemd/system/quorate@.service")
    command=${command//%i/orders-writer}
    command=${command//%I/orders/writer}
    exec chroot "$root" sh -c "set -a; . /etc/quorate/orders-writer.env; exec $command" >"$scratch/$1.log" 2>&1
}

# The same for the agent's unit.
agent_service() {
    local unit=$root/usr/lib/systemd/system/quorate-agent.service variables command
    mapfile -t variables < <(sed -n 's/^Environment=//p' "$unit")
    read -r -a command < <(sed -n 's/^ExecStart=//p' "$unit")
    mkdir -p "$root/run/$(sed -n 's/^RuntimeDirectory=//p' "$unit")"
    exec env "${variables[@]}" chroot "$root" "${command[@]}" >"$scratch/agent.log" 2>&1
}

(cd "$dist" && sha256sum --check --quiet SHA256SUMS)

ip link set lo up
# The package works.
for port in 7001 7002 7003; do
    redis-server --port "$port" --bind 127.0.0.1 --save '' --repl-backlog-ttl 0 --dir "$scratch" >"$scratch/redis-$port.log" &
done

mkdir -p "$root"/{proc,dev,tmp,bin,var/lib/dpkg/{info,updates}}
touch "$root/var/lib/dpkg/status" "$worked"
mount -t proc proc "$root/proc"
mount --rbind /dev "$root/dev"
bring sh sleep
[ -e "$root/bin/sh" ] || ln -s "$(type -P sh)" "$root/bin/sh"
machine_dpkg --install "$dist"/quorate_*.deb

cat >"$root/etc/quorate/quorate.yaml" <<'YAML'
voters:
  - {name: a, url: "redis://127.0.0.1:7001"}
  - {name: b, url: "redis://127.0.0.1:7002"}
  - {name: c, url: "redis://127.0.0.1:7003"}
timing: {ttl: 2s}
YAML
cat >"$root/usr/bin/orders-worker" <<'WORKER'
#!/bin/sh
echo "$QUORATE_TERM $QUORATE_ELECTION $1" >>/var/worked
exec sleep 1000
WORKER
chmod 755 "$root/usr/bin/orders-worker"
printf 'COMMAND="orders-worker incoming"\n' >"$root/etc/quorate/orders-writer.env"

service first &
first=$!
until_true 'the first machine runs the worker' has_worked 1
grep -q ' orders-writer incoming$' "$worked" || die "the election is not named after the instance: $(cat "$worked")"
service second &
second=$!
until_true 'the second machine sees who leads' grep -qs 'leader changed' "$scratch/second.log"
has_worked 1 || die 'both machines run the worker'
kill "$first"
status=0
wait "$first" || status=$?
[ "$status" -eq 143 ] || die "the first machine exited with $status, not with the worker's 143"
until_true 'the second machine takes over' has_worked 2
kill "$second"
sort --check --numeric-sort --unique "$worked" || die "terms do not grow: $(cat "$worked")"

agent_service &
agent=$!
until_true 'the agent listens' grep -qs listening "$scratch/agent.log"
[ "$(stat --format %A "$root/run/quorate/agent.sock")" = srw-rw-rw- ] || die "other users cannot use the agent's socket"
kill "$agent"
wait "$agent" || die "the agent exited with $? at SIGTERM"

# The archive has the same program.
mkdir "$root/opt"
tar --extract --gunzip --file "$(echo "$dist"/quorate-*-linux-*.tar.gz)" --strip-components 1 --directory "$root/opt"
chroot "$root" /opt/bin/quorate version

# The commands of the installation page remove every file of the archive.
mkdir "$scratch/home"
cp --archive "$root/opt" "$scratch/home/.local"
awk -v RS='```' 'sub(/^sh\n/, "") && /^prefix=\$HOME/' docs/start/installation.md | HOME=$scratch/home bash -eu
remaining=$(find "$scratch/home" -not -type d)
[ -z "$remaining" ] || die "the removal leaves $remaining"

# Each command has its page of the manual, and shells complete its name, in the package and in the archive.
commands=$("$root/opt/bin/quorate" --help | sed -n '/^Usage:/,/^Options:/ s/^  \([a-z-]\+\) .*/\1/p')
[ "$(wc -w <<<"$commands")" -gt 10 ] || die "the help names few commands: $commands"
for share in "$root/usr/share" "$root/opt/share"; do
    for file in quorate/alerts.yaml quorate/dashboard.json doc/quorate/docs/README.md; do
        [ -s "$share/$file" ] || die "$share lacks $file"
    done
    # shellcheck disable=SC2016 # Another shell reads the variables.
    completed=$(bash -c '. "$1"; COMP_WORDS=(quorate "") COMP_CWORD=1; _quorate quorate "" quorate; echo " ${COMPREPLY[*]} "' - \
        "$share/bash-completion/completions/quorate")
    for command in $commands; do
        { zgrep --quiet "^\.TH QUORATE-${command^^} 1 " "$share/man/man1/quorate-$command.1"* &&
            [[ $completed = *" $command "* ]] &&
            grep --quiet "^'$command:" "$share/zsh/site-functions/_quorate" &&
            grep --quiet -- "-a \"$command\"" "$share/fish/vendor_completions.d/quorate.fish"; } ||
            die "$share lacks the manual or a completion of $command"
    done
done

# The program has paths of many crates that it is made of: the bill of materials names them all.
python3 -c 'import json, sys
for crate in json.load(open(sys.argv[1]))["components"]: print("{name}-{version}".format(**crate))' \
    "$(echo "$dist"/*.cdx.json)" | sort >"$scratch/billed"
grep --text --only-matching 'registry/src/[^/]*-[0-9a-f]\{16\}/[^/]*/' "$root/opt/bin/quorate" | cut -d / -f 4 | sort --unique >"$scratch/built"
[ "$(wc -l <"$scratch/built")" -gt 50 ] || die "the program has paths of few crates: $(cat "$scratch/built")"
missing=$(comm -13 "$scratch/billed" "$scratch/built")
[ -z "$missing" ] || die "the bill of materials lacks $missing"

# The wheel is among the files that have a checksum, and Python loads it.
wheel=$(grep --only-matching '[^ ]*\.whl$' "$dist/SHA256SUMS") || die 'SHA256SUMS names no wheel'
python3 -m zipfile --extract "$dist/$wheel" "$scratch/wheel"
(cd "$scratch/wheel" && python3 -c 'import quorate; quorate.Voters')

# Each file that has a program has the notices of what the program is made of.
has_notices() { # file, program, more that it says…
    local file=$1 words
    grep --text --only-matching 'registry/src/[^/]*-[0-9a-f]\{16\}/[^/]*/' "$2" | cut -d / -f 4 | sort --unique >"$scratch/crates"
    [ -s "$scratch/crates" ] || die "$2 has no paths of crates"
    missing=$(awk '{ sub(/,$/, "", $2); print $1 "-" $2 }' "$file" | sort | comm -13 - "$scratch/crates")
    [ -z "$missing" ] || die "$file lacks $missing"
    # Next to Rust's own: a crate that only the standard library uses, a crate's notice, and one from a folder of a crate.
    for words in 'The Rust Standard Library' 'miniz_oxide' 'Tokio Contributors' 'fiat-crypto' "${@:3}"; do
        grep --quiet --fixed-strings "$words" "$file" || die "$file does not say: $words"
    done
}
mkdir "$scratch/image"
layer=$(tar --extract --to-stdout --file "$dist"/quorate-*-image-*.tar manifest.json | sed 's/.*"Layers": \["\([^"]*\).*/\1/')
tar --extract --to-stdout --file "$dist"/quorate-*-image-*.tar "$layer" | tar --extract --directory "$scratch/image"
static=('source package glibc' 'GNU LESSER GENERAL PUBLIC LICENSE' 'GCC RUNTIME LIBRARY EXCEPTION')
has_notices "$root/usr/share/doc/quorate/copyright" "$root/usr/bin/quorate" "${static[@]}"
has_notices "$root/opt/share/doc/quorate/LICENSE-THIRD-PARTY" "$root/opt/bin/quorate" "${static[@]}"
has_notices "$scratch/image/usr/share/doc/quorate/LICENSE-THIRD-PARTY" "$scratch/image/quorate" "${static[@]}" 'Mozilla Public License'
has_notices "$scratch"/wheel/*.dist-info/licenses/LICENSE-THIRD-PARTY "$scratch"/wheel/quorate/_native*.so 'pyo3'
for folder in "$root/opt/share/doc/quorate" "$scratch/image/usr/share/doc/quorate" "$scratch"/wheel/*.dist-info/licenses; do
    cmp LICENSE "$folder/LICENSE"
done

# systemd reads every line of the units. It warns of one in the wrong section, and then ignores it.
warnings=$(systemd-analyze verify --root="$root" --man=no --recursive-errors=no quorate@orders.service quorate-agent.service 2>&1) ||
    die "$warnings"
[ -z "$warnings" ] || die "systemd warns: $warnings"
for unit in quorate@ quorate-agent; do
    grep --quiet --line-regexp StartLimitIntervalSec=0 "$root/usr/lib/systemd/system/$unit.service" ||
        die "$unit would stay failed after five quick starts"
done

# Packages of versions in the order of Semantic Versioning have that order for dpkg.
mkdir -p "$scratch/empty/usr"
earlier=0
for version in 0.9.0 1.0.0-alpha 1.0.0-alpha.1 1.0.0-pre-view 1.0.0-rc.2 1.0.0-rc.10 1.0.0 1.0.1-rc.1; do
    SOURCE_DATE_EPOCH=1 scripts/debian.sh "$version" "$scratch/empty" "$scratch/$version.deb"
    later=$(dpkg-deb --field "$scratch/$version.deb" Version)
    dpkg --compare-versions "$earlier" lt "$later" || die "for dpkg $earlier is not before $later"
    earlier=$later
done

# An upgrade stops nothing, and removal stops all instances while the program is still there. A systemd needs cgroups of its own,
# which a user does not get: two scripts stand in for its clients, and write down what the package asks of it.
mkdir -p "$root/run/systemd/system"
for client in systemctl deb-systemd-invoke; do
    cat >"$root/usr/bin/$client" <<'CLIENT'
#!/bin/sh
if [ -e /usr/bin/quorate ]; then echo "installed: $*"; else echo "removed: $*"; fi >>/var/asked
CLIENT
    chmod 755 "$root/usr/bin/$client"
done
machine_dpkg --install "$dist"/quorate_*.deb
diff - "$root/var/asked" <<<'installed: daemon-reload' || die 'an upgrade does more or less than have the unit read again'
rm "$root/var/asked"
machine_dpkg --purge quorate
diff - "$root/var/asked" <<<$'installed: stop quorate@*.service quorate-agent.service\nremoved: daemon-reload' ||
    die 'removal does not stop the workers'
[ -e "$root/etc/quorate/quorate.yaml" ] || die "removal took the operator's configuration"

# The charts have the files that Helm would have packed.
for chart in quorate quorate-sidecar; do
    .tools/chart/bin/helm-4 package "charts/$chart" --destination "$scratch/helm" >/dev/null
    for archive in "$scratch/helm/$chart"-[0-9]*.tgz; do
        diff <(tar --list --file "$archive" | sort) <(tar --list --file "$dist/${archive##*/}" | grep -v '/$' | sort)
    done
done

# All files name the image of the archive.
version=$(sed -n 's/^version = "\(.*\)"$/\1/p' Cargo.toml)
rendered() { .tools/chart/bin/helm-3 template leader "$1/quorate-$version.tgz" --set bundledVoters.enabled=true "${@:2}"; }
chart_image() { rendered "$@" | sed -n 's/^ *image: //p' | tr -d '"' | grep --invert-match valkey | sort --unique; }
names_image() { # folder, the released name or nothing
    local name=${2:-quorate} value
    [[ $(tar --extract --to-stdout --file "$1"/*-image-*.tar manifest.json) = *"\"${2:-docker.io/library/quorate}:$version\""* ]] ||
        die "the archive's image is not $name"
    [ "$(chart_image "$1")" = "$name:$version" ] || die "the chart names $(chart_image "$1"), not $name"
    for value in global.imageRegistry=mirror.test image.registry=mirror.test image.repository=mirror.test/quorate; do
        [ "$(chart_image "$1" --set "$value")" = "mirror.test/quorate:$version" ] || die "the chart does not follow $value"
    done
    [[ $(.tools/chart/bin/helm-3 show values "$1"/quorate-sidecar-*.tgz) = *"repository: $name"$'\n'* ]] ||
        die "the library chart does not name $name"
}
image=$(scripts/release-name.sh image)
names_image "$dist" "$image"
[[ $("$root/opt/bin/quorate" inject --help) = *" ${image:-quorate}:$version]"* ]] || die 'inject has another default image'

umask 077
WHEELS=$dist scripts/dist.sh "$scratch/again" >/dev/null
diff "$dist/SHA256SUMS" "$scratch/again/SHA256SUMS" || die 'written again, the files differ'

# The owner's two settings name the image and the wheel. Only this script's namespace sees the changed files.
set_to() { # file, key, value
    local changed
    changed=$(mktemp --tmpdir="$scratch")
    sed "s|^$2 = .*|$2 = \"$3\"|" "$1" >"$changed"
    mount --bind "$changed" "$1"
}
for name in quorate Quorate 'quorate '; do
    set_to python/pyproject.toml distribution "$name"
    ! scripts/release-name.sh python 2>/dev/null || die "a release may be named '$name' on PyPI"
done
[[ $wheel != quorate-* ]] || grep --quiet '^Classifier: Private ::' "$scratch"/wheel/*.dist-info/METADATA ||
    die 'PyPI would accept the wheel under the name quorate'
set_to python/pyproject.toml distribution some-locks
set_to Cargo.toml repository https://github.com/Some-One/Elections
WHEELS=$dist scripts/dist.sh "$scratch/named" >/dev/null
names_image "$scratch/named" ghcr.io/some-one/elections
[[ $(rendered "$scratch/named" --set injector.enabled=true,image.repository=quorate) = *--image* ]] ||
    die 'the injector would use the released image in place of a local one'
left=$({ zcat "$scratch"/named/*gz && dpkg-deb --fsys-tarfile "$scratch"/named/*.deb; } |
    sed -En "/(image: \"?|--from=)quorate:$version/p")
[ -z "$left" ] || die "the release names the image of a checkout: $left"
python3 -m zipfile --extract "$scratch"/named/some_locks-*.whl "$scratch/renamed"
(cd "$scratch/renamed" && python3 -) <<'END' || die 'the renamed wheel is broken'
import base64, hashlib, importlib.metadata, pathlib, quorate

found = importlib.metadata.distribution("some-locks")
assert found.metadata["Name"] == "some-locks" and "Private ::" not in found.read_text("METADATA")
*files, record = (line.split(",") for line in found.read_text("RECORD").splitlines())
assert files and pathlib.Path(record[0]).exists()
for path, digest, _ in files:
    actual = base64.urlsafe_b64encode(hashlib.sha256(pathlib.Path(path).read_bytes()).digest())
    assert digest == "sha256=" + actual.decode().rstrip("="), path
END
printf 'all files work: the second machine took over\n'
