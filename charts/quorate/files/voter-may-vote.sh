#!/bin/sh
# Ends with 0 when this voter may vote. A voter that has lost its data is not Ready until it has rejoined, so that neither a
# rolling restart nor a drain takes a second one away meanwhile.
# PROGRAM, SECRETS, KEY_PREFIX, PORT as in start.sh; FORGOTTEN_AFTER: in so many seconds the lease of any former leader has ended.
# VOTER_HOST: of another voter, to ask that one. With the argument `unused` it ends with 0 when no candidate is connected.
set -eu
# shellcheck source=charts/quorate/files/voter-start.sh
. "${0%may-vote.sh}start.sh"
ask() { "$PROGRAM-cli" -h "${VOTER_HOST:-127.0.0.1}" -p "$PORT" --user probe --no-auth-warning "$@"; }
response='the Secret has no usable password'
logs_in_with() { # key
    read_password "$1" && [ -n "$password" ] || return 1
    export REDISCLI_AUTH="$password"
    response=$(ask ping 2>&1) && [ "$response" = PONG ]
}
# After a rotation, until its restart, the server has the password that is now the previous one.
if ! logs_in_with password && ! logs_in_with previousPassword; then
    echo "cannot log in: $response"
    exit 1
fi

while IFS=: read -r name value; do
    case $name in
    uptime_in_seconds) uptime=$value ;;
    server_time_usec) now=$value ;;
    pubsub_channels) listened_to=$value ;;
    esac
done <<END
$(ask info | tr -d '\r')
END
if [ "${1-}" = unused ]; then
    [ "$listened_to" = 0 ]
    exit
fi
# How many seconds ago the memory of an instance began, by the server's clock.
age() { began=${1#* }; began=${began%% *}; echo $(((now - ${began:-$now}) / 1000000)); }
is_up_for_long=
if [ "$uptime" -ge "$FORGOTTEN_AFTER" ]; then
    # Candidates listen for releases. Nobody does: no candidate runs that could let the voter rejoin, and none would miss it.
    [ "$listened_to" = 0 ] && exit 0
    is_up_for_long=yes
fi

# A line each, empty if there is none.
{ read -r instance; read -r waited; read -r marked; read -r told; read -r lost; read -r floor; } <<END || :
$(ask hmget "$KEY_PREFIX:memory" :instance :waited :age :told :lost :floor)
END
if [ -n "$instance" ]; then
    if [ -z "$floor" ]; then
        # A quorum of running voters gives it a floor within a ttl. So there is none, nobody can lead, and a voter that is not Ready
        # would only keep the StatefulSet from replacing the ones that cannot start.
        [ "$(age "$instance")" -ge $((3 * FORGOTTEN_AFTER)) ] && exit 0
        echo "joining: the memory has no floor yet"
        exit 1
    fi
    # Its age is what candidates have counted, or what marks prove. The time of an unused server counts for locks only.
    [ "${marked:-0}" -le "$waited" ] || waited=$marked
    # It has to outlast the leaders whose records it may have lost, and the ttl of this release.
    told=${told:-0}
    longest=$((1000 * FORGOTTEN_AFTER))
    [ "$longest" -le "$told" ] || longest=$told
    [ "$longest" -ge "${lost:-$told}" ] || longest=${lost:-$told}
    # A candidate of this release waits for no longer than twice its ttl, also where nobody can tell how long others have.
    most=$((2000 * FORGOTTEN_AFTER))
    [ "$most" = 0 ] || [ "$longest" -le "$most" ] || longest=$most
    [ $((waited * 100)) -ge $((longest * 101 + 200)) ] && exit 0
    # Candidates stop counting at twice their own ttl: if nobody uses the longest one any more, the server's clock decides.
    [ $(($(age "$instance") * 500)) -ge "$longest" ] && exit 0
    echo "joining: the memory is $waited ms old, and the longest ttl is $longest ms"
    exit 1
fi

[ -n "$is_up_for_long" ] && exit 0
echo "no data yet, and up for $uptime s of $FORGOTTEN_AFTER s"
exit 1
