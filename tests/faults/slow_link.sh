#!/usr/bin/env bash
# Pod 2 catches up, or is refilled, over a slow link in an idle shop. Its peers may send at most twice what it needs, and that may take
# at most twice the link's time for the bytes that were sent. tc shapes the link, in a network namespace of this script.
# Skips without root.
#   [MBITS='2 4'] [CASES='entries snapshot refill'] [ORDERS=8192] tests/faults/slow_link.sh [KASSA [PORT]]
#
# Pod 2 lacks ORDERS orders of 1 KB. What it needs is measured on a fast link:
#   entries    It has missed a few orders of each shard. It needs what the leaders have sent to pod 1 meanwhile.
#   snapshot   It has missed the orders of one customer, and its peers have restarted. It needs the records that a refill brings.
#   refill     It has lost its disk, and needs those records too.
PATH=$PATH:/usr/sbin:/sbin
if [ "${1:-}" != --in-namespace ]; then
  if command -v tc >/dev/null && unshare --net ip link set lo up; then exec unshare --net "$0" --in-namespace "$@"; fi
  echo 'SKIPPED: no link is slowed down, since that takes root, tc and network namespaces'
  exit 0
fi
shift
# Only a new namespace has no link that is up.
[ -z "$(ip link show up)" ] || { echo "$0: this network is in use, and is left alone" >&2; exit 2; }
# shellcheck source=tests/faults/pods.sh
. "$(dirname "$0")/pods.sh"
# shellcheck source=tests/faults/outage.sh
. "$(dirname "$0")/outage.sh"

pods=(0 1 2)
replace_after_s=0
orders=${ORDERS:-8192}
touch "$work/up"
ip link set lo mtu 1500 up

# Each pod sends on the connections that it has dialled. So both peers share this link to pod 2, which queues 100 ms of data.
slow_down() {
  tc qdisc add dev lo root handle 1: htb
  tc class add dev lo parent 1: classid 1:1 htb rate "${mbit}mbit" quantum 1500
  tc qdisc add dev lo parent 1:1 handle 2: tbf rate "${mbit}mbit" burst 16k latency 100ms
  tc filter add dev lo parent 1: protocol ip u32 match ip dport $((port + 202)) 0xffff flowid 1:1
}
carried_bytes() { tc -s -j qdisc show dev lo | jq '.[] | select(.kind == "tbf") | .bytes'; }

form() {
  for pod in "${pods[@]}"; do start_pod "$pod" ''; done
  patiently are_ready
  stock_mugs
}

lose_disk() {
  kill_pods 2
  rm -r "$data/pod-2/disk"
  start_pod 2 ''
  eventually pod_2_waits
}
pod_2_waits() { statuses 2 | jq -e 'all(.waiting != [])'; }
replace() { "$kassa" replace --pod 2 --json --seconds "${patience_s:-600}" --url "http://127.0.0.1:$((port + 100))" >"$work/refill"; }

# Sets $needed to the bytes of all records, by a refill over the fast link.
measure_records() {
  lose_disk
  replace
  needed=$(jq .refill.bytes "$work/refill")
  patiently are_ready
}

# over_slow_link COMMAND…: runs the command, and waits until pod 2 has caught up. Sets $sent and $took_ms.
over_slow_link() {
  # Enough for twice 2.5 KB an order, at half the link's rate.
  local began=${EPOCHREALTIME//[.,]/} patience_s=$((10 + 4 * orders * 2500 * 8 / (mbit * 1000000)))
  slow_down
  "$@"
  patiently are_ready
  took_ms=$(((${EPOCHREALTIME//[.,]/} - began) / 1000))
  sent=$(carried_bytes)
  tc qdisc del dev lo root
}

case_entries() {
  form
  kill_pods 2
  drain 1
  eventually leads_all 0
  needed=$(sent_bytes)
  sell_large_orders "$orders" 1000 >/dev/null
  needed=$(($(sent_bytes) - needed))
  drain 1 --undo
  over_slow_link start_pod 2 ''
}

case_snapshot() {
  # Checkpoints run all the time, so a restart keeps next to none of the entries.
  local -x KASSA_LIMITS_MEMORY_MB=256 KASSA_LIMITS_LOG_BYTES_MAX=65536
  form
  eventually put "http://127.0.0.1:$port/v1/customers/c0/orders/first" \
    '{"lines": [{"sku": "mug", "quantity": 1}], "payment": "external"}' --fail
  kill_pods 2
  sell_large_orders "$orders" 1 >/dev/null
  forget_missed_entries
  over_slow_link start_pod 2 ''
  measure_records
}

case_refill() {
  form
  sell_large_orders "$orders" 1000 >/dev/null
  measure_records
  lose_disk
  over_slow_link replace
}

for mbit in ${MBITS:-2 4}; do
  for case in ${CASES:-entries snapshot refill}; do
    "case_$case"
    link_ms=$((sent * 8 / (mbit * 1000)))
    echo "$case at $mbit Mbit/s: $((sent / 1000)) kB were sent for $((needed / 1000)) kB, in $took_ms ms where the link takes $link_ms ms"
    [ "$sent" -ge $((orders * large_order_bytes / 2)) ] || fail 'the orders have not crossed the slow link'
    [ "$sent" -le $((2 * needed)) ] || fail 'more than twice the needed bytes were sent'
    [ "$took_ms" -le $((2 * link_ms)) ] || fail "that took more than twice the link's time"
    kill_pods "${pods[@]}"
    rm -r "$data"
  done
done
