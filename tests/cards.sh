#!/usr/bin/env bash
# Two workers of kassa-stripe take card payments while webhooks go wrong, and while they and pods are killed. Staff follow the
# next step of each matter. In the end kassa, the stand-in for Stripe and the tax must agree about every order, and each customer
# must have paid exactly once. A third of the payments have no manual capture, and another cluster shares the account.
# `[PAYMENTS=500] cards.sh [KASSA [PORT [KASSA_0_12]]]`
# With the third argument, the run begins with the pods and the worker of 0.12.0, and upgrades both while disputes and blocked
# refunds are open. `tests/upgrade/build.sh 887cdcaa` makes that program.
cd "$(dirname "$0")/.." || exit
# shellcheck source=tests/faults/lib.sh
. tests/faults/lib.sh

# build_worker PROJECT_ROOT
build_worker() {
  for package in "$1"/clients/{typescript,stripe}; do
    [ "$package/node_modules/.package-lock.json" -nt "$package/package-lock.json" ] || npm --prefix "$package" ci --no-audit --no-fund
    npm --prefix "$package" run --silent build
  done
}
build_worker .

upgrade=()
if [ -n "${3:-}" ]; then
  release=887cdcaa
  sources=$PWD/target/released/clients-$release
  if [ ! -e "$sources/built" ]; then
    mkdir -p "$sources"
    git archive $release clients/typescript clients/stripe | tar -x -C "$sources"
    build_worker "$sources"
    touch "$sources/built"
  fi
  cp "$3" "$work/kassa"
  upgrade=("$sources/clients/stripe/dist/src/main.js" "$work/kassa" "$kassa")
  kassa=$work/kassa start_behind_nginx
else
  start_behind_nginx
fi
TEST_KASSA_URL=$shop env -C clients/stripe node --test-reporter=spec dist/tests/cards/run.js "${PAYMENTS:-500}" "$data" "$port" "${upgrade[@]}"
"$kassa" audit --data "$data"
stop
whole
