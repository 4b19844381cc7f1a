# shellcheck shell=bash
# For roll.sh: purchases, holds and corrections of /v1, and a backup that the release begins.
# shellcheck disable=SC2154 # roll.sh and faults/lib.sh set the variables.
shoppers_script=$(realpath "$(dirname "$0")/../backup/shoppers.py")
backup=$work/backup
shoppers='' corrector='' follower='' holds=0
refund_taxes=()

shop_begins() {
  python3 "$shoppers_script" buy-without-retries "$shop" "$work/acknowledged" --tax &
  shoppers=$!
  eventually test -s "$work/acknowledged"
  correct_until_told &
  corrector=$!
  backup_began=$("$old" backup "$backup" --data "$data" | sed -n 's/.*any time from \([^ ]*\) to .*/\1/p')
  follow_with "$old"
}

v1() { curl -fsS -X "$1" "$shop/v1/customers/patient/orders/$2" ${3:+--data "$3"}; }
has_state() { [ "$(v1 GET "$1" | jq -r .state)" = "$2" ]; }

# Two holds are open while a pod changes its build. One is captured afterwards, and the other expires.
place_holds() {
  local order='"lines": [{"sku": "item-0", "quantity": 1}], "payment": "external"'
  holds=$((holds + 1))
  v1 PUT "long-$holds" "{$order, \"hold_seconds\": 3600}" >/dev/null
  v1 PUT "short-$holds" "{$order, \"hold_seconds\": 2}" >/dev/null
}

end_holds() {
  v1 POST "long-$holds/capture" '{}' >/dev/null || fail "hold $holds cannot be captured"
  eventually has_state "short-$holds" expired
}

# Refunds a book without tax that was bought beside a coat with tax, and repeats all earlier such refunds.
# The cluster's level decides a new refund's tax, whichever build leads, and a repeat keeps its tax for good.
refund_book() {
  local number tax line='"quantity": 1, "unit_price": "100"'
  refund_taxes+=("$(statuses 3 | jq -r 'if any(.level >= 4) then "0" else "8.58" end')")
  for number in "${!refund_taxes[@]}"; do
    v1 PUT "taxed-$number" "{\"currency\": \"EUR\", \"payment\": \"external\",
      \"lines\": [{\"sku\": \"item-0\", $line}, {\"sku\": \"item-1\", $line, \"tax\": \"19\"}]}" >/dev/null
    tax=$(v1 PUT "taxed-$number/refunds/1" '{"lines": [{"line": 0, "quantity": 1}], "amount": "99", "reason": "worn"}' | jq -r '.refunds[].tax')
    [ "$tax" = "${refund_taxes[number]}" ] || fail "refund $number has the tax $tax instead of ${refund_taxes[number]}"
  done
}

# Makes every kind of correction on one order after the other, and looks its item up. No request is repeated.
correct_until_told() {
  local count=0 order unit='"lines": [{"line": 0, "quantity": 1}]'
  until [ -e "$work/enough" ]; do
    order=corrected-$((count += 1))
    v1 PUT "$order" '{"currency": "EUR", "payment": "external", "ship": true, "lines": [{"sku": "item-0", "quantity": 2, "unit_price": "10"}]}'
    v1 PUT "$order/shipments/1" "{$unit}"
    v1 PUT "$order/shipments/1/reference" '{"reference": "parcel-1"}'
    v1 POST "$order/shipments/1/void" '{"reason": "never left"}'
    v1 PUT "$order/refunds/1" '{"amount": "5", "settled": true, "reason": "chargeback"}'
    v1 POST "$order/refunds/1/void" '{"reason": "dispute won"}' | jq -e '.refunded == "0" and .voided_shipments[0].reference == "parcel-1"'
    curl -fsS "$shop/v1/items?id=item-0&id=item-1" | jq -e '.data | length == 2'
  done >/dev/null
  echo "$count orders were corrected, and no request failed"
}

# The cluster's level decides whether an empty reference takes a tracking number, whichever build leads. The shipment is the release's.
track_empty_reference() {
  local expected answer
  v1 PUT empty '{"payment": "external", "ship": true, "lines": [{"sku": "item-0", "quantity": 1}]}' >/dev/null
  v1 PUT empty/shipments/1 '{"reference": ""}' >/dev/null
  expected=$(statuses 3 | jq -r 'if any(.level >= 5) then "parcel-1" else "id_reused" end')
  answer=$(curl -sS -X PUT "$shop/v1/customers/patient/orders/empty/shipments/1/reference" --data '{"reference": "parcel-1"}')
  [ "$(jq -r '.code // .shipments[0].reference' <<<"$answer")" = "$expected" ] || fail "expected $expected: $answer"
}

has_backup_since() { statuses 3 | jq -e --argjson since "$1" 'any(.backup_ms >= $since)'; }

stop_following() {
  kill "$follower"
  wait "$follower" || fail "the backup ended with $?: $(cat "$work/follow")"
  follower=''
}

# The backup goes on with this build.
follow_with() {
  [ -z "$follower" ] || stop_following
  "$1" backup "$backup" --follow --data "$data" >>"$work/follow" 2>&1 &
  follower=$!
  eventually has_backup_since "$(date +%s%3N)"
}

# This build finds the backup whole, with the one range of times that the release began, and with books that balance.
audit_backup_with() {
  "$1" audit "$backup" >"$work/said" 2>&1 || fail "$(cat "$work/said")"
  grep -E "any time from $backup_began to [^ ]+\$" "$work/said" || fail "the backup has begun again: $(cat "$work/said")"
}

shop_ends() {
  kill "$shoppers"
  wait "$shoppers" || fail 'a request of /v1 failed'
  shoppers=''
  [ -z "$corrector" ] || wait "$corrector" || fail 'a correction failed'
  corrector=''
  echo "$(wc -l <"$work/acknowledged") answers of /v1 and /orders, and no failure"
  stop_following
  audit_backup_with "$new"
  "$new" audit --data "$data"
}

# Replaces the stopped cluster by a restore of the backup, which must have every order that was acknowledged.
restore_all() {
  rm -rf "$data"
  "$new" restore "$backup" --into "$data" >"$work/restored" || fail "$(cat "$work/restored")"
  start --config "$data/restored.toml"
  shop=http://127.0.0.1:$port refund_book
  python3 "$shoppers_script" check "http://127.0.0.1:$port" "$work/acknowledged" "$(date -u +%FT%TZ)" ''
  "$new" audit --data "$data"
  stop
}
