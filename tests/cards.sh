#!/usr/bin/env bash
# Two workers of kassa-stripe take card payments while webhooks go wrong, and while they and pods are killed. In the end kassa
# and the stand-in for Stripe must agree about every order, or both workers must list it. A third of the payments have no manual
# capture, and another cluster shares the account. Nothing may be paid twice.
# `[PAYMENTS=500] cards.sh [KASSA [PORT]]`
cd "$(dirname "$0")/.." || exit
# shellcheck source=tests/faults/lib.sh
. tests/faults/lib.sh

for package in clients/typescript clients/stripe; do
  [ $package/node_modules/.package-lock.json -nt $package/package-lock.json ] || npm --prefix $package ci --no-audit --no-fund
  npm --prefix $package run --silent build
done

start_behind_nginx
TEST_KASSA_URL=$shop env -C clients/stripe node --test-reporter=spec dist/tests/cards/run.js "${PAYMENTS:-500}" "$data" "$port"
"$kassa" audit --data "$data"
stop
whole
