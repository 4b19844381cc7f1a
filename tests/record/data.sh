#!/bin/bash
# Records data directories of a release, with the answers that they must give.
# Usage: data.sh BINARY tests/released/COMMIT PORT [CASE…]
# Each case becomes CASE.tar.gz, unless that exists. tests/released/README.md says what an archive holds.
set -euo pipefail
scripts=$(realpath "$(dirname "$0")")
# shellcheck source=tests/record/lib.sh
. "$scripts/lib.sh"
# shellcheck source=tests/record/purchases.sh
. "$scripts/purchases.sh"
# shellcheck source=tests/record/commerce.sh
. "$scripts/commerce.sh"
# shellcheck source=tests/record/corrections.sh
. "$scripts/corrections.sh"
# shellcheck source=tests/record/rates.sh
. "$scripts/rates.sh"
# shellcheck source=tests/record/debts.sh
. "$scripts/debts.sh"

CASES=(stopped killed checkpoints checkpoints-killed other-protocols other-protocols-killed blocking blocking-killed
  replaced-disk five-pods one-pod)
if has_command scale; then CASES+=(scaled); fi
if has_command trim; then CASES+=(holds-open holds-due); fi
if has_flag up --zones; then CASES+=(zones); fi
if has_level 5; then CASES+=(joint-killed); fi

# The load checks out the first ORDERS orders of a batch, which name the first BUYERS users and items.
ORDERS=300 BUYERS=10

# ask METHOD PATH [KEY]: prints the answer's body and status. The request goes to any of the `pods`.
ask() { curl -sS -m 70 -X "$1" ${3:+-H "Idempotency-Key: $3"} -w '\t%{http_code}\n' "$(pod $((RANDOM % pods)))$2"; }

# requests WRITE_OUT [OPTION…]: makes a configuration for curl of rows of method, path and key.
requests() {
  local method path key count=0
  while read -r method path key; do
    [ $((count++)) = 0 ] || echo next
    printf '%s\n' "url = http://127.0.0.1:$((port + count % pods))$path" "request = $method" "write-out = \"$1\"" "${@:2}"
    [ "$key" = - ] || echo "header = \"Idempotency-Key: $key\""
  done
}

# ask_all FILE: sends the requests of these rows in turn, and prints each row with the body and status of its answer.
ask_all() {
  requests '\t%{http_code}\n' <"$1" | curl -sS --config - >answers
  paste "$1" answers
}

# expect STATUS METHOD PATH: sends a request under a new key, and sets `answer`.
expect() {
  keys=$((keys + 1))
  answer=$(ask "$2" "$3" "key-$keys")
  [[ $answer == *$'\t'$1 ]] || fail "$2 $3 should give $1: $answer"
}

# A request that takes effect, and that is to be repeated later.
act() {
  expect 200 "$@"
  printf '%s\t%s\t%s\n' "$1" "$2" "key-$keys" >>acts
}

gets() { printf 'GET\t%s\t-\n' "$@"; }
watch_user() { gets "/payment/find_user/$1" >>reads; }
watch_item() { gets "/stock/find/$1" >>reads; }
watch_order() { gets "/orders/find/$2" "/payment/status/$1/$2" >>reads; }

# These set the variable that their first argument names.
new_user() {
  act POST /payment/create_user
  printf -v "$1" %s "$(field user_id <<<"$answer")"
  act POST "/payment/add_funds/${!1}/$2"
  watch_user "${!1}"
}

new_item() {
  act POST "/stock/item/create/$2"
  printf -v "$1" %s "$(field item_id <<<"$answer")"
  act POST "/stock/add/${!1}/$3"
  watch_item "${!1}"
}

# new_order USER [ITEM/UNITS…]: sets `order`.
new_order() {
  act POST "/orders/create/$1"
  order=$(field order_id <<<"$answer")
  watch_order "$1" "$order"
  for line in "${@:2}"; do act POST "/orders/addItem/$order/$line"; done
}

# Users, items and orders in each state that they can have.
fill_shop() {
  local ann bob poor tea cup dust
  new_user ann 1000.50
  new_user bob 999999999999999.000000000000000001
  new_user poor 1
  new_item tea 7.25 100
  new_item cup 12 9007199254740991
  new_item dust 7.289374982374123 40
  act POST "/stock/subtract/$tea/3"
  act POST "/payment/pay/$ann/0.25"

  # Refused, for want of credit and of stock.
  new_order "$poor" "$tea/1" "$cup/1"
  expect 409 POST "/orders/checkout/$order"
  new_order "$bob" "$tea/1" "$dust/41"
  expect 409 POST "/orders/checkout/$order"
  # Empty, open, and edited.
  new_order "$ann"
  new_order "$ann" "$tea/2" "$cup"
  new_order "$ann" "$tea/2" "$cup/1" "$tea/3" "$dust/1"
  act DELETE "/orders/removeItem/$order/$tea/4"
  act DELETE "/orders/removeItem/$order/$cup"
  act POST "/orders/addItem/$order/$cup/5"
  # Paid, and checked out a second time under another key.
  new_order "$bob" "$tea/2" "$cup/3" "$dust/3"
  act POST "/orders/checkout/$order"
  act POST "/orders/checkout/$order"
  # Prepaid: open, checked out, and by another user.
  new_order "$ann" "$tea/2"
  act POST "/payment/pay/$ann/$order/14.50"
  new_order "$ann" "$cup/1"
  act POST "/payment/pay/$ann/$order/12"
  act POST "/orders/checkout/$order"
  new_order "$ann" "$cup/2"
  act POST "/payment/pay/$bob/$order/24"
  watch_order "$bob" "$order"
  # Cancelled and then edited.
  new_order "$ann" "$tea/2" "$dust/1"
  act POST "/orders/checkout/$order"
  act POST "/payment/cancel/$ann/$order"
  act DELETE "/orders/removeItem/$order/$tea"
  act POST "/orders/addItem/$order/$cup/1"
  # Paid and cancelled under more keys than the order's own record keeps, and paid in the end.
  new_order "$bob" "$tea/1"
  for _ in 1 2 3 4 5; do
    act POST "/orders/checkout/$order"
    act POST "/payment/cancel/$bob/$order"
  done
  act POST "/orders/checkout/$order"
  # Removed.
  new_order "$ann" "$tea/1"
  act DELETE "/orders/remove/$order"

  load_batches "$tea"
}

# Batches that overwrite parts of earlier ones, and changes to what they made.
load_batches() {
  local number buyer
  act POST /payment/batch_init/14/50
  act POST /stock/batch_init/14/5/3
  act POST "/orders/batch_init/$((ORDERS + 8))/$BUYERS/$BUYERS/9"
  # The next batches void these three and their keys.
  expect 200 POST /payment/add_funds/10/7
  expect 200 POST /stock/add/10/7
  expect 200 POST "/orders/addItem/$ORDERS/$1/7"
  act POST /payment/add_funds/13/7
  act POST /stock/add/13/7
  act POST /payment/batch_init/12/10000
  act POST /stock/batch_init/12/1000/2
  act POST "/orders/batch_init/$((ORDERS + 6))/$BUYERS/$BUYERS/2"
  act POST /payment/add_funds/11/0.01
  act POST /stock/subtract/11/1
  for number in 10 11 12 13 14; do
    watch_user "$number"
    watch_item "$number"
  done

  act POST "/orders/addItem/$((ORDERS + 1))/$1/2"
  act POST "/orders/checkout/$((ORDERS + 2))"
  act POST "/orders/checkout/$((ORDERS + 3))"
  for number in $(seq "$ORDERS" $((ORDERS + 7))); do
    buyer=$(ask GET "/orders/find/$number" | field user_id)
    watch_order "$buyer" "$number"
    if [ "$number" = $((ORDERS + 3)) ]; then act POST "/payment/cancel/$buyer/$number"; fi
  done
  act DELETE "/orders/remove/$((ORDERS + 4))"
}

# A cart with so many edits that its owner folds them.
fill_long_cart() {
  local user item
  new_user user 5
  new_item item 0.01 1
  new_order "$user" "$item/1"
  curl -sSf -X POST -o /dev/null "$(pod 0)/orders/addItem/$order/$item/[1-2100]"
  act DELETE "/orders/removeItem/$order/$item/3000"
}

# Makes the logs long, so that checkpoints write all that came before. These requests are refused, and compress well.
# fill_logs ROUTE…
fill_logs() {
  local id paths
  printf -v id '%0128d' 0
  paths=("${@/%//${id}/[1-500]}")
  curl --no-progress-meter --parallel --parallel-max 8 -X POST "${paths[@]/#/$(pod 0)}" >/dev/null
}

# The reads come before and after the repeats, which must change nothing.
record_answers() {
  local number
  ask_all reads >before-repeats
  ask_all acts >repeats.tsv
  ask_all reads >reads.tsv
  diff before-repeats reads.tsv || fail "a repeat changed something"
  for number in $(seq 0 $((BUYERS - 1))); do gets "/payment/find_user/$number" "/stock/find/$number"; done >buyers
  ask_all buyers >books.tsv
  if grep -vE $'\t(200|404)$' reads.tsv repeats.tsv books.tsv; then fail "a request failed"; fi
}

# Checks out 24 orders at a time. Prints the URL, the status and the exit code of curl as each one ends.
#
# Each has a connection of its own. If a connection that was used before breaks, curl silently tries another one.
load() {
  seq 0 $((ORDERS - 1)) | sed 's|.*|POST /orders/checkout/& load-&|' |
    requests '%{stderr}%{url} %{http_code} %{exitcode}\n' 'output = /dev/null' 'header = "Connection: close"' |
    curl --no-progress-meter --parallel --parallel-immediate --parallel-max 24 --config - 2>&1 || true
}

has_joint_shard() { curl -sf "$(operators 0)/status" | grep -q '"joint"'; }

# Adds pod 3, and pauses it while a shard's membership is joint. The move cannot end until that pod has the joint entry.
pause_in_a_joint_move() {
  local deadline=$((SECONDS + 60))
  "$kassa" scale 4 --data data >>up.log
  while [ "$SECONDS" -lt "$deadline" ]; do
    # A slow disk draws each move out.
    curl -s -o /dev/null -X POST -H 'Kassa-Console: 1' "$(pod 99)/try/slow/3"
    has_joint_shard || continue
    kill -STOP "$(<data/pod-3/pid)"
    sleep 0.3
    if has_joint_shard; then return; fi
    kill -CONT "$(<data/pod-3/pid)"
  done
  fail 'no shard stayed in a joint membership'
}

# Kills all pods at once when a third of the orders are answered.
kill_under_load() {
  local pids line answered=0
  mapfile -t pids < <(cat data/pod-*/pid)
  load | while read -r line; do
    if [ $((++answered)) = $((ORDERS / 3)) ]; then kill -KILL "${pids[@]}"; fi
    echo "$line"
  done
}

# Rows of order and status. The status is 000 if the checkout was sent and never answered. Exit code 7 of curl means not sent.
sent() { awk '/^http/ && $3 != 7 { sub(".*/", "", $1); print $1 "\t" $2 }' | sort -n; }

configure() {
  [ "$1" = stopped ] || echo 'cluster.shards = 4'
  case $1 in
    other-protocols*) printf '%s\n' 'payment.protocol = "quorum"' 'stock.protocol = "paxos"' ;;
    blocking*) echo 'checkout.commit = "blocking"' ;;
  esac
  case $1 in
    stopped | killed | joint-killed | holds-due) ;;
    *)
      echo 'limits.log_bytes_max = 65536'
      # The logs of e732328 stay below that size.
      if [[ $("$kassa" serve --print-config) == *dirty_records_max* ]]; then echo 'limits.dirty_records_max = 16'; fi
      ;;
  esac
}

# A hold lasts a week at most. So one case is recorded a century ahead, where its holds stay open, and one in the past.
shift_clocks() {
  LD_PRELOAD=$(faketime -m -f +0 printenv LD_PRELOAD) || fail 'this case needs faketime'
  export LD_PRELOAD FAKETIME=$1 FAKETIME_DONT_FAKE_MONOTONIC=1 FAKETIME_FORCE_MONOTONIC_FIX=0 NO_FAKE_STAT=1
}

# One case leaves its outbox in a checkpoint, and the other only in the log.
end_with_holds() {
  record_v1_answers
  fill_outbox
  case $1 in
    holds-open) fill_logs /payment/add_funds /payment/pay ;;
    holds-due) kill -KILL "$(<data/pod-0/pid)" "$(<data/pod-1/pid)" "$(<data/pod-2/pid)" ;;
  esac
}

record() {
  local flags=() files=(data kassa.toml {reads,repeats,books,load}.tsv)
  pods=3 keys=0
  case $1 in
    five-pods) pods=5 flags=(--pods 5 --payment-pods 3) ;;
    one-pod) pods=1 flags=(--pods 1) ;;
    *killed) flags=(--no-restart) ;;
    holds-*) pods=5 flags=(--pods 5 --payment-pods 3 --stock-pods 3 --no-restart) ;;
    zones) pods=4 flags=(--pods 4 --zones 3) ;;
  esac
  case $1 in
    holds-open) shift_clocks +36500d ;;
    holds-due) shift_clocks -365d ;;
  esac
  configure "$1" >kassa.toml
  start "${flags[@]}"
  if [[ $1 == holds-* ]]; then
    mkdir purchases
    files+=(purchases)
    trim_ledger
    trade
    if has_level 3; then trade_with_tax ''; fi
    if has_level 4; then correct_orders ''; fi
    if has_level 6; then trade_with_rates ''; fi
    if has_level 7; then trade_with_debts ''; fi
    if has_level 3; then read_commerce; fi
    if has_level 4; then read_corrections; fi
  fi
  fill_shop
  case $1 in
    holds-*) read_feed ;;
    one-pod) fill_long_cart ;;
    scaled) "$kassa" scale 4 --wait --data data >>up.log ;;
    replaced-disk)
      lose_disk
      replace_disk /dev/null
      eventually curl -sf -o /dev/null "$(pod 2)/readyz"
      ;;
  esac
  if grep -q log_bytes_max kassa.toml; then fill_logs /payment/add_funds /stock/add; fi
  record_answers
  if [ "$1" = joint-killed ]; then pause_in_a_joint_move; fi
  if [[ $1 == *killed ]]; then
    kill_under_load | sent >load.tsv
    grep -q '000$' load.tsv || fail "no checkout was in flight"
  else
    load | sent >load.tsv
    [ "$(grep -c '200$' load.tsv)" = "$ORDERS" ] || fail "not all checkouts succeeded"
  fi
  if [[ $1 == holds-* ]]; then end_with_holds "$1"; fi
  stop
  unset LD_PRELOAD
  tar --sparse --sort=name --owner=0 --group=0 --numeric-owner -cf - "${files[@]}" | gzip -9n >archive
  mv archive "$out/$1.tar.gz"
}

[ $# = 3 ] || CASES=("${@:4}")
for name in "${CASES[@]}"; do
  [ ! -e "$out/$name.tar.gz" ] || continue
  mkdir "$work/$name"
  cd "$work/$name"
  record "$name"
  echo "$name: $(grep -c '200$' load.tsv) of $(wc -l <load.tsv) checkouts answered, $(wc -c <"$out/$name.tar.gz") bytes"
done
