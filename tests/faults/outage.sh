# shellcheck shell=bash
# For scripts in which pod 2 misses orders, and then catches up with pods 0 and 1. Source it after lib.sh or pods.sh.
# shellcheck disable=SC2154 # lib.sh sets the variables.

# The random bytes in each large order. No encoding makes the order smaller than three quarters of this.
large_order_bytes=1000

# put URL BODY [FLAG…]
put() { curl -s -o /dev/null -X PUT -H 'Content-Type: application/json' -d "$2" "${@:3}" "$1"; }

stock_mugs() {
  eventually put "http://127.0.0.1:$port/v1/items/mug" '{"price": "1"}' --fail
  eventually put "http://127.0.0.1:$port/v1/items/mug/adjustments/1" '{"count": 1000000000, "reason": ""}' --fail
}

# sell_large_orders ORDERS CUSTOMERS [FIRST]: sells mugs through pod 0 to the customers c0, c1, …, and prints the ids of the
# orders. Their numbers begin at FIRST.
sell_large_orders() {
  local batch first=${3:-0}
  head -c $(($1 * large_order_bytes * 3 / 4)) /dev/urandom | base64 -w "$large_order_bytes" |
    jq -cRn --argjson customers "$2" --argjson number "$first" '[inputs] | to_entries
      | map({customer: "c\(.key % $customers)", id: "large-\($number + .key)", payment: "external",
             lines: [{sku: "mug", quantity: 1}], metadata: {note: .value}})
      | range(0; length; 128) as $first | {orders: .[$first:$first + 128]}' | split -l 1 -a 4 - "$work/batch-"
  for batch in "$work"/batch-*; do
    eventually sells_batch "$batch"
    rm "$batch"
  done
  seq -f 'large-%.0f' "$first" $((first + $1 - 1))
}
sells_batch() {
  curl -fs --json "@$1" "http://127.0.0.1:$port/v1/orders" | jq -e '.refused == []'
}

sent_bytes() { statuses 2 | jq 'map(.cost.sent_bytes) | add'; }

# pause_after PID BYTES: leaves the process of pod 2 paused, once the idle pods 0 and 1 have sent so many more bytes. The process runs
# in short steps, so that it cannot get far beyond that point.
pause_after() {
  local goal=$(($(sent_bytes) + $2)) until=$((SECONDS + 120))
  kill -STOP "$1"
  until [ "$(sent_bytes)" -ge "$goal" ]; do
    [ "$SECONDS" -lt "$until" ] || fail "pods 0 and 1 have not sent $2 bytes"
    kill -CONT "$1"
    sleep 0.02
    kill -STOP "$1"
  done
}

# Starts the three pods of pods.sh. The release $OLD forms the cluster, if there is one, so that it knows the cluster's level.
form_cluster() {
  local pod
  if [ -n "${OLD:-}" ]; then
    for pod in 0 1 2; do start_pod "$pod" '' "$(realpath "$OLD")"; done
    patiently are_ready
    kill_pods 0 1 2
  fi
  for pod in 0 1 2; do start_pod "$pod" ''; done
  patiently are_ready
}

# Restarts pods 0 and 1 of pods.sh, which then no longer have the entries that pod 2 has missed, up to their last checkpoints.
forget_missed_entries() {
  kill_pods 0 1
  start_pod 0 ''
  start_pod 1 ''
  patiently are_ready
}

# Pod 2 of pods.sh must lead all shards, since only a leader's records are read. $1 says when, and $acknowledged how many.
has_every_order() {
  local found operator=(--url "http://127.0.0.1:$((port + 102))")
  "$kassa" audit "${operator[@]}" >"$work/said" 2>&1 || fail "$(cat "$work/said")"
  found=$("$kassa" export orders --format jsonl "${operator[@]}" 2>"$work/said" | wc -l) || fail "$(cat "$work/said")"
  [ "$found" = "$acknowledged" ] || fail "$1, pod 2 has $found orders instead of $acknowledged"
  echo "$1, pod 2 has all $found orders, and the audit is clean"
}

# A compaction may delete a file that `du` has listed.
disk_mib() { { du -smD "$data/pod-$1/disk" 2>/dev/null || true; } | cut -f 1; }

# drain POD [--undo]
drain() { "$kassa" drain --pod "$@" --url "http://127.0.0.1:$((port + 100))" >/dev/null; }
leads_all() { statuses 3 | jq -e --argjson pod "$1" 'length > 0 and all(.[].shards[]; .leader == $pod)'; }
