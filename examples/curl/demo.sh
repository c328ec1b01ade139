#!/bin/bash
# Uses raftkv through the JSON gateway of its etcd port, with curl and jq.
#
# $RAFTKV_TLS is the directory from "raftkvctl join", and $ETCD_ENDPOINTS lists the URLs of the etcd ports.
# The lock is held until you press Enter.
set -euo pipefail
IFS=, read -ra endpoints <<< "$ETCD_ENDPOINTS"
readonly UNAVAILABLE=14

fail() {
    echo "$1" >&2
    exit 1
}

encode() { printf %s "$1" | base64 --wrap=0; }

# post URL BODY SECONDS
post() {
    curl --silent --no-buffer --connect-timeout 2 --max-time "$3" --header 'hasleader: true' --data @- "$1" \
        --cacert "$RAFTKV_TLS/ca.crt" --cert "$RAFTKV_TLS/tls.crt" --key "$RAFTKV_TLS/tls.key" <<< "$2"
}

# Fails if another node may serve the call, and exits after any other error.
is_served() {
    case $(jq '.code // .error.code' <<< "$1") in
    null) ;;
    "$UNAVAILABLE") return 1 ;;
    *) fail "$(jq -r '.message // .error.message' <<< "$1")" ;;
    esac
}

# call PATH BODY: tries each node once. A write that a node has not answered may take effect twice.
call() {
    local endpoint response
    for endpoint in "${endpoints[@]}"; do
        if response=$(post "$endpoint/v3/$1" "$2" 5) && is_served "$response"; then
            echo "$response"
            return
        fi
    done
    fail "No node has answered. Check the endpoints and the certificate."
}

# find_item KEY-IN-BASE64
find_item() { call kv/range "{\"key\": \"$1\"}" | jq '.kvs[0] // error("There is no such key.")'; }

# It changes nodes every minute, because one that hangs looks like one without changes.
watch() {
    local range revision endpoint line
    range="\"key\": \"$(encode "$1")\", \"range_end\": \"$(encode "$1"$'\xff')\""
    revision=$(call kv/range "{$range, \"count_only\": true}" | jq -r .header.revision)
    while :; do
        for endpoint in "${endpoints[@]}"; do
            while read -r line; do
                [ "$(jq .result.canceled <<< "$line")" = null ] || fail "The watch has ended: $line"
                jq -r '.result.events[]? | (.kv.key | @base64d) as $key | if .type == "DELETE"
                    then "delete \($key)" else "put \($key) \(.kv.value // "" | @base64d)" end' <<< "$line"
                revision=$(jq -r --arg last "$revision" '.result.events[-1].kv.mod_revision // $last' <<< "$line")
            done < <(post "$endpoint/v3/watch" "{\"create_request\": {$range, \"start_revision\": $((revision + 1))}}" 60)
        done
        sleep 1
    done
}

# Exits if the lease has ended, or if it could expire before the next renewal is answered.
renew() {
    local sent_at=$SECONDS ttl
    if ttl=$(call lease/keepalive "{\"ID\": \"$lease\"}" | jq -r '.result.TTL // 0'); then
        ((ttl > 0)) || fail "The lock is lost."
        renewed_at=$sent_at
    fi
    ((SECONDS - renewed_at < 25)) || fail "The lock is lost."
}

revoke() { (call lease/revoke "{\"ID\": \"$lease\"}") > /dev/null || true; }

# With the prefix locks/, it is the lock of "raftkvctl lock NAME". Each attempt has a lease of its own, because a node
# deletes the key of an abandoned attempt, and may do so late.
lock() {
    local attempt request response token
    for ((attempt = 0; ; attempt++)); do
        renewed_at=$SECONDS
        lease=$(call lease/grant '{"TTL": 60}' | jq -r .ID)
        trap revoke EXIT
        request="{\"name\": \"$(encode "locks/$1")\", \"lease\": \"$lease\"}"
        if response=$(post "${endpoints[attempt % ${#endpoints[@]}]}/v3/lock/lock" "$request" 20) && is_served "$response"; then
            break
        fi
        revoke
    done
    renew
    token=$(find_item "$(jq -r .key <<< "$response")" | jq -r .create_revision)
    echo "locked with token $token"
    # Do the work in short steps, and renew between them.
    until read -rt 5 || (($? < 128)); do
        renew
    done
}

case ${1-}:$# in
get:2) find_item "$(encode "$2")" | jq -r '.value // "" | @base64d' ;;
put:3) call kv/put "{\"key\": \"$(encode "$2")\", \"value\": \"$(encode "$3")\"}" > /dev/null ;;
watch:2) watch "$2" ;;
lock:2) lock "$2" ;;
*) fail "Usage: demo.sh get KEY | put KEY VALUE | watch PREFIX | lock NAME" ;;
esac
