#!/bin/sh
# Ends with 0 when this voter may vote. A voter that has lost its data is not Ready until it has rejoined, so that neither a
# rolling restart nor a drain takes a second one away meanwhile. As the readiness probe, the script also loads changed Secrets.
# PROGRAM, SECRETS, KEY_PREFIX, PORT, SOCKET, CERTIFICATE as in start.sh.
# FORGOTTEN_AFTER: in so many seconds the lease of any former leader has ended.
# VOTERS: host:port of each voter, in the order of their names; SELF: of this one.
# VOTER_HOST: of another voter, to ask that one.
# VOTERS_USER, TLS_CA, TLS_CERT, TLS_KEY, TLS_SERVER_NAME: how to reach voters that run elsewhere, and may lack the user probe.
# For the liveness probe and before-stop.sh it takes an argument:
#   responds                        ends with 0 when the server responds, whatever the passwords are
#   unused                          ends with 0 when no candidate is connected
#   stays                           ends with 0 when the voter may vote, and has not announced its stop
#   announce-stop, withdraw-stop    tell the other voters that this one stops, or that it does not yet
set -eu
# shellcheck source=charts/quorate/files/voter-start.sh
. "${0%may-vote.sh}start.sh"
# Replaces the shell with a client, so that a signal to a background job reaches it.
exec_client() { # host:port, arguments…
    address=$1
    shift
    if [ -n "${SOCKET-}" ] && [ "$address" = "$SELF" ]; then exec "$PROGRAM-cli" -s "$SOCKET" "$@"; fi
    [ -z "${TLS_CA-}" ] || set -- --tls --cacert "$TLS_CA" --sni "${TLS_SERVER_NAME:-${address%:*}}" "$@"
    [ -z "${TLS_CERT-}" ] || set -- --cert "$TLS_CERT" --key "$TLS_KEY" "$@"
    exec "$PROGRAM-cli" -h "${address%:*}" -p "${address##*:}" "$@"
}
asked=${VOTER_HOST:-127.0.0.1}:$PORT
if [ -n "${SOCKET-}" ] && [ -z "${VOTER_HOST-}" ]; then asked=$SELF; fi
if [ "${1-}" = responds ]; then
    case $(exec_client "$asked" ping 2>&1) in *NOAUTH*) exit 0 ;; *) exit 1 ;; esac
fi
ask_as() { (exec_client "$asked" --no-auth-warning --user "$@"); }
ask() { ask_as "$reader" "$@"; }
# Sets $state to all that the probe needs from the server. Starting processes is most of the probe's CPU time, so one client sends
# all commands, and the shell parses the responses.
read_state() {
    state=$(exec_client "$asked" --no-auth-warning --user "$reader" 2>&1 <<END
ping
hmget $KEY_PREFIX:memory :instance :waited :age :told :lost :floor
info server
info stats
END
    ) || return 1
    case $state in PONG*pubsub_channels:*) ;; *) return 1 ;; esac
}
logs_in_as_pod() {
    [ -z "${VOTER_HOST-}" ] && [ -e /tmp/pod-login ] && read -r server_pid password </tmp/pod-login || return 1
    export REDISCLI_AUTH="$password"
    read_state
}
response='the Secret has no usable password'
logs_in_with() { # key
    read_password "$1" && [ -n "$password" ] || return 1
    export REDISCLI_AUTH="$password"
    response=$(ask ping 2>&1) && [ "$response" = PONG ]
}
reader=pod
writer=pod
if ! logs_in_as_pod; then
    # Another voter, or a server that an earlier chart has started. Either may not have the new password yet.
    reader=${VOTERS_USER:-probe}
    writer=quorate
    if ! logs_in_with password && ! logs_in_with previousPassword; then
        echo "cannot log in: $response"
        exit 1
    fi
fi

# Writes into the server's log, because nobody sees the output of a probe that succeeds.
log() { echo "quorate: $1" >>"/proc/$server_pid/fd/1" || :; }

# Kubelets bring a Secret to their pods up to two minutes apart. Until then, candidates have only a replaced password.
REPLACED_PASSWORD_SECONDS=180

# /tmp/loaded-passwords has three lines: the fingerprint of the Secret, its rules, and END#HASH for each replaced password.
# The file is written last, so the next probe repeats the work of one that has failed or timed out.
follow_passwords() {
    { read -r seen; read -r loaded; read -r replaced; } </tmp/loaded-passwords
    password_fingerprint
    first_end=${replaced%%#*}
    if [ "$mounted" != "$seen" ]; then
        if read_rules; then
            event='loaded the passwords of the changed Secret'
        else
            event="the voter keeps its passwords, but its next start would fail: $problem"
            rules=$loaded
        fi
    elif [ -n "$replaced" ] && [ "$first_end" -le "$clock" ]; then
        event='a replaced password is no longer accepted'
        rules=$loaded
    else
        return 0
    fi
    for rule in $loaded; do
        case $rules in *"$rule"*) ;; *) replaced="$replaced $((clock + REPLACED_PASSWORD_SECONDS))$rule" ;; esac
    done
    accepted=$rules
    kept=
    for entry in $replaced; do
        [ "${entry%#*}" -gt "$clock" ] || continue
        accepted="$accepted #${entry#*#}"
        kept="$kept $entry"
    done
    # ACL LOAD would close the candidates' connections.
    for user in quorate probe; do
        [ -n "$rules" ] && [ "$(echo "acl setuser $user resetpass $accepted" | ask)" = OK ] || return 1
    done
    printf '%s\n' "$mounted" "$rules" "$kept" >/tmp/loaded-passwords
    log "$event"
}

# A refused certificate may become usable: its authority may arrive later, or its validity may begin.
CERTIFICATE_RETRY_SECONDS=60

# The server accepts an expired certificate, and a key of another type. Only a handshake shows that clients can connect.
load_certificate() { # path without .crt and .key
    copy_certificate "$1" /tmp/served || return 1
    # The server reads the key again, too. Redis 6.2 takes only one setting at a time.
    [ "$(ask config set tls-cert-file /tmp/served.crt)" = OK ] || return 1
    if [ -n "${TLS_CA-}" ]; then set -- --cacert "$TLS_CA"; else set -- --insecure; fi
    [ "$("$PROGRAM-cli" --tls "$@" -p "$PORT" --user pod ping 2>&1)" = PONG ]
}

# /tmp/loaded-certificate has the fingerprint of the Secret and, if that was unusable, when to try it again.
follow_certificate() {
    read -r seen retry_at </tmp/loaded-certificate
    certificate_fingerprint
    if [ "$mounted" = "$seen" ] && { [ -z "$retry_at" ] || [ "$clock" -lt "$retry_at" ]; }; then return 0; fi
    # If this probe times out, the next one loads the Secret, even if that has been put back meanwhile.
    echo loading >/tmp/loaded-certificate
    if load_certificate "$CERTIFICATE/tls"; then
        copy_certificate /tmp/served /tmp/working
        echo "$mounted" >/tmp/loaded-certificate
        log 'loaded the certificate of the changed Secret'
    else
        load_certificate /tmp/working
        echo "$mounted $((clock + CERTIFICATE_RETRY_SECONDS))" >/tmp/loaded-certificate
        log "the voter keeps its certificate until it restarts: the TLS Secret needs a valid tls.crt of the candidates' CA, with its tls.key"
    fi
}

stopping=$KEY_PREFIX:stopping
case ${1-} in
# The key ends with the server, or with the grace period of a stop that did not happen.
announce-stop) [ "$(ask_as "$writer" set "$stopping" 1 ex $((PATIENCE + 10)))" = OK ]; exit ;;
withdraw-stop) ask_as "$writer" del "$stopping"; exit ;;
stays) [ "$(ask_as "$writer" pttl "$stopping")" = -2 ] || exit 1 ;;
'')
    if [ "$writer" = pod ]; then
        IFS=. read -r clock _ </proc/uptime
        follow_passwords || :
        [ -z "${CERTIFICATE-}" ] || follow_certificate || :
    fi
    ;;
esac

if [ "$writer" != pod ] && ! read_state; then
    echo "cannot read the voter: $state"
    exit 1
fi
# `read` would make a system call for each byte. Each line of INFO ends with a carriage return.
set -f
for line in $state; do
    case $line in
    uptime_in_seconds:*) line=${line%?} && uptime=${line#*:} ;;
    server_time_usec:*) line=${line%?} && now=${line#*:} ;;
    run_id:*) line=${line%?} && run=${line#*:} ;;
    pubsub_channels:*) line=${line%?} && listened_to=${line#*:} ;;
    esac
done
set +f
if [ "${1-}" = unused ]; then
    [ "$listened_to" = 0 ]
    exit
fi
# How many seconds ago the memory of an instance began, by the server's clock.
age() { began=${1#* }; began=${began%% *}; echo $(((now - ${began:-$now}) / 1000000)); }

# Writes into /tmp/may-vote-NUMBER-KEY what each voter shows within a second. A request to a node that is gone may hang.
ask_all() {
    printf 'hmget %s:memory :voter :voters\ninfo stats\n' "$KEY_PREFIX" >/tmp/may-vote-commands
    requests=
    for key in password previousPassword; do
        read_password "$key" || password=
        number=0
        for voter in $VOTERS; do
            number=$((number + 1))
            [ "$voter" != "$SELF" ] || own_number=$number
            : >"/tmp/may-vote-$number-$key"
            [ -n "$password" ] || continue
            REDISCLI_AUTH=$password exec_client "$voter" --user "${VOTERS_USER:-probe}" \
                </tmp/may-vote-commands >"/tmp/may-vote-$number-$key" 2>/dev/null &
            requests="$requests $!"
        done
    done
    # shellcheck disable=SC2086 # One word for each request.
    {
        (sleep 1 && kill $requests) &
        wait $requests
        kill $!
    } >/dev/null 2>&1 || :
}

# Whether the voter that has shown this is in its own list of voters, and that list is long enough to have this one.
lists_this_one() { # file
    { read -r name && read -r _ names; } <"$1"
    case ",$names," in *[,\>]"$name"[,\>]*) ;; *) return 1 ;; esac
    commas=$(echo "${names%%>*}" | tr -dc ,)
    [ "$own_number" -le $((${#commas} + 1)) ]
}

# After so long, a DNS with the usual cache of 30 s has led any candidate to this voter.
DNS_SECONDS=45

# Whether candidates may need this voter although none has reached it, as while the DNS has its former address. Says why.
is_missed() {
    # The stop hook asks only while it has candidates itself.
    [ -z "${VOTER_HOST-}" ] || return 0
    # A voter that a change adds is in no list yet.
    case " ${VOTERS-} " in *" ${SELF-none} "*) ;; *) return 1 ;; esac
    [ ! -e "/tmp/unused-$run" ] || return 1
    cause='the DNS may still have its former address'
    [ -z "${SOCKET-}" ] || cause="check that $SELF leads here, and the certificate"
    ask_all
    has_response=
    # The voters on which no candidate relies together with this one. The first is this one.
    idle=1
    number=0
    for voter in $VOTERS; do
        number=$((number + 1))
        for shown in "/tmp/may-vote-$number-"*; do
            channels=$(sed -n 's/^pubsub_channels:\([0-9]*\).*/\1/p' "$shown")
            [ -n "$channels" ] || continue
            if [ "$channels" != 0 ] && lists_this_one "$shown"; then
                echo "candidates use $name, and have not reached this voter; $cause"
                return 0
            fi
            has_response=yes
            [ "$voter" = "$SELF" ] || idle=$((idle + 1))
            break
        done
    done
    if [ -z "$has_response" ]; then
        echo "no voter responds under its name, not even this one; check the cluster's DNS"
        return 0
    fi
    if [ $((idle * 2)) -le "$number" ]; then
        # Voters that cannot start must not keep the StatefulSet from replacing them.
        [ "$uptime" -lt $((FORGOTTEN_AFTER + DNS_SECONDS)) ] || return 1
        echo "too few voters respond to tell whether candidates use them"
        return 0
    fi
    # Candidates that start later reach all voters together.
    : >"/tmp/unused-$run"
    return 1
}

# Ends the probe for a voter that cannot vote. Candidates listen for releases: if there are none, nobody could let it rejoin.
cannot_vote() { # reason
    if [ "$uptime" -ge "$FORGOTTEN_AFTER" ] && [ "$listened_to" = 0 ]; then
        is_missed || exit 0
    else
        echo "$1"
    fi
    exit 1
}

# After PONG, each field has a line, which is empty if the field is missing.
{ read -r _; read -r instance; read -r waited; read -r marked; read -r told; read -r lost; read -r floor; } <<END || :
${state%%# Server*}
END
if [ -n "$instance" ]; then
    if [ -z "$floor" ]; then
        # A quorum of running voters gives it a floor within a ttl. So there is none, nobody can lead, and a voter that is not Ready
        # would only keep the StatefulSet from replacing the ones that cannot start.
        [ "$(age "$instance")" -ge $((3 * FORGOTTEN_AFTER)) ] && exit 0
        cannot_vote "joining: the memory has no floor yet"
    fi
    # Its age is what candidates have counted, or what marks prove. The time of an unused server counts for locks only.
    [ "${marked:-0}" -le "$waited" ] || waited=$marked
    # It has to outlast the leaders whose records it may have lost, and the ttl of this release.
    told=${told:-0}
    longest=$((1000 * FORGOTTEN_AFTER))
    [ "$longest" -le "$told" ] || longest=$told
    [ "$longest" -ge "${lost:-$told}" ] || longest=${lost:-$told}
    # Ten minutes are only assumed, after a double fault. A candidate of this release then waits for twice its ttl.
    most=$((2000 * FORGOTTEN_AFTER))
    if [ "$longest" -ge 600000 ] && [ "$most" != 0 ] && [ "$most" -lt "$longest" ]; then longest=$most; fi
    [ $((waited * 100)) -ge $((longest * 101 + 200)) ] && exit 0
    # Candidates stop counting at twice their own ttl: if nobody uses the longest one any more, the server's clock decides.
    [ $(($(age "$instance") * 500)) -ge "$longest" ] && exit 0
    advice=
    if [ "$longest" -gt "$most" ]; then
        advice='. A lock or an election has once used that ttl, so every restart of a voter takes as long;'
        advice="$advice give long TTLs a release of their own (docs/operate/redis.md#long-ttls)"
    fi
    cannot_vote "joining: the memory is $waited ms old, and the longest ttl is $longest ms$advice"
fi

cannot_vote "no data yet, and up for $uptime s of $FORGOTTEN_AFTER s"
