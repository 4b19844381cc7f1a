#!/usr/bin/env bash
# Three pods have 256 MiB and 24 shards. Pod 2 misses many orders, and returns while the shop sells. It must become ready, no pod may
# exceed its memory, and pod 2 may use a disk of twice the data and 1 GiB. Then pod 1 is killed, and pod 2 must have every order.
#   [ORDERS=1000000] [ITEMS=1000] [KILLS=0] [OLD=OLD_KASSA] tests/faults/catch_up.sh [KASSA [PORT]]
#
# ORDERS are missed, and are spread over ITEMS. They must exceed what the leaders keep, so that pod 2 needs snapshots.
# Pod 2 is killed at KILLS random moments of its catch-up.
# With OLD, pod 2 first misses as many orders, is killed in the middle of a snapshot, and catches up with that older release.
# RATE is the number of purchases a second during the catch-up, and PATIENCE_S limits each wait.
# shellcheck source=tests/faults/pods.sh
. "$(dirname "$0")/pods.sh"
# shellcheck source=tests/faults/outage.sh
. "$(dirname "$0")/outage.sh"

pods=(0 1 2)
shop=http://127.0.0.1:$port
orders=${ORDERS:-1000000}
patience_s=${PATIENCE_S:-1800}
export KASSA_LIMITS_MEMORY_MB=256 KASSA_CLUSTER_SHARDS=24
peaks_mib=(0 0 0)
acknowledged=0
touch "$work/up"

note_peak() {
  local mib
  mib=$(awk '/VmHWM/ { print int(($2 + 1023) / 1024) }' "/proc/${pids[$1]}/status")
  [ -n "$mib" ] || fail "pod $1 has ended by itself"
  peaks_mib[$1]=$((mib > peaks_mib[$1] ? mib : peaks_mib[$1]))
}

kill_pod_2() {
  note_peak 2
  kill_pods 2
}

disk_peak_mib=0
note_disk() {
  local mib
  mib=$(disk_mib 2)
  disk_peak_mib=$((mib > disk_peak_mib ? mib : disk_peak_mib))
}

# Each purchase of `kassa bench` has two units.
end_load() {
  printf '%s: ' "$1"
  clients_end
  acknowledged=$((acknowledged + $(jq '.books.told / 2' "$work/report")))
}

# sell ORDERS NAME
sell() {
  local goal=$(($(sold) + $1))
  clients_begin --orders purchases --merge 64 --clients 192 --items "${ITEMS:-1000}"
  patiently has_sold "$goal"
  end_load "$2"
}

miss_orders() {
  eventually all_report 'all(.shards[]; .leader | IN(0, 1))'
  sell "$orders" 'without pod 2'
}

has_caught_up() {
  note_disk
  note_peak 2
  are_ready && ready 2
}

# The older release may need more memory for a catch-up, so its pod gets no limit.
go_back_during_snapshot() {
  miss_orders
  start_pod 2 ''
  # An order takes several hundred bytes, so this is in the first half of the catch-up.
  pause_after "${pids[2]}" $((orders * (50 + RANDOM % 100)))
  kill_pod_2
  KASSA_LIMITS_MEMORY_MB=0 start_pod 2 '' "$(realpath "$OLD")"
  patiently are_ready
  drain 0
  drain 1
  patiently leads_all 2
  has_every_order "with $("$OLD" --version)"
  drain 0 --undo
  drain 1 --undo
  kill_pods 2
}

kill_during_catch_up() {
  local kill ms
  for kill in $(seq "${KILLS:-0}"); do
    # Up to 10 s after a million orders.
    ms=$((orders * RANDOM / 32768 / 100))
    sleep "${ms}e-3"
    if has_caught_up >/dev/null; then
      [ "$kill" -gt 1 ] || fail 'pod 2 has caught up before the first kill: raise ORDERS'
      echo "pod 2 has caught up before kill $kill"
      return
    fi
    kill_pod_2
    echo "pod 2 is killed $ms ms after its start"
    start_pod 2 ''
  done
}

catch_up() {
  local began data_mib
  buy
  began=$SECONDS
  start_pod 2 ''
  kill_during_catch_up
  patiently has_caught_up
  echo "pod 2 is ready after $((SECONDS - began)) s"
  end_load 'meanwhile'
  data_mib=$(disk_mib 0)
  echo "pod 2 has used up to $disk_peak_mib MiB of disk, for $data_mib MiB of data"
  for pod in 0 1 2; do note_peak "$pod"; done
  echo "the pods have used up to ${peaks_mib[*]} MiB of memory"
  [ "$disk_peak_mib" -le $((2 * data_mib + 1024)) ] || fail 'pod 2 needs too large a disk'
  for pod in 0 1 2; do [ "${peaks_mib[pod]}" -le "$KASSA_LIMITS_MEMORY_MB" ] || fail "pod $pod has exceeded its memory"; done
}

form_cluster
# A pod that has data must keep it until a snapshot is complete.
sell 1000 'with all pods'
kill_pod_2
if [ -n "${OLD:-}" ]; then go_back_during_snapshot; fi
miss_orders
catch_up
kill_pods 1
drain 0
patiently leads_all 2
has_every_order 'without pod 1'
