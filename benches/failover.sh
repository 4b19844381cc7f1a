#!/usr/bin/env bash
# What 64 clients, which never retry, notice when the pod that leads is killed, stays dead, is slow, or is stopped.
# Needs nginx and jq.
#   [KILLS=40] [KEEP=DIR] [KASSA_CLUSTER_LEADERS=gathered] benches/failover.sh [KASSA [PORT]]
export KASSA_CLUSTER_LEADERS=${KASSA_CLUSTER_LEADERS:-gathered}
. "$(dirname "$0")/../tests/faults/lib.sh"

# Whether pod 0 leads all that it should.
leads() {
  ready 0 || return
  if [ "$KASSA_CLUSTER_LEADERS" = spread ]; then is_even 3; else statuses 1 | jq -e 'all(.[0].shards[]; .leader == 0)'; fi
}
# Looks rarely, since that takes CPU from the pods.
returns() { for _ in $(seq 60); do sleep 1 && leads && return; done; fail 'pod 0 does not lead again'; }
# A fault of the console lasts 10 s.
harm() { curl -fsX POST "http://127.0.0.1:$((port + 99))/try/$1/0" && sleep 2; }

start_behind_nginx
eventually leads
clients_begin
phase well sleep 8
for fault in kill slow; do
  phase "$fault: begins" harm "$fault"
  phase "$fault: lasts" sleep 8
  phase "$fault: ends" returns
  phase well sleep 8
done
clients_end
show_phases

echo 'pod 0 is stopped, and clients ask pod 1:'
shop=http://127.0.0.1:$((port + 1)) clients_begin --overwrite
harm pause
clients_end

for _ in $(seq "${KILLS:-40}"); do
  eventually leads
  clients_begin --overwrite
  sleep 0.5
  kill -9 "$(cat "$data/pod-0/pid")"
  returns >/dev/null
  clients_end >&2
  jq .longest_request_ms "$work/report" >>"$work/longest"
done
jq -rs 'map(round) | sort | "\(length) kills: the longest request took \(.[length / 2 | floor]) ms in the median, \(last) ms at worst"' "$work/longest"
