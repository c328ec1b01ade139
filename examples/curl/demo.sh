#!/bin/bash
# Uses raftkv through the JSON gateway of its etcd port, with curl and jq.
#
# $ETCD_ENDPOINTS lists the URLs of the etcd ports. For https, $RAFTKV_TLS is the directory from "raftkvctl join".
# The lock is held until you press Enter.
set -euo pipefail
readonly ATTEMPT_SECONDS=5 CALL_SECONDS=20 TTL=30

IFS=, read -ra endpoints <<< "${ETCD_ENDPOINTS:?set it to the URLs of the etcd ports}"
curl=(curl --silent --no-buffer --header 'hasleader: true' --data @-)
if [[ $ETCD_ENDPOINTS == *https:* ]]; then
    curl+=(--cacert "${RAFTKV_TLS:?https needs it}/ca.crt" --cert "$RAFTKV_TLS/tls.crt" --key "$RAFTKV_TLS/tls.key")
fi
node=0          # the index of the endpoint in use
tls_failures=() # an element for each node whose TLS has failed since the last response

fail() {
    echo "$1" >&2
    exit 1
}

encode() { printf %s "$1" | base64 --wrap=0; }
range_of() { echo "\"key\": \"$(encode "$1")\", \"range_end\": \"$(encode "$1"$'\xff')\""; }
leave_node() { node=$(((node + 1) % ${#endpoints[@]})); }

# attempt PATH BODY SECONDS: sends a call to the current node, and sets $response and $sent_at. After an error that
# another node might not have, it fails with the reason in $response. It exits if no retry can help.
attempt() {
    sent_at=$SECONDS
    if response=$("${curl[@]}" --show-error --max-time "$3" "${endpoints[node]}/v3/$1" <<< "$2" 2>&1); then
        tls_failures=()
        [[ $response == '{'* ]] || fail "Unexpected response: $response"
        [[ $response == *'"error":'* ]] || return 0
        # Code 14 is Unavailable.
        response=$(jq -r '(.error | objects) // . | "\(.message) (code \(.code))"' <<< "$response")
        [[ $response =~ '(code 14)'|'request timed out' ]] || fail "$response"
    elif [[ $response =~ certificate|alert|'key file'|'wrong version' ]]; then
        # Give up only if TLS fails with most nodes. A single node may have a bad certificate of its own.
        tls_failures[node]=1
        ((${#tls_failures[@]} * 2 <= ${#endpoints[@]})) || fail "$response"
    fi
    return 1
}

# call PATH BODY [DEADLINE]: tries one node after another, so the call may take effect twice.
call() {
    local deadline=${3-$((SECONDS + CALL_SECONDS))} left
    response="The time is up."
    while (((left = deadline - SECONDS) > 0)); do
        attempt "$1" "$2" $((left < ATTEMPT_SECONDS ? left : ATTEMPT_SECONDS)) && return
        leave_node
        sleep 0.5
    done
    return 1
}

get() {
    call kv/range "{\"key\": \"$(encode "$1")\"}" || fail "$response"
    jq -r '.kvs[0] // error("There is no such key.") | .value // "" | @base64d' <<< "$response"
}

# Checks that a node is serving, and then sends it the write. Repeats the write only if it is known to have had no
# effect.
put() {
    local deadline=$((SECONDS + CALL_SECONDS))
    while call cluster/member/list '{"linearizable": true}' $deadline; do
        attempt kv/put "{\"key\": \"$(encode "$1")\", \"value\": \"$(encode "$2")\"}" $CALL_SECONDS && return
        [[ $response == *'(code 14)' ]] || fail "The write may still take effect: $response"
        leave_node
    done
    fail "$response"
}

# open_watch FIELDS: starts a watch, whose responses arrive on descriptor 3.
open_watch() {
    exec 3< <(exec "${curl[@]}" "${endpoints[node]}/v3/watch" <<< "{\"create_request\": {$1}}")
    watcher=$!
}

close_watch() {
    [ -z "${watcher-}" ] || kill "$watcher" 2> /dev/null || true
    watcher=
}

# Reads the watch's next response into $line. It checks the node while the watch is silent, because a node that
# hangs looks like one without changes.
read_watch() {
    local part
    line=
    until IFS= read -rt $ATTEMPT_SECONDS -u 3 part; do
        (($? > 128)) && attempt cluster/member/list '{"linearizable": true}' $ATTEMPT_SECONDS || return 1
        line+=$part
    done
    line+=$part
}

watch() {
    local range revision
    range=$(range_of "$1")
    call kv/range "{$range, \"count_only\": true}" || fail "$response"
    revision=$(jq -r .header.revision <<< "$response")
    trap close_watch EXIT
    while :; do
        open_watch "$range, \"start_revision\": $((revision + 1)), \"progress_notify\": true"
        while read_watch; do
            [[ $line != *'"canceled":'* ]] ||
                fail "$(jq -r '.result.cancel_reason // "The changes are no longer in the history."' <<< "$line")"
            jq -r '.result.events[]? | (.kv.key | @base64d) as $key | if .type == "DELETE"
                then "delete \($key)" else "put \($key) \(.kv.value // "" | @base64d)" end' <<< "$line"
            if [[ ! $line =~ \"(created|fragment)\": && $line =~ \"revision\":\"([0-9]+) ]]; then
                revision=$((BASH_REMATCH[1] > revision ? BASH_REMATCH[1] : revision))
            fi
        done
        close_watch
        leave_node
        sleep 0.5
        until call kv/range "{$range, \"count_only\": true}"; do echo "$response" >&2; done
    done
}

grant() { call lease/grant "{\"TTL\": $TTL}" && lease=$(jq -r .ID <<< "$response"); }

# renew [DEADLINE]: sets $safe_until to the time until which it is safe to rely on the lease, or to 0 if the lease has
# ended.
renew() {
    call lease/keepalive "{\"ID\": \"$lease\"}" "$@" || return
    safe_until=0
    [[ $response != *'"TTL":"'[1-9]* ]] || safe_until=$((sent_at + TTL * 5 / 6))
}

# If this fails, the lease expires by itself.
revoke() { (call lease/revoke "{\"ID\": \"$lease\"}") 2> /dev/null || true; }

# advance PREFIX: renews the lease, and then joins the queue, waits a few seconds in it, or sets $token.
# The call lock/lock would be shorter, but a waiter loses its place whenever that call is interrupted.
advance() {
    local key revision created ahead
    key=$(encode "$1$lease")
    call kv/range "{$(range_of "$1"), \"sort_target\": \"CREATE\", \"sort_order\": \"ASCEND\"}" || return
    read -r revision created ahead < <(jq -r --arg key "$key" '([.kvs[]?.key] | index($key)) as $place |
        [.header.revision, (.kvs | select($place) | .[$place].create_revision, .[:$place][-1].key)] | @tsv' <<< "$response")
    renew || return
    if ((safe_until == 0)); then
        grant
    elif [ -z "$created" ]; then
        call kv/put "{\"key\": \"$key\", \"value\": \"$(encode "$HOSTNAME")\", \"lease\": \"$lease\"}"
    elif [ -z "$ahead" ]; then
        token=$created
    else
        open_watch "\"key\": \"$ahead\", \"start_revision\": $((revision + 1))"
        # The first response only confirms the watch.
        read -rt $ATTEMPT_SECONDS -u 3 && read -rt $((TTL / 6)) -u 3
        close_watch
    fi
}

# lock NAME: takes the same lock as "raftkvctl lock NAME", because it also uses the prefix locks/.
lock() {
    local token=
    grant || fail "$response"
    trap 'close_watch; revoke' EXIT
    until [ "$token" ]; do
        advance "locks/$1/" || echo "$response" >&2
    done
    echo "locked with token $token"
    # Do the work in steps of a few seconds, and renew between them.
    until read -rt $((TTL / 6)) || (($? < 128)); do
        if ! renew "$safe_until" || ((safe_until == 0)); then
            trap - EXIT # exit without waiting for the cluster
            fail "The lock is lost."
        fi
    done
}

case ${1-}:$# in
get:2) get "$2" ;;
put:3) put "$2" "$3" ;;
watch:2) watch "$2" ;;
lock:2) lock "$2" ;;
*) fail "Usage: demo.sh get KEY | put KEY VALUE | watch PREFIX | lock NAME" ;;
esac
