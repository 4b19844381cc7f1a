#!/usr/bin/env bash
# Goes from three pods to five and back while 48 clients, which never retry, check out from a store of changed orders.
# Prints the time and the rate of each phase. Needs nginx and jq.
#   [ORDERS=1000000] [KEEP=DIR] benches/scale.sh [KASSA [PORT]]
. "$(dirname "$0")/../tests/faults/lib.sh"
SETTLED_S=30

start_behind_nginx
clients_begin --clients 48 --orders changed --count "${ORDERS:-1000000}"
phase '3 pods' sleep "$SETTLED_S"
for pods in 5 3; do
  phase "to $pods pods" "$kassa" scale "$pods" --wait --data "$data"
  phase "$pods pods" sleep "$SETTLED_S"
  is_even "$pods" || fail "shards or leaders are not spread evenly over $pods pods"
done
clients_end
show_phases
