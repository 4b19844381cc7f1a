#!/usr/bin/env bash
# A real cluster behind nginx: it keeps its OpenAPI document, is verified in peace and while each pod is
# killed, and is measured. `cluster.sh [KASSA [PORT]]`
cd "$(dirname "$0")/.." || exit
export KASSA_CLUSTER_LEADERS=gathered
# shellcheck source=tests/faults/lib.sh
. tests/faults/lib.sh

start_behind_nginx
cat "$work/up"
# `cargo test` checks the contract at the pods. With LONG set, the same tests also go through nginx, and
# schemathesis also asks a pod directly. `largest` would only start a cluster of its own again.
if [ -n "${LONG:-}" ]; then
  KASSA_URLS=$shop env -u KASSA_CLUSTER_LEADERS cargo test --test processes contract:: -- --skip largest::
fi
tests/openapi.sh "$shop" ${LONG:+"http://127.0.0.1:$port"}
KASSA_ALLOW_TEST_DATA=true "$kassa" verify --url "$shop" --orders 5000
tests/clients.sh "$shop"
for pod in 0 1 2; do
  KASSA_ALLOW_TEST_DATA=true "$kassa" verify --url "$shop" --orders 5000 --long-prices 2> >(tee "$work/phases-$pod" >&2) &
  verifying=$!
  eventually grep '^checking out' "$work/phases-$pod"
  echo "killing pod $pod"
  kill -9 "$(cat "$data/pod-$pod/pid")"
  wait "$verifying"
  # The next pod may die only when this one is back.
  eventually ready "$pod"
done
stop
whole

# On a new cluster, since no batch replaces the ids that the tests above have used with /v1.
rm -rf "$data"
: >"$work/up"
start_behind_nginx
"$kassa" bench --overwrite --url "$shop" --seconds 5
"$kassa" bench --overwrite --url "$shop" --seconds 5 --hot
"$kassa" bench --overwrite --url "$shop" --seconds 5 --clients 256 --merge 128
for load in purchases 'purchases --merge 128' holds; do
  # shellcheck disable=SC2086 # Its words are arguments.
  "$kassa" bench --url "$shop" --seconds 2 --orders $load
done
stop
whole
