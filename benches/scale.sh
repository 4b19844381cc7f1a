#!/usr/bin/env bash
# Goes from three pods to five and back while 48 clients, which never retry, check out from a store of changed orders.
# Prints the time and the rate of each phase. Needs nginx and jq.
#   [ORDERS=1000000] benches/scale.sh [KASSA [PORT]]
. "$(dirname "$0")/../tests/faults/lib.sh"
SETTLED_S=20

start_behind_nginx
clients_begin --clients 48 --orders changed --count "${ORDERS:-1000000}"
zero=$EPOCHREALTIME

phase() {
  local from=$EPOCHREALTIME
  "${@:2}" >/dev/null
  echo "{\"name\": \"$1\", \"from\": $from, \"to\": $EPOCHREALTIME}" >>"$work/phases"
}

phase '3 pods' sleep "$SETTLED_S"
for pods in 5 3; do
  phase "to $pods pods" "$kassa" scale "$pods" --wait --data "$data"
  phase "$pods pods" sleep "$SETTLED_S"
  is_even "$pods" || fail "shards or leaders are not spread evenly over $pods pods"
done
clients_end

printf '%-10s %8s %12s %12s\n' phase seconds 'checkouts/s' 'longest, ms'
jq -r --argjson zero "$zero" --slurpfile report "$work/report" '
  . as $phase | [$report[0].samples[] | select(.at_s + $zero | . >= $phase.from and . < $phase.to)]
  | [$phase.name, $phase.to - $phase.from, (map(.per_second) | add / length), (map(.max_ms) | max)] | @tsv' "$work/phases" |
  awk -F '\t' '{ printf "%-10s %8.1f %12.0f %12.0f\n", $1, $2, $3, $4 }'
