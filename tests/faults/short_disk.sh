#!/usr/bin/env bash
# Pod 2 catches up by snapshots on disks that really are small, while the shop grows to ORDERS orders of 1 KB. It must never end.
# Skips without root or loop devices.
#   [SMALL_MIBS='300 512 1024'] [ORDERS=256000] [OUTAGES=20] [OLD=OLD_KASSA] tests/faults/short_disk.sh [KASSA [PORT]]
#
# 1. On half-full disks of SMALL_MIBS, it catches up, or waits until it gets room.
# 2. With 1 GiB of memory, it misses a tenth of the orders, and needs no snapshot.
# 3. On the manual's disk of twice the data and 1 GiB, it catches up OUTAGES times in a row. It is killed, and loses power, while it
#    frees space. Five minutes later it uses at most 1.3 times the space of its peers, and 200 MiB.
# 4. With a fifth of that disk free, it catches up, or waits until it gets room. With OLD, that release fills the disk first.
#
# It may wait only with less than 500 MiB free.
# shellcheck source=tests/faults/pods.sh
. "$(dirname "$0")/pods.sh"
# shellcheck source=tests/faults/outage.sh
. "$(dirname "$0")/outage.sh"
# shellcheck source=tests/faults/images.sh
. "$(dirname "$0")/images.sh"
trap 'kill_pods "${!pids[@]}"; unmount_disks; clean_up' EXIT

pods=(0 1 2)
orders=${ORDERS:-256000}
acknowledged=0
export KASSA_LIMITS_MEMORY_MB=1024 KASSA_CLUSTER_SHARDS=24
touch "$work/up"

sell() {
  sell_large_orders "$1" 500 "$acknowledged" >/dev/null
  acknowledged=$((acknowledged + $1))
}

free_mib() { df --output=avail -m "$data/pod-2/disk/" | tr -cd 0-9; }
written_mib() { awk '/^write_bytes/ { print int($2 / 1048576) }' "/proc/${pids[$1]}/io"; }
expect_running() { kill -0 "${pids[2]}" 2>/dev/null || fail "pod 2 has ended $1"; }

# Moves the data of pod 2, which is down, into this folder.
move_data_to() {
  local old
  old=$(realpath "$data/pod-2/disk")
  cp -a --sparse=always "$old" "$1"
  rm -r "$old"
  ln -sfn "$1" "$data/pod-2/disk"
}

# Pod 2 misses some orders of each shard. The others write checkpoints all the time and then restart, so they lose those entries.
miss_orders() {
  local -x KASSA_LIMITS_LOG_BYTES_MAX=65536
  forget_missed_entries
  sell 1024
  forget_missed_entries
}

# The status of a pod that is still starting is missing, so `are_ready` fails until then.
has_caught_up() {
  if ! kill -0 "${pids[2]}" 2>/dev/null; then return; fi
  are_ready && all_report 'all(.shards[]; .applied == .committed)'
}

await_catch_up() {
  patiently has_caught_up
  expect_running 'during its catch-up'
}

expect_snapshots() {
  [ "$(sent_bytes)" -ge $((acknowledged * large_order_bytes / 2)) ] || fail 'pod 2 has caught up without snapshots'
}

waits_for_room() { statuses 3 | jq -e '.[2].not_ready // [] | any(contains("waits for room"))' >/dev/null; }

# Runs pod 2 until it has caught up, or has waited for room for longer than its pause of a minute. Then runs the command that
# makes room.
catch_up_or_wait() {
  local began=$SECONDS busy_at=$SECONDS
  start_pod 2 ''
  until has_caught_up >/dev/null || [ $((SECONDS - busy_at)) -gt 70 ]; do
    waits_for_room || busy_at=$SECONDS
    [ $((SECONDS - began)) -lt 900 ] || fail 'pod 2 neither catches up nor waits for room'
    sleep 0.3
  done
  expect_running 'on its short disk'
  if waits_for_room; then echo -n 'it waits for room'; else echo -n "it has caught up after $((SECONDS - began)) s"; fi
  echo ", with $(disk_mib 2) MiB of data and $(free_mib) MiB free"
  if waits_for_room && [ "$(free_mib)" -ge 500 ]; then fail 'pod 2 waits, although its disk has room'; fi
  "$@"
  await_catch_up
  expect_snapshots
}

on_half_full_disk() {
  local small=$work/disk-small
  while [ "$(disk_mib 2)" -lt $(($1 / 2 - 10)) ]; do sell 8192; done
  kill_pods 2
  mkdir -p "$small"
  mount -t tmpfs -o "size=$1m" tmpfs "$small"
  move_data_to "$small/pod"
  miss_orders
  echo -n "on a disk of $1 MiB with $(disk_mib 2) MiB of data, "
  catch_up_or_wait mount -o remount,size=4g "$small"
  kill_pods 2
  move_data_to "$work/pod-2"
  umount "$small"
  forget_missed_entries
  start_pod 2 ''
  await_catch_up
}

after_short_outage() {
  local missed=$((orders / 10)) by_peer sent
  kill_pods 2
  by_peer=$(written_mib 1)
  sell "$missed"
  by_peer=$(($(written_mib 1) - by_peer))
  sent=$(sent_bytes)
  start_pod 2 ''
  await_catch_up
  sent=$((($(sent_bytes) - sent) >> 20))
  echo "after missing $missed of $acknowledged orders, pod 2 has got $sent MiB and written $(written_mib 2) MiB; pod 1 wrote $by_peer MiB"
  [ "$sent" -le $((2 * missed * large_order_bytes >> 20)) ] || fail 'pod 2 has got snapshots'
  # One merge of level 0 may fall due at either pod.
  [ "$(written_mib 2)" -le $((by_peer * 13 / 10 + 128)) ] || fail 'pod 2 has written too much'
}

# A purge puts table files of one key beside those that it rewrites.
is_purging() { [ -n "$(find "$work/disk-2/pod/payment/keyspaces/1/tables" -type f -size -9 -size +0 -newer "$work/caught-up")" ]; }

# Kills pod 2 in the middle of a purge. Fails if none begins, since a merge that was due has dropped the old records.
kill_during_purge() {
  local until=$((SECONDS + 30))
  touch "$work/caught-up"
  until is_purging 2>/dev/null; do
    [ "$SECONDS" -lt "$until" ] || return 1
    sleep 0.02
  done
  sleep "0.$((RANDOM % 5))"
  expect_running 'while it has freed space'
  kill_pods 2
}

has_freed_space() { [ "$(disk_mib 2)" -le $(($(disk_mib 0) * 13 / 10 + 200)) ]; }

on_disk_of_manual() {
  local outage began faults=(true 'cut_power_of 2') done=0
  disk_size_mib=$((2 * $(disk_mib 0) + 1024))
  kill_pods 2
  make_disk 2 "$disk_size_mib"
  move_data_to "$work/disk-2/pod"
  sync -f "$work/disk-2"
  for outage in $(seq "${OUTAGES:-20}"); do
    miss_orders
    began=$SECONDS
    start_pod 2 ''
    await_catch_up
    expect_snapshots
    echo "outage $outage on a disk of $disk_size_mib MiB: caught up after $((SECONDS - began)) s, with $(disk_mib 2) MiB of data"
    if [ "$done" -lt 2 ] && kill_during_purge; then
      ${faults[done++]}
      start_pod 2 ''
      await_catch_up
    fi
    if [ "$outage" -lt "${OUTAGES:-20}" ]; then kill_pods 2; fi
  done
  [ "$done" = 2 ] || fail 'no purge was interrupted by a kill and by a power cut: raise OUTAGES'
  began=$SECONDS
  patience_s=300 patiently has_freed_space
  echo "$((SECONDS - began)) s later, pod 2 uses $(disk_mib 2) MiB, and its peers $(disk_mib 0) and $(disk_mib 1) MiB"
}

# The older release ends, or catches up, within a minute.
let_old_release_fill_disk() {
  local until=$((SECONDS + 60))
  start_pod 2 '' "$(realpath "$OLD")"
  while [ "$SECONDS" -lt "$until" ] && kill -0 "${pids[2]}" 2>/dev/null; do sleep 0.3; done
  kill_pods 2
  [ "$(sent_bytes)" -ge $((acknowledged * large_order_bytes / 10)) ] || fail 'the older release has got no snapshots'
  echo "$("$OLD" --version) has left $(free_mib) MiB free: $(tail -n 1 "$data/pod-2/log" | cut -c 1-200)"
}

with_a_fifth_free() {
  local ballast=$work/disk-2/ballast
  kill_pods 2
  miss_orders
  fallocate -l "$(($(free_mib) - disk_size_mib / 5))M" "$ballast"
  "$@"
  echo -n "with a fifth of $disk_size_mib MiB free, "
  catch_up_or_wait rm "$ballast"
}

mkdir -p "$data/pod-2" "$work/pod-2"
ln -s "$work/pod-2" "$data/pod-2/disk"
form_cluster
stock_mugs
for mib in ${SMALL_MIBS-300 512 1024}; do on_half_full_disk "$mib"; done
while [ "$acknowledged" -lt "$orders" ]; do sell 8192; done
after_short_outage
on_disk_of_manual
with_a_fifth_free true
if [ -n "${OLD:-}" ]; then with_a_fifth_free let_old_release_fill_disk; fi
drain 0
drain 1
patiently leads_all 2
has_every_order 'in the end'
