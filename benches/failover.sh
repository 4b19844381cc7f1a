#!/usr/bin/env bash
# What 64 clients, which never retry, notice when the pod that leads is killed, stays dead, is slow, or is stopped.
# Needs nginx and jq.
#   [ROUNDS=10] [KILLS=40] [LOAD='--merge 128'] [KEEP=DIR] [KASSA_CLUSTER_LEADERS=gathered] benches/failover.sh [KASSA [PORT]]
export KASSA_CLUSTER_LEADERS=${KASSA_CLUSTER_LEADERS:-gathered}
. "$(dirname "$0")/../tests/faults/lib.sh"
read -ra load <<<"--overwrite ${LOAD:-}"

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
for _ in $(seq "${ROUNDS:-10}"); do
  eventually leads
  clients_begin "${load[@]}"
  phase well sleep 4
  # A pod that has returned stays slower for a while, so the kill comes last.
  for fault in slow kill; do
    phase "$fault: begins" harm "$fault"
    phase "$fault: lasts" sleep 8
    phase "$fault: ends" returns
    if [ "$fault" = kill ]; then phase 'kill: after' sleep 4; fi
    phase well sleep 4
  done
  clients_end >&2
  show_phases >&2
  cat "$work/run.json" >>"$work/rounds"
done

# Each phase is compared with the two around its fault, in which all pods are well. Student's t is as in pairs.py.
printf '%-14s %-22s %s\n' phase 'rate, of that in peace' 'p99, of that in peace (95 % intervals)'
jq -rs 'def ratio: map(log) | length as $n | (add / $n) as $mean | ([$n - 1, 1] | max) as $free
    | ((1.96 + 2.4 / $free + 3 / $free / $free) * (map(pow(. - $mean; 2)) | add / $free / $n | sqrt)) as $error
    | [$mean, $mean - $error, $mean + $error] | map(exp);
  map(.phases) as $rounds | (1, 2, 3, 5, 6, 7, 8) as $at
  | def peace(figure): ((.[4] | figure) + (if $at < 4 then first else last end | figure)) / 2;
  def of_peace(figure): $rounds | map((.[$at] | figure) / peace(figure)) | ratio;
  [$rounds[0][$at].name] + of_peace(.per_second) + of_peace(.p99_ms) | @tsv' "$work/rounds" |
  awk -F '\t' '{ printf "%-14s %.2f (%.2f to %.2f)    %.2f (%.2f to %.2f)\n", $1, $2, $3, $4, $5, $6, $7 }'

echo 'pod 0 is stopped, and clients ask pod 1:'
shop=http://127.0.0.1:$((port + 1)) clients_begin "${load[@]}"
harm pause
clients_end

for _ in $(seq "${KILLS:-40}"); do
  eventually leads
  clients_begin "${load[@]}"
  sleep 0.5
  kill -9 "$(cat "$data/pod-0/pid")"
  returns >/dev/null
  clients_end >&2
  jq .longest_request_ms "$work/report" >>"$work/longest"
done
jq -rs 'map(round) | sort | "\(length) kills: the longest request took \(.[length / 2 | floor]) ms in the median, \(last) ms at worst"' "$work/longest"
