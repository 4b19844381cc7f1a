#!/usr/bin/env bash
# Real clusters in which each setting differs once from the default: the contract holds on each, and `kassa verify` finds its books right.
# `configs.sh [KASSA [PORT]]`; each cluster listens on eight ports from PORT on, for operators 100 above, and for its fabric 200 above.
set -euo pipefail
cd "$(dirname "$0")/.."
kassa=${1:-target/release/kassa}
port=${2:-18000}
# Every pod leads something, as on several machines.
export KASSA_CLUSTER_LEADERS=spread
work=$(mktemp -d)
up=
finish() {
  local status=$?
  [ -z "$up" ] || kill "$up" 2>/dev/null || true
  wait || true
  if [ "$status" = 0 ]; then rm -rf "$work"; else echo "the pods' logs and data are kept in $work" >&2; fi
}
trap finish EXIT

# The settings of all pods, and flags of `up` behind a bar.
configurations=(
  'checkout.commit="blocking"'
  'payment.protocol="quorum" stock.protocol="paxos"'
  'payment.protocol="quorum" stock.write_quorum="all"'
  '| --pods 6 --payment-pods 3 --stock-pods 3'
  '| --pods 2'
  '| --pods 1'
)

for configuration in "${configurations[@]}"; do
  printf '\n== %s\n' "$configuration"
  began=$SECONDS
  tr ' ' '\n' <<<"${configuration%%|*}" >"$work/shared.toml"
  flags=()
  [[ $configuration != *'|'* ]] || read -ra flags <<<"${configuration#*|}"
  : >"$work/out"
  "$kassa" up --fresh --no-restart --data "$work/data" --http-port "$port" --nginx "$((port - 100))" \
    --config "$work/shared.toml" "${flags[@]}" >"$work/out" 2>&1 &
  up=$!
  for _ in $(seq 600); do
    grep -q 'is ready' "$work/out" && break
    kill -0 "$up" || { cat "$work/out"; exit 1; }
    sleep 0.1
  done
  pods=$(sed -n 's/^  pods *//p' "$work/out")
  if [ "$(wc -w <<<"$pods")" -lt 3 ]; then grep -q 'CANNOT LOSE A POD' "$work/out"; fi
  # `largest` starts a cluster of its own, which has none of these settings. It runs once, for the spread leaders.
  options=(--skip largest::)
  [ "$configuration" != "${configurations[-1]}" ] || options=()
  if [[ $configuration == *blocking* ]]; then
    # The textbook's commit has no ledger, and no purchases of /v1.
    for topic in bad_fields corrections currencies default_refunds flash_sales holds ledger locations preconditions purchases ranges shipping tax_rates unknown_skus; do
      options+=(--skip "contract::$topic::")
    done
    # The buyers of a flash sale queue for locks. Beside other tests, some would wait longer than a request may.
    options+=(--test-threads 1)
    [ "$(curl -s -o /dev/null -w '%{http_code}' "${pods%% *}/v1/items")" = 501 ]
  fi
  # shellcheck disable=SC2086 # one URL each
  KASSA_URLS=$(printf '%s,' $pods | sed 's/,$//') cargo test -q --test processes contract:: -- "${options[@]}" >"$work/contract" 2>&1 ||
    { cat "$work/contract"; exit 1; }
  grep 'test result' "$work/contract"
  KASSA_ALLOW_TEST_DATA=true "$kassa" verify --url "http://127.0.0.1:$((port - 100))" --orders 2000
  "$kassa" status --data "$work/data"
  kill "$up"
  wait "$up"
  up=
  for directory in "$work"/data/pod-*; do "$kassa" check "$directory" >/dev/null; done
  echo "$((SECONDS - began)) s"
done
