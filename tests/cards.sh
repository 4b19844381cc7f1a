#!/usr/bin/env bash
# examples/shop takes card payments while webhooks go wrong, and while the shop and pods are killed. In the end kassa and
# the stand-in for Stripe must agree about every order, refund and dispute. The shop of 0.3.0, from git's history, runs beside
# it and must pay no settled refund. `[PAYMENTS=200] cards.sh [KASSA [PORT]]`
cd "$(dirname "$0")/.." || exit
# shellcheck source=tests/faults/lib.sh
. tests/faults/lib.sh

start_behind_nginx
export KASSA_URL=$shop
git archive 837e92ad examples/shop | tar -C "$work" -x
released=$work/examples/shop
npm --prefix "$released" ci --no-audit --no-fund
npm --prefix "$released" run --silent build
(
  cd examples/shop
  [ node_modules/.package-lock.json -nt package-lock.json ] || npm ci --no-audit --no-fund
  npm run --silent build
  node --test-reporter=spec dist/tests/cards/run.js "${PAYMENTS:-200}" "$data" "$port" "$released"
)
"$kassa" audit --data "$data"
stop
whole
