# shellcheck shell=bash
# The part of data.sh and backup.sh that needs cluster level 4: names, settled refunds, voids and late tracking numbers.
# The caller defines `v1` and `v1_again`, as purchases.sh does.

# correct_orders SUFFIX: one of everything, under ids that end in the suffix.
correct_orders() {
  local order=customers/kim$1/orders/corrected lamp=LAMP$1 one='"lines": [{"line": 0, "quantity": 1}]'
  v1 200 PUT "items/$lamp" '{"prices": {"EUR": "40"}, "name": "Reading lamp"}' >/dev/null
  v1_again 200 PUT "items/$lamp/adjustments/count" '{"count": 9, "reason": "stocktake"}'
  v1_again 200 PUT "$order" '{"currency": "EUR", "payment": "external", "ship": true, "lines": [{"sku": "'"$lamp"'", "quantity": 4, "tax": "30.4"}]}'

  v1_again 200 PUT "$order/shipments/late" "{$one}"
  v1_again 200 PUT "$order/shipments/late/reference" '{"reference": "parcel-2"}'
  v1_again 409 PUT "$order/shipments/late/reference" '{"reference": "parcel-3"}'
  v1_again 200 PUT "$order/shipments/empty" "{$one, \"reference\": \"\"}"
  if has_level 5; then v1_again 200 PUT "$order/shipments/empty/reference" '{"reference": "parcel-4"}'; fi
  v1 200 PUT "$order/shipments/stayed" "{$one}" >/dev/null
  v1_again 200 POST "$order/shipments/stayed/void" '{"reason": "never left"}'
  v1_again 409 PUT "$order/shipments/stayed" "{$one}"

  v1_again 200 PUT "$order/refunds/bank" '{"amount": "12", "settled": true, "reference": "dispute_1", "reason": "chargeback"}'
  v1_again 200 PUT "$order/refunds/failed" "{$one, \"amount\": \"40\", \"reason\": \"returned\"}"
  v1_again 200 POST "$order/refunds/failed/void" '{"reason": "the card is closed"}'
}

# Reads what `correct_orders ''` has made, with a cursor of each list that level 4 adds.
read_corrections() {
  local path
  for path in items/LAMP customers/kim/entries 'orders?sku=LAMP&fulfilment=open'; do v1_again 200 GET "$path"; done
  v1_again 200 GET "orders?order=oldest&limit=3&cursor=$(v1 200 GET 'orders?order=oldest&limit=1' | jq -r .cursor)"
}
