#!/bin/bash
# Has release e732328 sell so many orders, converts its directory, and compares every balance before and after.
# Usage: large.sh OLD_BINARY NEW_BINARY ORDERS [PORT]
# PODS (default 1) is the size of the cluster. Each further pod stores all orders once more.
set -euo pipefail
old=$(realpath "$1") new=$(realpath "$2") orders=$3 port=${4:-21000} pods=${PODS:-1}
# There are as many items as users.
users=$((orders / 100 + 1))
url=http://127.0.0.1:$port
work=$(mktemp -d)
up=
trap 'stop; rm -rf "$work"' EXIT
cd "$work"

fail() {
  echo "FAILED: $1" >&2
  exit 1
}

# start BINARY DIRECTORY: without a PATH there is no nginx in front.
start() {
  : >up.log
  PATH='' "$1" up --pods "$pods" --data "$2" --http-port "$port" >up.log 2>&1 &
  up=$!
  until grep -qs 'is ready' up.log; do
    kill -0 "$up" 2>/dev/null || fail "$(cat up.log)"
    sleep 0.1
  done
}

stop() {
  [ -z "$up" ] || { kill "$up" && wait "$up"; } || true
  up=
}

# Every user and item, and each hundredth order. The conversion itself compares all orders.
balances() {
  curl -sSf "$url/payment/find_user/[0-$((users - 1))]" "$url/stock/find/[0-$((users - 1))]" \
    "$url/orders/find/[0-$((orders - 1)):100]" | grep -oE '"(credit|stock|price|paid|user_id|total_cost)":[^,}]*'
}

start "$old" old
curl -sSf -X POST "$url/payment/batch_init/$users/100000.01" "$url/stock/batch_init/$users/100000/0.37" \
  "$url/orders/batch_init/$orders/$users/$users/0.37" >/dev/null
# An order of a batch is stored once it is checked out. With many at a time, they share rounds and syncs.
curl -sSf --no-progress-meter --parallel --parallel-max 150 -X POST "$url/orders/checkout/[0-$((orders - 1))]" >/dev/null
balances >before
stop
sold=$(awk -F: -v users="$users" '$1 == "\"stock\"" { left += $2 } END { printf "%d", users * 100000 - left }' before)
[ "$sold" = $((2 * orders)) ] || fail "$sold units are sold, and each order has two"
echo "e732328 has sold $orders orders after $SECONDS s, and stores $(du -sm old | cut -f1) MiB"

measure=()
[ ! -x /usr/bin/time ] || measure=(/usr/bin/time -f 'converted in %e s, with %U s + %S s of processor time and %M KiB of memory')
"${measure[@]}" "$new" convert old --into new | tee report
[[ $(tr -d , <report) == *" $orders orders of which $orders are paid"* ]] || fail "not all orders were compared"

start "$new" new
balances >after
diff before after || fail "the balances differ"
echo "ok: $users users and $users items agree, in $(du -sm new | cut -f1) MiB"
