#!/usr/bin/env bash
# Three pods lose power at once while customers buy. Each pod has an ext4 image of its own, which is shut down without a flush,
# so that it loses what was not synced. Afterwards the pods must start by themselves, have every acknowledged order, and pass
# the audit. The images lie on a disk that stays on, so a disk's own write cache is not tested.
# Then pod 2 misses so many orders that it needs a snapshot. The power is cut in the middle of that snapshot, and again after it.
# Skips without root or loop devices. CUTS=20 cuts more often, and MISSED is the number of orders that pod 2 misses.
#
# usage: tests/faults/power_cut.sh [KASSA [PORT]]
# shellcheck source=tests/faults/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/faults/outage.sh
. "$(dirname "$0")/outage.sh"
# shellcheck source=tests/faults/images.sh
. "$(dirname "$0")/images.sh"

pods=()
buyers=()
operator=(--url "http://127.0.0.1:$((port + 100))")

kill_pods() {
  if [ ${#pods[@]} -gt 0 ]; then { kill -9 "${pods[@]}"; wait "${pods[@]}"; } 2>/dev/null || true; fi
  pods=()
}

remove_disks() {
  kill_pods
  if [ ${#buyers[@]} -gt 0 ]; then kill "${buyers[@]}" 2>/dev/null || true; fi
  unmount_disks
  rm -rf "$work"
}
trap remove_disks EXIT

cut_power() {
  for pod in 0 1 2; do kill -0 "${pods[pod]}" || fail "pod $pod has ended by itself"; done
  kill_pods
  for pod in 0 1 2; do cut_power_of "$pod"; done
}

# start_pod POD BYTES: checkpoints begin when the log has so many bytes.
start_pod() {
  "$kassa" serve --pod "$1" --data "$work/disk-$1/pod" --http "127.0.0.1:$((port + $1))" \
    --operator "127.0.0.1:$((port + 100 + $1))" --fabric "127.0.0.1:$((port + 200 + $1))" \
    --peers "0=127.0.0.1:$((port + 200)),1=127.0.0.1:$((port + 201)),2=127.0.0.1:$((port + 202))" \
    --set cluster.shards=4 --set cluster.join_only=false --set "limits.log_bytes_max=$2" >>"$data/pod-$1/log" 2>&1 &
  pods[$1]=$!
}

start_pods() {
  for pod in 0 1 2; do start_pod "$pod" "$1"; done
  for pod in 0 1 2; do eventually ready "$pod"; done
}

# Buys through pod $2 until that pod is gone. The answers are noted outside the images.
buy() {
  put "http://127.0.0.1:$((port + $2))/v1/customers/c$2/orders/$1-$2-[1-1000000]" \
    '{"lines": [{"sku": "mug", "quantity": 1}], "payment": "external"}' \
    --fail-early -w '%{stderr}%{http_code} %{url}\n' 2>"$work/answers-$1-$2" >/dev/null || true
}

acknowledged() { sed -n 's|^200 .*/||p' "$work"/answers-* | sort; }
has_sold() { [ "$(acknowledged | wc -l)" -ge "$1" ]; }

# $1 names the cut.
has_lost_nothing() {
  "$kassa" export orders --format jsonl "${operator[@]}" >"$work/orders" 2>"$work/said" || fail "$(cat "$work/said")"
  lost=$(comm -23 <(acknowledged) <(jq -r .id "$work/orders" | sort) | wc -l)
  sold=$(acknowledged | wc -l)
  [ "$lost" = 0 ] || fail "$1 has lost $lost of $sold acknowledged orders"
  "$kassa" audit "${operator[@]}" >"$work/said" 2>&1 || fail "$(cat "$work/said")"
}

# Pod 2 has earlier orders of the customer c0, and misses far more of them. The others restart, and so keep no entries for it.
cut_during_snapshot() {
  local missed=${MISSED:-32768} before
  { kill -9 "${pods[2]}" && wait "${pods[2]}"; } 2>/dev/null || true
  sell_large_orders "$missed" 1 | sed 's|^|200 /|' >"$work/answers-large"
  kill_pods
  for pod in 0 1; do start_pod "$pod" 65536; done
  for pod in 0 1; do eventually ready "$pod"; done
  before=$(sent_bytes)
  start_pod 2 65536
  pause_after "${pods[2]}" $((missed * large_order_bytes * (30 + RANDOM % 30) / 100))
  [ $(($(sent_bytes) - before)) -lt $((missed * large_order_bytes)) ] || fail 'the snapshot may have ended before the cut: raise MISSED'
  cut_power
}

# Only a leader's records are read.
let_pod_2_lead() {
  drain 0
  drain 1
  eventually leads_all 2
}

for pod in 0 1 2; do
  mkdir -p "$data/pod-$pod"
  make_disk "$pod" 1024
done
touch "$work/up"

start_pods 65536
stock_mugs
sold=0
cuts=${CUTS:-6}
for cut in $(seq "$cuts"); do
  for pod in 0 1 2; do
    buy "$cut" "$pod" &
    buyers+=($!)
  done
  eventually has_sold $((sold + 100 + RANDOM % 200))
  cut_power
  wait "${buyers[@]}"
  buyers=()
  # By turns, the newest orders are only in the log, or checkpoints run all the time.
  start_pods $((cut % 2 ? 8388608 : 65536))
  has_lost_nothing "cut $cut"
done

cut_during_snapshot
start_pods 65536
let_pod_2_lead
has_lost_nothing 'the cut during a snapshot'
cut_power
start_pods 65536
let_pod_2_lead
has_lost_nothing 'the cut after a snapshot'

"$kassa" export orders --format jsonl "${operator[@]}" >"$work/disk-0/orders" 2>"$work/said" || fail "$(cat "$work/said")"
exported=$(cksum <"$work/disk-0/orders")
cut_power
[ "$(cksum <"$work/disk-0/orders")" = "$exported" ] || fail 'an export that had succeeded is lost'
echo "power cuts: $cuts cuts under load and two around a snapshot lost none of $sold acknowledged orders, and one more left an export whole"
