# shellcheck shell=bash
# The part of data.sh and backup.sh that needs cluster level 3: currencies, tax, locations, shipments and searches.
# The caller defines `v1` and `v1_again`, as purchases.sh does.
# shellcheck disable=SC2154 # The caller sets `kassa`.

has_level() { [[ $("$kassa" --version) =~ highest\ cluster\ level\ ([0-9]+) ]] && [ "${BASH_REMATCH[1]}" -ge "$1" ]; }

# trade_with_tax SUFFIX: one of everything, under ids that end in the suffix.
trade_with_tax() {
  local eve=customers/eve$1 coat=COAT$1 book=BOOK$1 basket order
  v1 200 PUT "items/$coat" '{"prices": {"EUR": "100", "JPY": "16000", "KWD": "33.125"}, "locations": ["berlin", "001"]}' >/dev/null
  v1 200 PUT "items/$book" '{"prices": {"EUR": "100"}}' >/dev/null
  v1_again 200 PUT "items/$coat/adjustments/count" '{"count": 50, "location": "berlin", "reason": "stocktake"}'
  v1_again 200 PUT "items/$coat/adjustments/move" '{"delta": 20, "from": "berlin", "location": "001", "reason": "transfer"}'
  v1_again 200 PUT "items/$book/adjustments/count" '{"count": 50, "reason": "stocktake"}'
  v1_again 200 PUT "$eve" '{}'
  v1_again 200 PUT "$eve/adjustments/euros" '{"delta": "500", "currency": "EUR", "reason": "gift"}'
  v1_again 200 PUT "$eve/adjustments/yen" '{"delta": "90000", "currency": "JPY", "reason": "gift"}'

  basket='"currency": "EUR", "payment": "external", "lines": [{"sku": "'$book'", "quantity": 1}, '
  basket+='{"sku": "'$coat'", "quantity": 1, "tax": "19", "location": "berlin"}]'
  # Level 3 gives the book's refund 8.58 of the coat's tax. A repeat must show that amount at every later level.
  for order in taxed unrefunded; do v1_again 200 PUT "$eve/orders/$order" "{$basket, \"reference\": \"pay_$order\"}"; done
  v1_again 200 PUT "$eve/orders/taxed/refunds/book" '{"lines": [{"line": 0, "quantity": 1}], "amount": "99", "reason": "worn"}'
  v1_again 409 PUT "$eve/orders/taxed/refunds/book" '{"lines": [{"line": 0, "quantity": 1}], "amount": "98", "reason": "worn"}'
  v1_again 200 PUT "$eve/orders/taxed/refunds/amount" '{"amount": "10", "to": "wallet", "reason": "late"}'
  v1_again 200 PUT "$eve/orders/taxed/refunds/tax" '{"amount": "5", "tax": "0.8", "reason": "scratch"}'
  v1_again 200 PUT "$eve/orders/taxed/refunds/coat" '{"lines": [{"line": 1, "quantity": 1, "restock": true}], "amount": "105", "reason": "returned"}'

  order=$eve/orders/parcels
  v1_again 200 PUT "$order" '{"currency": "KWD", "payment": "external", "ship": true, "tax_included": true, "metadata": {"channel": "web"}, "lines": [{"sku": "'"$coat"'", "quantity": 5, "discount": "0.005", "tax": "7.001", "location": "001"}]}'
  v1_again 200 PUT "$order/shipments/1" '{"lines": [{"line": 0, "quantity": 2}], "reference": "parcel-1"}'
  v1_again 200 PUT "$order/refunds/cancelled" '{"lines": [{"line": 0, "quantity": 1}], "unshipped": true, "reason": "too many"}'
  v1_again 200 PUT "$order/refunds/broken" '{"lines": [{"line": 0, "quantity": 1, "restock": false}], "unshipped": true, "reason": "torn"}'

  order='{"currency": "JPY", "payment": "wallet", "ship": true, "lines": [{"sku": "'$coat'", "quantity": 2, "tax": "3201", "limit": 2, "location": "001"}]}'
  v1_again 200 PUT "$eve/orders/limited" "$order"
  v1_again 409 PUT "$eve/orders/over-the-limit" "$order"
  v1_again 200 PUT "$eve/orders/limited/shipments/all" '{}'

  v1_again 200 PUT "$eve/orders/replaced" "{$basket, \"wallet_amount\": \"20\", \"hold_seconds\": 900}"
  v1 200 POST "$eve/orders/replaced/extend" "{\"expires_at\": \"$(date -ud '1 hour' +%FT%TZ)\"}" >/dev/null
  v1_again 200 PUT "$eve/orders/replacing" "{$basket, \"wallet_amount\": \"30\", \"hold_seconds\": 900, \"ship\": true, \"replaces\": \"replaced\"}"
  v1_again 200 POST "$eve/orders/replacing/capture" '{"reference": "pay_replacing"}'
  v1_again 409 POST "$eve/orders/replaced/capture" '{}'

  v1 200 PUT "items/$book" '{"for_sale": false}' >/dev/null
  v1_again 409 PUT "$eve/orders/recalled" "{$basket}"
}

# Reads what `trade_with_tax ''` has made, with a cursor of each list that level 3 adds.
read_commerce() {
  local path
  for path in items/COAT items/BOOK customers/eve/entries 'orders?id=taxed' 'orders?reference=pay_replacing'; do
    v1_again 200 GET "$path"
  done
  for path in 'orders?' 'orders?fulfilment=open&' 'items/COAT/entries?location=001&'; do
    v1_again 200 GET "${path}cursor=$(v1 200 GET "${path}limit=1" | jq -r .cursor)"
  done
}
