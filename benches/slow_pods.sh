#!/usr/bin/env bash
# What clients behind nginx, which never retry, notice when disks turn slow under 20 purchases a second. Needs nginx and jq.
# Each case lists its slow pods, and gets a new cluster.
#   [CASES='0,1,2 1,2 0'] [SYNC_MS=500] [DURATION=120] [UP_PODS=3] [KASSA_CLUSTER_LEADERS=spread] benches/slow_pods.sh [KASSA [PORT]]
# shellcheck source=tests/faults/lib.sh
. "$(dirname "$0")/../tests/faults/lib.sh"

ballots() { statuses "${UP_PODS:-3}" | jq -c '[.[].shards[] | [.module, .shard, .ballot]] | unique'; }
# The pods of `kassa up` take faults on their standard input.
tell_slow_pods() { for pod in ${slow//,/ }; do echo "$1" >"/proc/$(cat "$data/pod-$pod/pid")/fd/0"; done; }

for slow in ${CASES:-0,1,2 1,2 0}; do
  data=$work/cluster-$slow
  start_behind_nginx
  clients_begin --orders purchases --rate 20
  sleep 3
  before=$(ballots)
  tell_slow_pods "slow-disk ${SYNC_MS:-500}"
  sleep "${DURATION:-120}"
  after=$(ballots)
  tell_slow_pods heal
  kill "$clients"
  wait "$clients" || fail "$(cat "$work/clients")"
  clients=
  jq -r --arg slow "$slow" --argjson before "$before" --argjson after "$after" '
    "slow pods \($slow): \(.errors_total) of \(.committed + .errors_total) purchases failed; median \(.latency_ms.p50 | round) ms, "
    + "longest \(.longest_request_ms | round) ms; \($before - $after | length) shards had an election"' "$work/report"
  stop
done
