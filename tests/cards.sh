#!/usr/bin/env bash
# examples/shop takes card payments while webhooks go wrong, and while the shop and pods are killed. In the end kassa and
# the stand-in for Stripe must agree about every order and refund. `[PAYMENTS=200] cards.sh [KASSA [PORT]]`
cd "$(dirname "$0")/.." || exit
# shellcheck source=tests/faults/lib.sh
. tests/faults/lib.sh

start_behind_nginx
(
  cd examples/shop
  export KASSA_URL=$shop
  [ node_modules/.package-lock.json -nt package-lock.json ] || npm ci --no-audit --no-fund
  npm run --silent build
  node --test-reporter=spec dist/tests/cards/run.js "${PAYMENTS:-200}" "$data" "$port"
)
"$kassa" audit --data "$data"
stop
whole
