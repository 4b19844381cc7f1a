#!/usr/bin/env bash
# Records a small backup with every kind of file and entry, and what it has to restore: backup.sh KASSA ARCHIVE [PORT]
# A sealed ledger needs 24 MiB of entries, so one customer gets many long orders. They compress well.
set -euo pipefail
kassa=$(realpath "$1")
archive=$(realpath "$2")
port=${3:-22000}
# shellcheck source=tests/record/commerce.sh
. "$(dirname "$0")/commerce.sh"
# shellcheck source=tests/record/corrections.sh
. "$(dirname "$0")/corrections.sh"
# shellcheck source=tests/record/rates.sh
. "$(dirname "$0")/rates.sh"
# shellcheck source=tests/record/debts.sh
. "$(dirname "$0")/debts.sh"
work=$(mktemp -d)
trap 'kill "$pod"; wait; rm -rf "$work"' EXIT
cd "$work"
"$kassa" serve --pod 0 --peers "0=127.0.0.1:$((port + 2))" --fabric "127.0.0.1:$((port + 2))" --http "127.0.0.1:$port" \
  --operator "127.0.0.1:$((port + 1))" --data data --set cluster.shards=2 --set cluster.join_only=false 2>log &
pod=$!
until curl -fso /dev/null "127.0.0.1:$port/readyz"; do sleep 0.1; done
operate() { "$kassa" "$@" --url "127.0.0.1:$((port + 1))"; }
send() { curl -fsS -X "$1" "127.0.0.1:$port/$2" ${3:+--data "$3"}; }
# v1 STATUS METHOD PATH BODY
v1() { [ "$(curl -sS -X "$2" --data "$4" -o answer -w '%{http_code}' "127.0.0.1:$port/v1/$3")" = "$1" ] || { cat answer >&2 && false; }; }
v1_again() { v1 "$@"; }

# One of everything, under ids that end in $1.
trade() {
  local customer=v1/customers/c$1 cart
  send PUT "v1/items/MUG$1" '{"price": "7.25"}'
  send PUT "v1/items/MUG$1/adjustments/1" '{"delta": 100, "reason": "delivery"}'
  send PUT "v1/items/MUG$1" '{"price": "7.5"}'
  send PUT "$customer" '{}'
  send PUT "$customer/adjustments/1" '{"delta": "500", "reason": "gift"}'
  send PUT "$customer/orders/paid" "{\"lines\": [{\"sku\": \"MUG$1\", \"quantity\": 3}], \"payment\": \"wallet\"}"
  send PUT "$customer/orders/paid/refunds/1" '{"lines": [{"line": 0, "quantity": 1, "restock": true}], "reason": "back"}'
  for end in capture release; do
    send PUT "$customer/orders/$end" "{\"lines\": [{\"sku\": \"MUG$1\", \"quantity\": 2}], \"payment\": \"external\", \"hold_seconds\": 900}"
    send POST "$customer/orders/$end/$end" '{}'
  done
  send POST "$customer/orders/never/release" '{}'
  send POST "stock/batch_init/3/$1/1"
  send POST "payment/batch_init/3/$((10 * $1))"
  send POST "orders/batch_init/$((10 - $1))/3/3/1"
  send POST orders/checkout/0
  cart=$(send POST "orders/create/c$1" | jq -r .order_id)
  send POST "orders/addItem/$cart/MUG$1/1"
  send POST "payment/pay/c$1/$cart/7.5"
  send POST "orders/checkout/$cart"
  printf '%s\ttrue\n' "$cart" >>carts.tsv
  if has_level 3; then trade_with_tax "$1"; fi
  if has_level 4; then correct_orders "$1"; fi
  if has_level 6; then trade_with_rates "$1"; fi
  if has_level 7; then trade_with_debts "$1"; fi
}

trade 5 >/dev/null
printf '%s\tfalse\n' "$(send POST orders/create/c5 | jq -r .order_id)" >>carts.tsv
operate backup backup
trade 6 >/dev/null
lines=$(jq -nc '[range(2000) | {sku: ("x" * 128), quantity: 1, unit_price: "0", stock: false}]')
echo "{\"lines\": $lines, \"payment\": \"external\"}" >long.json
for order in $(seq 100); do send PUT "v1/customers/long/orders/$order" @long.json >/dev/null; done
operate backup backup
trade 7 >/dev/null
operate backup backup
for what in items customers orders; do operate export "$what" --format jsonl; done | jq -c 'select(.customer != "long")' >expected.jsonl
tar --create --gzip --sort=name --owner=0 --group=0 --numeric-owner --file "$archive" backup expected.jsonl carts.tsv
