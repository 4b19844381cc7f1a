#!/bin/bash
# Records what programs see of a build. `cargo test` runs the same on today's build, and compares.
# Usage: surface.sh BINARY tests/released/COMMIT/surface PORT [PART…]
set -euo pipefail
# shellcheck source=tests/record/lib.sh
. "$(dirname "$0")/lib.sh"

PARTS=(commands keys openapi cluster torture compare)

# Values that tell whole numbers, fractions and small ranges apart.
NUMBERS=(0 1 3 100 8000 65536 0.5 50.5)

# clap checks each argument as it comes to it, so --help at the end runs nothing.
accepts() { "$kassa" "$@" --help >/dev/null 2>&1; }

# try_values LINE ARGUMENT…: prints the arguments with each value that they take. LINE is their help.
try_values() {
  local line=$1 values value words
  shift
  if accepts "$@" anything; then
    case $line in
      *'<URL>'*) values=(http://127.0.0.1:8000) ;;
      *'<KEY=VALUE>'*) values=(cluster.shards=4) ;;
      *'<TIME>'*) values=(2026-03-01T00:00:00Z) ;;
      *) values=(anything) ;;
    esac
  else
    # The help names defaults and choices.
    read -ra words <<<"$(tr -c '[:alnum:]:=.\n_-' ' ' <<<"$line" | sed -E 's/[.:]( |$)/ /g; s/ -+[^ ]*//g')"
    mapfile -t values < <(printf '%s\n' "${NUMBERS[@]}" zipf:0.99 checkout=8,edit=1,read=1 sku=Article 90d EUR 2026-03-01 Europe/Berlin "${words[@]}" | sort -u)
  fi
  for value in "${values[@]}"; do
    if accepts "$@" "$value"; then echo "$* $value" && taken=$value; fi
  done
}

# Prints the usage of a command and of those below it, and each use of a flag that they accept.
list_command() {
  local help line flag taken below
  help=$("$kassa" "$@" -h)
  [ $# = 0 ] || sed -nE 's/^Usage: [^ ]+/usage:/p' <<<"$help"
  while read -r line; do
    flag=$(grep -oE -- '--[a-z-]+' <<<"$line" | head -n 1) taken=
    if [[ $line != *"$flag <"* ]]; then
      echo "${*:+$* }$flag"
      continue
    fi
    try_values "$line" "$@" "$flag"
    [ -n "$taken" ] || fail "no value was found for: $* $flag"
    if accepts "$@" "$flag" "$taken" "$flag" "$taken"; then echo "$* $flag $taken $flag $taken"; fi
    if [[ $line == *,…\>* ]] && accepts "$@" "$flag" "$taken,$taken"; then echo "$* $flag $taken,$taken"; fi
  done < <(sed -n '/^Options:/,/^$/p' <<<"$help" | grep -E '^ +(-[a-zA-Z], )?--' | grep -v -- --help)
  line=$(sed -n '/^Arguments:/{n;p}' <<<"$help")
  [ -z "$line" ] || try_values "$line" "$@"
  while read -r below _; do
    [ "$below" = help ] || list_command "$@" "$below"
  done < <(sed -n '/^Commands.*:$/,/^$/{/^  [a-z]/p}' <<<"$help")
}

part_commands() { list_command >"$out/commands.txt"; }

# A pod reads each setting before it misses those that must be set. So nothing starts.
takes() { [[ $("$kassa" serve --set "$1" 2>&1) == *'must be set'* ]]; }

# try_key KEY TEXT: prints the key with each value that it takes. TEXT is what --print-config says of it.
try_key() {
  local values value
  case $1 in
    peers) values=('0=127.0.0.1:8200,1=kassa-1:8200') ;;
    http | operator | fabric) values=(127.0.0.1:8000 0.0.0.0:8000 '[::1]:8000') ;;
    trace.otlp) values=(http://127.0.0.1:4318) ;;
    *) if takes "$1=anything"; then values=(anything); else mapfile -t values < <(grep -oE '[a-z0-9]+' <<<"$2 3" | sort -u); fi ;;
  esac
  for value in "${values[@]}"; do
    # Whether `hostname` is a pod's number depends on the machine.
    if [ "$value" != hostname ] && takes "$1=$value"; then echo "$1=$value"; fi
  done
}

part_keys() {
  local line section='' text='' key
  {
    while read -r line; do
      if [[ $line =~ ^\[(.*)\]$ ]]; then section=${BASH_REMATCH[1]}.; fi
      text+=" $line"
      if [[ $line =~ ^(#\ )?([a-z_]+)\ = ]]; then
        try_key "$section${BASH_REMATCH[2]}" "$text"
        text=
      fi
    done < <("$kassa" serve --print-config)
    # Values beyond the ranges that --print-config names.
    for key in limits.log_bytes_max timing.{election_ms,dial_max_ms,handshake_ms}; do try_key "$key" "${NUMBERS[*]}"; done
  } | sort -uV >"$out/keys.txt"
}

part_openapi() { "$kassa" openapi >"$out/openapi.json"; }

# save NAME ARGUMENT…: keeps what a command prints with --json. Exit code 1 is a verdict, and comes with all fields.
save() {
  "$kassa" "${@:2}" --json >"$out/$1.json" 2>>up.log || [ $? = 1 ] || fail "kassa ${*:2} failed"
}

# get FILE PATH: keeps what pod 0 answers to operators.
get() { eventually curl -sf -o "$out/$1" "$(operators 0)$2"; }

bench() { KASSA_ALLOW_TEST_DATA=true save "$1" bench --data data --seconds 1 --clients 2 --items 10 --users 10 "${@:2}"; }

# What the commands that read the ledger print, after one order of /v1 with a refund.
books() {
  local order what
  order=$(pod 0)/v1/customers/ann/orders/1
  {
    curl -sSf --data '{"rows": [{"sku": "MUG", "price": "7.25", "adjustment": {"id": "1", "count": 5, "reason": ""}}]}' "$(pod 0)/v1/items"
    curl -sSf -X PUT --data '{"lines": [{"sku": "MUG", "quantity": 2}], "payment": "external", "reference": "pay_1"}' "$order"
    curl -sSf -X PUT --data '{"lines": [{"line": 0, "quantity": 1, "restock": true}], "reason": "returned"}' "$order/refunds/1"
  } >/dev/null
  save audit audit --data data
  save report report --data data --day "$(curl -sSf "$order" | jq -r '.created_at[:10]')"
  for what in items customers orders entries; do
    "$kassa" export "$what" --data data --format jsonl 2>>up.log | jq --slurp . >"$out/export-$what.json"
    "$kassa" export "$what" --data data 2>>up.log | sed -n "1s/^/$what /p"
  done >"$out/export-columns.txt"
  for what in prices balances locations shipments taxes; do
    "$kassa" export "$what" --data data 2>>up.log | sed -n "1s/^/$what /p"
  done >>"$out/export-columns.txt"
  curl -sSf -o /dev/null -X PUT "${order%1}2" \
    --data '{"lines": [{"sku": "MUG", "quantity": 1, "unit_price": "7.25"}], "currency": "EUR", "payment": "external"}'
  get get-today.json /ledger/today
}

part_cluster() {
  local pods trace=0af7651916cd43dd8448eb211c80319c
  echo 'cluster.shards = 2' >kassa.toml
  start --tls
  pods=(--url "$(operators 0)" --url "$(operators 1)" --url "$(operators 2)")

  # Before the load, so that the exports are short.
  books
  bench bench --count 20000
  bench bench-rate --orders http --count 100 --rate 20
  cp "$out/bench-rate.json" before.json
  bench bench-compare --orders http --count 100 --rate 20 --compare before.json
  get get-status.json /status
  save status status "${pods[@]}"
  curl -sSf -o /dev/null -X POST -H "traceparent: 00-$trace-b7ad6b7169203331-01" "$(pod 0)/payment/add_funds/0/1"
  eventually curl -sf -o /dev/null "$(operators 0)/traces/$trace"
  save trace trace "$trace" "${pods[@]}"
  save trace-list trace "${pods[@]}"
  get get-lookup.json /lookup/user/0
  get metrics.txt /metrics

  lose_disk
  eventually grep -qs 'kassa replace' data/pod-2/log
  save status-down status "${pods[@]}"
  save doctor doctor "${pods[@]}"
  replace_disk "$out/replace.json"
  stop
  "$kassa" token new --dir tokens --name shop --right={shop,load,read,operate} >/dev/null 2>&1
  cp tokens/shop.token data/pod-2/identity "$out/"
}

part_torture() { PATH=/nonexistent save torture torture --http-port "$port" --minutes 0.2 --seed 4 --faults kill --clients 2; }

part_compare() { PATH=/nonexistent save compare compare --http-port "$port" --glance --only default; }

[ $# = 3 ] || PARTS=("${@:4}")
for part in "${PARTS[@]}"; do
  case $part in
    commands) part_commands ;;
    keys) part_keys ;;
    openapi) part_openapi ;;
    cluster) part_cluster ;;
    torture) part_torture ;;
    compare) part_compare ;;
    *) fail "there is no part $part" ;;
  esac
done
