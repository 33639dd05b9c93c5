# Rendered from charts/quorate with deploy/values/in-the-box.yaml by scripts/render-manifests.sh: change those, not this.
# Three candidates and three bundled voters. The password is a Secret that you make first:
#   kubectl create secret generic quorate-voters --from-literal=password=…
---
# Source: quorate/templates/injected.yaml
# It selects the voters. A policy that selected the injected Pods would cut them off from all that it does not list.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: quorate-injected
  labels:
    app.kubernetes.io/name: quorate
    app.kubernetes.io/instance: "quorate"
    app.kubernetes.io/version: "0.11.0"
    app.kubernetes.io/part-of: quorate
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: quorate
      app.kubernetes.io/instance: "quorate"
      app.kubernetes.io/component: voter
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels:
              quorate.dev/release: quorate
      ports:
        - {port: redis, protocol: TCP}
---
# Source: quorate/templates/networkpolicy.yaml
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: quorate
  labels:
    app.kubernetes.io/name: quorate
    app.kubernetes.io/instance: "quorate"
    app.kubernetes.io/version: "0.11.0"
    app.kubernetes.io/part-of: quorate
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: quorate
      app.kubernetes.io/instance: "quorate"
    # The Pod of `helm test` reaches what candidates reach.
    matchExpressions:
      - {key: app.kubernetes.io/component, operator: In, values: [candidate, check]}
  policyTypes: [Ingress, Egress]
  ingress:
    # Workers ask, monitoring scrapes.
    - ports:
        - {port: http, protocol: TCP}
  egress:
    - ports:
        - {port: 53, protocol: UDP}
        - {port: 53, protocol: TCP}
        - {port: 5353, protocol: UDP}
        - {port: 5353, protocol: TCP}
        - {port: 15012, protocol: TCP}
    # A policy cannot name hosts: the voters by their ports, or by their Pods if they are bundled.
    - ports:
        - {port: 6379, protocol: TCP}
      to:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: quorate
              app.kubernetes.io/instance: "quorate"
              app.kubernetes.io/component: voter
---
# Source: quorate/templates/voters/networkpolicy.yaml
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: quorate-voters
  labels:
    app.kubernetes.io/name: quorate
    app.kubernetes.io/instance: "quorate"
    app.kubernetes.io/version: "0.11.0"
    app.kubernetes.io/part-of: quorate
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: quorate
      app.kubernetes.io/instance: "quorate"
      app.kubernetes.io/component: voter
  policyTypes: [Ingress, Egress]
  ingress:
    - from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: quorate
              app.kubernetes.io/instance: "quorate"
            matchExpressions:
              - {key: app.kubernetes.io/component, operator: In, values: [candidate, check, voter]}
      ports:
        - {port: redis, protocol: TCP}
  egress:
    # One another, before they stop.
    - ports:
        - {port: 53, protocol: UDP}
        - {port: 53, protocol: TCP}
        - {port: 5353, protocol: UDP}
        - {port: 5353, protocol: TCP}
        - {port: 15012, protocol: TCP}
    - ports:
        - {port: redis, protocol: TCP}
      to:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: quorate
              app.kubernetes.io/instance: "quorate"
              app.kubernetes.io/component: voter
---
# Source: quorate/templates/poddisruptionbudget.yaml
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: quorate
  labels:
    app.kubernetes.io/name: quorate
    app.kubernetes.io/instance: "quorate"
    app.kubernetes.io/version: "0.11.0"
    app.kubernetes.io/part-of: quorate
spec:
  maxUnavailable: 1
  # A candidate that is broken anyway must not keep a node from being drained.
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      app.kubernetes.io/name: quorate
      app.kubernetes.io/instance: "quorate"
      app.kubernetes.io/component: candidate
---
# Source: quorate/templates/voters/poddisruptionbudget.yaml
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: quorate-voters
  labels:
    app.kubernetes.io/name: quorate
    app.kubernetes.io/instance: "quorate"
    app.kubernetes.io/version: "0.11.0"
    app.kubernetes.io/part-of: quorate
spec:
  maxUnavailable: 1
  # A voter that is joining is not Ready, and one more away might cost the quorum: it must count.
  unhealthyPodEvictionPolicy: IfHealthyBudget
  selector:
    matchLabels:
      app.kubernetes.io/name: quorate
      app.kubernetes.io/instance: "quorate"
      app.kubernetes.io/component: voter
---
# Source: quorate/templates/serviceaccount.yaml
apiVersion: v1
kind: ServiceAccount
metadata:
  name: quorate
  labels:
    app.kubernetes.io/instance: quorate
    app.kubernetes.io/name: quorate
    app.kubernetes.io/part-of: quorate
    app.kubernetes.io/version: 0.11.0
automountServiceAccountToken: false
---
# Source: quorate/templates/configmap.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  name: quorate
  labels:
    app.kubernetes.io/name: quorate
    app.kubernetes.io/instance: "quorate"
    app.kubernetes.io/version: "0.11.0"
    app.kubernetes.io/part-of: quorate
    quorate.dev/voters-changed: ""
    quorate.dev/checked-by: "quorate-0.11.0"
data:
  quorate.yaml: |
    election: "default-quorate"
    keyPrefix: "quorate"
    voters:
      - name: "voter-0"
        url: "redis://quorate-voter-0.quorate-voters:6379"
      - name: "voter-1"
        url: "redis://quorate-voter-1.quorate-voters:6379"
      - name: "voter-2"
        url: "redis://quorate-voter-2.quorate-voters:6379"
    auth:
      username: "quorate"
      passwordFile: /etc/quorate-secrets/auth/password
      previousPasswordFile: /etc/quorate-secrets/auth/previousPassword
    timing:
      drainTimeout: 30s
      preset: lan
    readiness: candidate
    onEpochReset: continue
    http: {listen: "[::]:9797"}
    log:
      format: json
      level: info
---
# Source: quorate/templates/injected.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  name: quorate-injected
  labels:
    app.kubernetes.io/name: quorate
    app.kubernetes.io/instance: "quorate"
    app.kubernetes.io/version: "0.11.0"
    app.kubernetes.io/part-of: quorate
data:
  # The flags that this release needs.
  command: "quorate inject --release quorate"
  # Each workload brings its own election, readiness and port.
  quorate.yaml: |
    auth:
      passwordFile: /etc/quorate-secrets/auth/password
      previousPasswordFile: /etc/quorate-secrets/auth/previousPassword
      username: quorate
    keyPrefix: quorate
    log:
      format: json
      level: info
    onEpochReset: continue
    timing:
      drainTimeout: 30s
      preset: lan
    voters:
    - name: voter-0
      url: redis://quorate-voter-0.quorate-voters:6379
    - name: voter-1
      url: redis://quorate-voter-1.quorate-voters:6379
    - name: voter-2
      url: redis://quorate-voter-2.quorate-voters:6379
---
# Source: quorate/templates/voters/configmap.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  name: quorate-voters
  labels:
    app.kubernetes.io/name: quorate
    app.kubernetes.io/instance: "quorate"
    app.kubernetes.io/version: "0.11.0"
    app.kubernetes.io/part-of: quorate
    app.kubernetes.io/component: voter
data:
  
  start.sh: |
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
    
  may-vote.sh: |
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
    
  before-stop.sh: |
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
---
# Source: quorate/templates/service.yaml
# Every candidate's endpoints, Ready or not: for scraping, and for asking who leads.
apiVersion: v1
kind: Service
metadata:
  name: quorate
  labels:
    app.kubernetes.io/instance: quorate
    app.kubernetes.io/name: quorate
    app.kubernetes.io/part-of: quorate
    app.kubernetes.io/version: 0.11.0
    app.kubernetes.io/component: candidate
spec:
  type: ClusterIP
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: quorate
    app.kubernetes.io/instance: "quorate"
    app.kubernetes.io/component: candidate
  ports:
    - {name: http, port: 9797, targetPort: http}
---
# Source: quorate/templates/voters/service.yaml
# A name for each voter. Found also while it may not vote yet: candidates are who lets it in.
apiVersion: v1
kind: Service
metadata:
  name: quorate-voters
  labels:
    app.kubernetes.io/name: quorate
    app.kubernetes.io/instance: "quorate"
    app.kubernetes.io/version: "0.11.0"
    app.kubernetes.io/part-of: quorate
    app.kubernetes.io/component: voter
spec:
  type: ClusterIP
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: quorate
    app.kubernetes.io/instance: "quorate"
    app.kubernetes.io/component: voter
  ports:
    - {name: redis, port: 6379, targetPort: redis}
---
# Source: quorate/templates/deployment.yaml
apiVersion: apps/v1
kind: Deployment
metadata:
  name: quorate
  labels:
    app.kubernetes.io/name: quorate
    app.kubernetes.io/instance: "quorate"
    app.kubernetes.io/version: "0.11.0"
    app.kubernetes.io/part-of: quorate
    app.kubernetes.io/component: candidate
spec:
  replicas: 3
  strategy:
    type: RollingUpdate
    rollingUpdate:
      maxSurge: 1
      maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: quorate
      app.kubernetes.io/instance: "quorate"
      app.kubernetes.io/component: candidate
  template:
    metadata:
      labels:
        app.kubernetes.io/name: quorate
        app.kubernetes.io/instance: "quorate"
        app.kubernetes.io/component: candidate
      annotations:
        # Only Secrets are read again while a candidate runs; any other change rolls it.
        quorate.dev/configuration: b0a49652fa9aa854a0b012891c93f3126630c525d4cacdaec0239bd3920d1c1d
    spec:
      serviceAccountName: quorate
      # Only gates need the token, unless the values ask for it.
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 35
      securityContext:
        fsGroup: 65532
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: quorate
          image: quorate:0.11.0
          imagePullPolicy: IfNotPresent
          command: [/quorate]
          args:
            - run
          resources:
            limits:
              memory: 64Mi
            requests:
              cpu: 20m
              memory: 24Mi
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
              - ALL
            readOnlyRootFilesystem: true
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POD_NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - name: POD_UID
              valueFrom: {fieldRef: {fieldPath: metadata.uid}}
            - name: NODE_NAME
              valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
            - name: POD_IP
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
            - name: POD_IPS
              valueFrom: {fieldRef: {fieldPath: status.podIPs}}
            - name: POD_REVISION
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['pod-template-hash']"}}
          ports:
            - {name: http, containerPort: 9797}
          startupProbe:
            httpGet: {path: /livez, port: http}
            failureThreshold: 60
            periodSeconds: 1
            timeoutSeconds: 5
          livenessProbe:
            httpGet: {path: /livez, port: http}
            failureThreshold: 3
            periodSeconds: 10
            timeoutSeconds: 5
          readinessProbe:
            httpGet: {path: /readyz, port: http}
            failureThreshold: 1
            periodSeconds: 5
            timeoutSeconds: 5
          volumeMounts:
            - {name: configuration, mountPath: /etc/quorate, readOnly: true}
            - {name: auth, mountPath: /etc/quorate-secrets/auth, readOnly: true}
      volumes:
        - name: configuration
          configMap: {name: quorate}
        - name: auth
          secret: {secretName: quorate-voters, defaultMode: 0440}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: DoNotSchedule
          # A node that is being drained is not a place to balance against, and neither are Pods on their way out.
          nodeTaintsPolicy: Honor
          matchLabelKeys: [pod-template-hash]
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: quorate
              app.kubernetes.io/instance: "quorate"
              app.kubernetes.io/component: candidate
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          # A node that is being drained is not a place to balance against, and neither are Pods on their way out.
          nodeTaintsPolicy: Honor
          matchLabelKeys: [pod-template-hash]
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: quorate
              app.kubernetes.io/instance: "quorate"
              app.kubernetes.io/component: candidate
---
# Source: quorate/templates/voters/statefulset.yaml
# Independent servers, each a primary of its own without replicas: a voter forgets with its Pod, and is let in again.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: quorate-voter
  labels:
    app.kubernetes.io/name: quorate
    app.kubernetes.io/instance: "quorate"
    app.kubernetes.io/version: "0.11.0"
    app.kubernetes.io/part-of: quorate
    app.kubernetes.io/component: voter
spec:
  replicas: 3
  serviceName: quorate-voters
  # At the first start nobody waits for anybody; an update goes one by one all the same, and waits until each may vote.
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      app.kubernetes.io/name: quorate
      app.kubernetes.io/instance: "quorate"
      app.kubernetes.io/component: voter
  template:
    metadata:
      # No version of the chart here: an upgrade that changes nothing of the voters must not restart them.
      labels:
        app.kubernetes.io/name: quorate
        app.kubernetes.io/instance: "quorate"
        app.kubernetes.io/component: voter
      annotations:
        quorate.dev/configuration: f06a5dc7506682843450450e647bd7eab1ca1aa19cd5be938430bcb206e4017d
        # A Secret that is immutable, and was created anew, reaches only new pods.
        quorate.dev/password-rotation: "0"
    spec:
      serviceAccountName: quorate
      automountServiceAccountToken: false
      enableServiceLinks: false
      # A probe that times out leaves orphans. A server as process 1 would not reap them; the Pod's sandbox does.
      shareProcessNamespace: true
      terminationGracePeriodSeconds: 124
      securityContext:
        fsGroup: 65532
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: voter
          image: docker.io/valkey/valkey:8.1
          imagePullPolicy: IfNotPresent
          command: [sh, /etc/quorate-voter/start.sh]
          env:
            - {name: FORGOTTEN_AFTER, value: "12"}
            - {name: KEY_PREFIX, value: "quorate"}
            - {name: PATIENCE, value: "114"}
            - {name: PORT, value: "6379"}
            - {name: PROGRAM, value: "valkey"}
            - {name: SECRETS, value: "/etc/quorate-secrets"}
            - {name: VOTERS, value: "quorate-voter-0.quorate-voters:6379 quorate-voter-1.quorate-voters:6379 quorate-voter-2.quorate-voters:6379"}
            - name: MEMORY_LIMIT
              valueFrom: {resourceFieldRef: {resource: limits.memory, divisor: 1Mi}}
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: NODE_NAME
              valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
            - {name: SELF, value: "$(POD_NAME).quorate-voters:6379"}
          ports:
            - {name: redis, containerPort: 6379}
          livenessProbe:
            tcpSocket: {port: redis}
            failureThreshold: 6
            periodSeconds: 10
          readinessProbe:
            exec: {command: [sh, /etc/quorate-voter/may-vote.sh]}
            failureThreshold: 1
            periodSeconds: 2
            timeoutSeconds: 2
          # An update does not wait for a voter that is missing, and the disruption budget is not asked.
          lifecycle:
            preStop:
              exec: {command: [sh, /etc/quorate-voter/before-stop.sh]}
          resources:
            limits:
              memory: 96Mi
            requests:
              cpu: 50m
              memory: 32Mi
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
              - ALL
            readOnlyRootFilesystem: true
          volumeMounts:
            - {name: scripts, mountPath: /etc/quorate-voter, readOnly: true}
            - {name: secrets, mountPath: /etc/quorate-secrets, readOnly: true}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - name: scripts
          configMap: {name: quorate-voters}
        - name: secrets
          secret: {secretName: quorate-voters, defaultMode: 0440}
        - name: tmp
          emptyDir: {medium: Memory, sizeLimit: 8Mi}
      # Required only on request: on a small cluster, a voter that shares a node is better than one that stays Pending.
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - podAffinityTerm:
              labelSelector:
                matchLabels:
                  app.kubernetes.io/component: voter
                  app.kubernetes.io/instance: quorate
                  app.kubernetes.io/name: quorate
              topologyKey: kubernetes.io/hostname
            weight: 100
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          nodeTaintsPolicy: Honor
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: quorate
              app.kubernetes.io/instance: "quorate"
              app.kubernetes.io/component: voter
