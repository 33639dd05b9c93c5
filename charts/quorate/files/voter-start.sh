#!/bin/sh
# Starts a voter: a server of its own that has no data across a restart (an amnesia either way) and evicts nothing.
# PROGRAM: valkey or redis. SECRETS: a directory with password and, if there is one, previousPassword. KEY_PREFIX: of the elections.
# PORT. NODE_NAME, if known. CERTIFICATE: a directory with tls.crt and tls.key, for TLS alone. SOCKET: one more way in, for the probes.
# MEMORY_LIMIT: of the container, in MiB, if it has one.
# No message has any part of a password.
set -eu

# Sets $password to what candidates read from this key of the Secret (crates/library/host/src/files.rs): the text without a byte-order mark and without
# one line end. It is empty if the key is empty or missing. Fails, with the reason in $problem, if the key holds no usable password.
read_password() { # key
    password=
    [ -e "$SECRETS/$1" ] || return 0
    problem='cannot be read'
    # A shell drops NUL bytes, and line ends at the end of a command's output.
    nuls=$(tr -dc '\000' <"$SECRETS/$1" | tr '\000' 0)
    password=$(tr -d '\000' <"$SECRETS/$1" && echo .) || return 1
    password=${password%.}
    problem='has NUL bytes or is in UTF-16'
    [ -z "$nuls" ] || return 1
    case $password in "$(printf '\377\376')"* | "$(printf '\376\377')"*) return 1 ;; esac
    password=${password#"$(printf '\357\273\277')"}
    password=${password%'
'}
    password=${password%"$(printf '\r')"}
    # A server takes no longer argument from a client that has not logged in.
    problem='is longer than 16384 bytes'
    [ "${#password}" -le 16384 ] || return 1
    problem='has nothing but blanks and line ends'
    case $password in '' | *[![:space:]]*) ;; *) return 1 ;; esac
}
# Bytes, not characters.
LC_ALL=C

# Whether $password is valid UTF-8. The image may have no iconv, so each class of bytes becomes a letter or digit, and sed removes the
# sequences of RFC 3629, section 4.
is_utf8() {
    # Under a CPU limit, the processes below could take longer than a probe may.
    case $password in *[![:print:]]*) ;; *) return 0 ;; esac
    [ -z "$(printf %s "$password" | tr '\001-\177' a | tr '\200-\217' 1 | tr '\220-\237' 2 | tr '\240-\277' 3 |
        tr '\340\355\360\364' EDFG | tr '\302-\337' B | tr '\341-\357' C | tr '\361-\363' H | tr '\300-\377' x |
        sed -E 's/a|(B|E3|D[12]|C[123]|(F[23]|G1|H[123])[123])[123]//g')" ]
}
# Sets $rule to the ACL rule for $password. The rule has a hash: an ACL file has no quoting, so the server would take parts of the
# password for rules, and print them.
hash_password() {
    problem='sha256sum has failed; use an image that has this program'
    rule=$(printf %s "$password" | sha256sum) && rule="#${rule%% *}"
}
# Sets $rules to the ACL rules for the passwords of the Secret. Fails, with the reason and the remedy in $problem, if it is unusable.
read_rules() {
    rules=
    remedy='write the password into it in UTF-8, and nothing else'
    for key in password previousPassword; do
        if ! { read_password "$key" && problem='is not text in UTF-8' && is_utf8; }; then
            problem="the key $key of the Secret $problem; $remedy"
            return 1
        elif [ -n "$password" ]; then
            hash_password || return 1
            rules="$rules $rule"
        elif [ "$key" = password ]; then
            problem='the key password of the Secret is empty or missing; write a password into it'
            return 1
        fi
        remedy='leave it empty, or write the previous password into it in UTF-8, and nothing else'
    done
}
# Sets $mounted to one word that changes with the content of these files.
fingerprint() { # files…
    mounted=
    sums=$(exec sha256sum "$@" 2>&1) || :
    while read -r sum _; do mounted=$mounted$sum; done <<END
$sums
END
}
password_fingerprint() { fingerprint "$SECRETS/password" "$SECRETS/previousPassword"; }
certificate_fingerprint() { fingerprint "$CERTIFICATE/tls.crt" "$CERTIFICATE/tls.key"; }
# An image needs sed anyway, and may lack cp.
copy_certificate() { # from, to: paths without .crt and .key
    sed '' "$1.crt" >"$2.crt" && sed '' "$1.key" >"$2.key"
}
# The probe reads this file for the functions above.
case $0 in *may-vote.sh) return ;; esac

refuse() { # reason and remedy
    echo "the voter does not start: $1" >&2
    exit 1
}
umask 077
# A fingerprint is taken before its files are read, so that the probe notices a change in between.
password_fingerprint
read_rules || refuse "$problem"
printf '%s\n' "$mounted" "$rules" '' >/tmp/loaded-passwords

# The password of the user pod never leaves this container. 64 random lines have about 2,000 letters and digits.
password=$(printf %.48s "$(sed 64q /dev/urandom | tr -dc a-z0-9)")
[ "${#password}" = 48 ] || refuse '/dev/urandom cannot be read; use an image that has sed and tr'
hash_password || refuse "$problem"
echo "$$ $password" >/tmp/pod-login

acl=/tmp/users.acl
rights='+evalsha +script|load +hget +hmget +hset +hdel +hscan +persist +set +get +del +unlink +pttl +pexpire +time +info +publish +subscribe +unsubscribe +ping +hello +select +scan +pubsub|numsub'
{
    printf 'user default off\n'
    printf 'user quorate on%s ~%s:* resetchannels &%s:* %s\n' "$rules" "$KEY_PREFIX" "$KEY_PREFIX" "$rights"
    # Other voters may read the memory, and write nothing.
    printf 'user probe on%s ~%s:memory resetchannels +hmget +info +ping\n' "$rules" "$KEY_PREFIX"
    # The scripts of this pod load changed Secrets, and log in whatever the Secrets hold.
    printf 'user pod on %s ~%s:memory ~%s:stopping resetchannels +hmget +info +ping +set +del +pttl +acl|setuser +config|set\n' \
        "$rule" "$KEY_PREFIX" "$KEY_PREFIX"
} >"$acl"
# INFO shows the name of this empty file, and so candidates know which voters share a node (crates/library/redis/src/location.rs).
configuration=/dev/null
if [ -n "${NODE_NAME-}" ]; then
    # The name of a file has at most 255 bytes.
    configuration=/tmp/quorate-node=$(printf %.240s "$NODE_NAME")
    : >"$configuration"
fi
set -- --port "$PORT"
if [ -n "${CERTIFICATE-}" ]; then
    for key in tls.crt tls.key; do
        [ -s "$CERTIFICATE/$key" ] || refuse "the key $key of the TLS Secret is empty or missing; make it with kubectl create secret tls"
    done
    certificate_fingerprint
    echo "$mounted" >/tmp/loaded-certificate
    # Copies, so that the probe can go back from a renewal that does not work.
    copy_certificate "$CERTIFICATE/tls" /tmp/served
    copy_certificate /tmp/served /tmp/working
    set -- --port 0 --tls-port "$PORT" --tls-cert-file /tmp/served.crt --tls-key-file /tmp/served.key --tls-auth-clients no
fi
[ -z "${SOCKET-}" ] || set -- "$@" --unixsocket "$SOCKET"
# A third is left for fragmentation and the probes.
memory=$((${MEMORY_LIMIT:-96} * 2 / 3))mb
# Without the last option a voter counts as having lost its data an hour after a backup.
exec "$PROGRAM-server" "$configuration" "$@" --bind '*' '-::*' --protected-mode no --aclfile "$acl" --dir /tmp \
    --save '' --appendonly no --maxmemory "$memory" --maxmemory-policy noeviction --tcp-keepalive 60 --repl-backlog-ttl 0
