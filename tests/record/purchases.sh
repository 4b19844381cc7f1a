# shellcheck shell=bash
# The part of data.sh that needs cluster level 2: orders of /v1, a trim, readers of the feed, open holds and a full outbox.
# It writes into ./purchases. tests/released/README.md says what each file holds.
# shellcheck disable=SC2154,SC2034 # lib.sh sets `kassa` and `port`, and stops the processes in `background`.

# Long ids make large deliveries, so that few holds fill a queue of the outbox. They compress well.
printf -v HOLDER 'holder-%0121d' 0
printf -v HELD_SKU 'held-%0123d' 0
# A queue takes 157 of these deliveries.
HOLDS=170 HELD_UNITS=1000 WEEK_S=604800

# v1 STATUS METHOD PATH [BODY]: prints the answer's body.
v1() {
  local answer
  answer=$(curl -sS -m 70 -X "$2" ${4:+--data "$4"} -w '\t%{http_code}' "$(pod 0)/v1/$3")
  [[ $answer == *$'\t'$1 ]] || fail "$2 /v1/$3 should give $1: $answer"
  echo "${answer%$'\t'*}"
}

# The same, for a request that is to be sent again at the end, and by the test.
v1_again() {
  v1 "$@" >/dev/null
  printf '%s\t%s\t%s\t%s\n' "$@" >>v1-requests
}

# Fills some pages of two ledgers and trims them. One reader's cursor stays behind.
trim_ledger() {
  local reason cursor
  printf -v reason '%0100d' 0
  v1 200 PUT customers/old '{}' >/dev/null
  v1 200 PUT items/OLD '{"price": "1"}' >/dev/null
  cursor=$(v1 200 GET 'events?from=start&limit=1' | jq -r .cursor)
  curl -sSf -X PUT --data "{\"delta\": \"1\", \"reason\": \"$reason\"}" "$(pod 0)/v1/customers/old/adjustments/[1-70]" >/dev/null
  curl -sSf -X PUT --data "{\"delta\": 1, \"reason\": \"$reason\"}" "$(pod 0)/v1/items/OLD/adjustments/[1-70]" >/dev/null
  "$kassa" trim --data data --without-backup --before "$(date -u +%FT%T.%3NZ)" >>up.log 2>&1 || fail 'the trim failed'
  v1_again 410 GET "events?cursor=$cursor"
  v1_again 200 GET customers/old/entries
  v1_again 200 GET items/OLD/entries
  v1 200 GET items/OLD/entries | jq -e .truncated >/dev/null || fail 'nothing was trimmed'
  # The entry of this adjustment is gone, and its id still counts.
  v1_again 200 PUT items/OLD/adjustments/1 "{\"delta\": 1, \"reason\": \"$reason\"}"
  v1_again 200 GET items/OLD
}

# Orders in each state that lasts, and a cursor of each list.
trade() {
  local ann=customers/ann mugs='"lines": [{"sku": "MUG", "quantity": 3}]' order list
  v1 200 PUT items/MUG '{"price": "7.25"}' >/dev/null
  v1_again 200 PUT items/MUG/adjustments/count '{"count": 100, "reason": "stocktake"}'
  v1_again 200 PUT $ann '{}'
  v1_again 200 PUT $ann/adjustments/gift '{"delta": "500.000000000000000001", "reason": "gift"}'
  v1_again 200 PUT $ann/orders/wallet "{$mugs, \"payment\": \"wallet\", \"discount\": \"0.75\"}"
  v1_again 409 PUT $ann/orders/wallet "{$mugs, \"payment\": \"wallet\"}"
  v1_again 200 PUT $ann/orders/wallet/refunds/1 '{"lines": [{"line": 0, "quantity": 1, "restock": true}], "amount": "7", "reason": "returned"}'
  v1_again 200 PUT $ann/orders/card '{"lines": [{"sku": "POST", "quantity": 1, "unit_price": "4.95", "stock": false}], "payment": "external"}'
  for order in captured released; do
    v1_again 200 PUT $ann/orders/$order "{$mugs, \"payment\": \"external\", \"hold_seconds\": 900}"
  done
  v1_again 200 POST $ann/orders/captured/capture '{"reference": "pay_1"}'
  v1_again 409 POST $ann/orders/captured/capture '{"reference": "pay_2"}'
  v1_again 200 POST $ann/orders/released/release '{}'
  v1_again 200 POST $ann/orders/never/release '{}'
  v1_again 409 PUT $ann/orders/never "{$mugs, \"payment\": \"wallet\"}"
  v1_again 200 PUT $ann/orders/expired "{$mugs, \"payment\": \"external\", \"hold_seconds\": 1}"
  eventually is_expired $ann/orders/expired
  v1_again 409 POST $ann/orders/expired/capture '{}'
  v1_again 200 GET "orders/$(v1 200 GET $ann/orders/wallet | jq -r .ref)"
  v1_again 200 GET items/MUG
  for list in $ann/orders $ann/entries items/MUG/entries; do
    v1_again 200 GET "$list?cursor=$(v1 200 GET "$list?limit=2" | jq -r .cursor)"
  done
}

is_expired() { [ "$(v1 200 GET "$1" | field state)" = expired ]; }

# Rows of method, path, body, answer and status.
record_v1_answers() {
  local status method path body answer
  while IFS=$'\t' read -r status method path body; do
    answer=$(v1 "$status" "$method" "$path" "$body")
    printf '%s\t/v1/%s\t%s\t%s\t%s\n' "$method" "$path" "$body" "$answer" "$status"
  done <v1-requests >purchases/answers.tsv
}

# One reader stops in the middle of the feed. `kassa webhooks` stops at its end, to which later steps add.
read_feed() {
  local events receiver webhooks
  v1 200 GET 'events?from=start&limit=60' >purchases/seen.json
  v1 200 GET "events?limit=1000&cursor=$(jq -r .cursor purchases/seen.json)" >purchases/unseen.json
  events=$(jq -s 'map(.data | length) | add' purchases/{seen,unseen}.json)

  echo "whsec_$(printf 'a secret that only tests use' | base64)" >purchases/webhooks.secret
  printf '%s\n' 'state = "webhooks-state"' "feed.url = \"$(pod 0)\"" 'feed.from = "start"' 'feed.poll_ms = 50' \
    'receiver.url_env = "RECEIVER_URL"' 'receiver.secret_file = "webhooks.secret"' >purchases/webhooks.toml
  python3 "$scripts/receiver.py" $((port + 15)) >purchases/delivered.txt &
  receiver=$!
  RECEIVER_URL=http://127.0.0.1:$((port + 15)) "$kassa" webhooks --config purchases/webhooks.toml 2>>up.log &
  webhooks=$!
  background=("$receiver" "$webhooks")
  eventually has_delivered "$events"
  kill "$webhooks"
  wait "$webhooks" || fail 'kassa webhooks failed'
  kill "$receiver"
  background=()
}

has_delivered() { [ "$(wc -l <purchases/delivered.txt)" -ge "$1" ]; }

# The path of a hold, below /v1.
hold() { printf 'customers/%s/orders/%0128d' "$HOLDER" "$1"; }

# place_hold NUMBER SECONDS
place_hold() {
  v1 200 PUT "$(hold "$1")" "{\"lines\": [{\"sku\": \"$HELD_SKU\", \"quantity\": 1}], \"payment\": \"external\", \"hold_seconds\": $2}"
}

# Stock loses its majority. Then holds are captured and released until their queue is full, and one more falls due.
# Payment is on pods 0 to 2, and stock on pods 2 to 4.
fill_outbox() {
  local number due ends=(capture release) urls=()
  v1 200 PUT "items/$HELD_SKU" '{"price": "2"}' >/dev/null
  v1 200 PUT "items/$HELD_SKU/adjustments/1" "{\"count\": $HELD_UNITS, \"reason\": \"\"}" >/dev/null
  for number in $(seq "$HOLDS"); do
    place_hold "$number" "$WEEK_S" >/dev/null
    urls+=("$(pod 0)/v1/$(hold "$number")/${ends[number % 2]}")
  done
  due=$(date -d "$(place_hold 0 20 | jq -r .expires_at)" +%s)
  kill -KILL "$(<data/pod-3/pid)" "$(<data/pod-4/pid)"

  # A request that gets into the queue waits for stock, and ends with 504.
  curl --no-progress-meter --parallel --parallel-immediate --parallel-max "$HOLDS" --data '{}' "${urls[@]}" >/dev/null
  v1 429 POST "$(hold 0)/release" '{}' | grep -q 'stock shard' || fail 'the queue is not full'
  eventually is_later_than $((due + 2))
  [ "$(v1 200 GET "$(hold 0)" | field state)" = held ] || fail 'the short hold does not wait for the queue'

  for number in $(seq 0 "$HOLDS"); do v1 200 GET "$(hold "$number")"; done |
    jq -s --arg sku "$HELD_SKU" --argjson units "$HELD_UNITS" '{$sku, $units, orders: map({ref, state, expires_at})}' >purchases/holds.json
}

is_later_than() { [ "$(date +%s)" -gt "$1" ]; }
