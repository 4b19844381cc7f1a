# shellcheck shell=bash
# The part of data.sh and backup.sh that needs cluster level 6: orders with rates of tax, and their refunds.
# The caller defines `v1` and `v1_again`, as purchases.sh does.

# trade_with_rates SUFFIX: one of everything, under ids that end in the suffix.
trade_with_rates() {
  local orders=customers/lea$1/orders fee='"sku": "fee", "stock": false, "quantity": 3, "unit_price": "3.70"'
  local terms='"currency": "EUR", "payment": "external", "discount": "1"'
  v1_again 200 PUT "$orders/own" "{$terms, \"lines\": [{$fee, \"tax_rate\": \"19\", \"tax\": \"1.93\"}]}"
  v1_again 200 PUT "$orders/rated" "{$terms, \"tax_included\": true, \"tax_region\": \"FR\", \"hold_seconds\": 600, \"lines\": [{$fee, \"tax_rate\": \"20\"}, {$fee, \"tax_rate\": \"5.5\"}]}"
  v1_again 200 POST "$orders/rated/capture" '{}'
  v1_again 200 PUT "$orders/rated/refunds/unit" '{"lines": [{"line": 0, "quantity": 1}], "reason": "returned"}'
  v1_again 200 PUT "$orders/rated/refunds/named" '{"taxes": [{"rate": "5.5", "amount": "2"}], "reason": "worn"}'
  v1_again 200 PUT "$orders/rated/refunds/bank" '{"amount": "5", "settled": true, "reason": "chargeback"}'
  v1_again 200 POST "$orders/rated/refunds/bank/void" '{"reason": "dispute won"}'
}
