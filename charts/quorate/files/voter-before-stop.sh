#!/bin/sh
# Runs before this voter stops, and ends when the elections can do without it: enough of the other voters may vote and stay, or no
# candidate runs. A StatefulSet with the policy Parallel replaces a voter also while another one is missing or rejoining, and an
# eviction may hit several at once. Two missing voters of three are no quorum.
# PROGRAM, SECRETS, KEY_PREFIX, PORT, FORGOTTEN_AFTER as in may-vote.sh. VOTERS: host:port of each voter; SELF: of this one.
# PATIENCE: it ends after so many seconds anyway, because the missing voter may never return.
set -eu
probe=${0%before-stop.sh}may-vote.sh
# Whole seconds since the machine started.
now() { read -r up _ </proc/uptime; echo "${up%.*}"; }
ends=$(($(now) + PATIENCE))
# A request to a node that is gone may hang.
ROUND_SECONDS=5
requests=
# shellcheck disable=SC2086 # One word for each request.
end_requests() { kill $requests 2>/dev/null || :; requests=; }
trap end_requests EXIT
trap 'exit 1' TERM

# Runs the probe at this voter, which may hang, too.
own() { # argument
    sh "$probe" "$1" &
    request=$!
    (sleep "$ROUND_SECONDS" && kill "$request") &
    if wait "$request"; then status=0; else status=1; fi
    kill $! || :
    return "$status"
} >/dev/null 2>&1

# Asks all others at once. Each response is a line in /tmp/before-stop-ROUND.
ask_others() {
    round=$((round + 1))
    responses=/tmp/before-stop-$round
    : >"$responses"
    for voter in $VOTERS; do
        [ "$voter" != "$SELF" ] || continue
        {
            if VOTER_HOST=${voter%:*} PORT=${voter##*:} sh "$probe" stays; then stays=yes; else stays=no; fi
            echo "$stays" >>"$responses"
        } >/dev/null 2>&1 &
        requests="$requests $!"
    done
}

# Whether more than half of all voters, this one included, may vote and stay.
can_others_decide() {
    ask_others
    round_ends=$(($(now) + ROUND_SECONDS))
    while [ "$(now)" -lt "$round_ends" ]; do
        sleep 1
        staying=0
        responded=0
        while read -r stays; do
            responded=$((responded + 1))
            [ "$stays" = no ] || staying=$((staying + 1))
        done <"$responses"
        [ $((staying * 2)) -le $((others + 1)) ] || return 0
        [ "$responded" -lt "$others" ] || return 1
    done
    return 1
}

round=0
others=0
place=0
for voter in $VOTERS; do
    if [ "$voter" = "$SELF" ]; then place=$others; else others=$((others + 1)); fi
done

while [ "$(now)" -lt "$ends" ] && ! own unused; do
    # It announces its stop before it asks. So of two voters that stop together, at least one sees the other.
    own announce-stop || :
    if can_others_decide; then exit 0; fi
    end_requests
    own withdraw-stop || :
    # Each waits for another time, so that one of them gets through.
    sleep $((1 + place))
done
own announce-stop || :
