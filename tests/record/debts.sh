# shellcheck shell=bash
# The part of data.sh and backup.sh that needs cluster level 7: an invoice, payments and a failed refund.
# The caller defines `v1` and `v1_again`, as purchases.sh does.

# trade_with_debts SUFFIX: one of everything, under ids that end in the suffix.
trade_with_debts() {
  local orders=customers/max$1/orders
  local basket='"currency": "EUR", "lines": [{"sku": "fee", "stock": false, "quantity": 4, "unit_price": "25"}]'
  v1_again 200 PUT "$orders/invoice" "{$basket, \"payment\": \"invoice\", \"reference\": \"2027-1\", \"due_at\": \"2027-02-01T00:00:00Z\"}"
  v1_again 200 PUT "$orders/invoice/payments/transfer" '{"amount": "60", "via": "other", "reason": "bank transfer"}'
  v1_again 200 PUT "$orders/invoice/refunds/return" '{"lines": [{"line": 0, "quantity": 2}], "reason": "returned"}'
  v1_again 200 PUT "$orders/invoice/payments/credit" '{"amount": "-4", "via": "wallet", "reason": "store credit"}'
  v1_again 200 PUT "$orders/card" "{$basket, \"payment\": \"external\"}"
  v1_again 200 PUT "$orders/card/payments/dispute" '{"amount": "-25", "via": "provider", "reference": "dp_1", "reason": "chargeback"}'
  v1_again 200 PUT "$orders/card/refunds/return" '{"lines": [{"line": 0, "quantity": 2}], "reason": "returned"}'
  v1_again 200 POST "$orders/card/refunds/return/fail" '{"reason": "the card is closed"}'
}
