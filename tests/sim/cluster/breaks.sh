#!/usr/bin/env bash
# Breaks one rule after the other, as the table in README.md lists them, and fails unless each is noticed
# where the table says, within its bound. Then a real cluster loses one unit in a thousand: `kassa verify`
# and `kassa bench` have to notice. `breaks.sh NAME…` takes only those breaks.
# SIM_PROFILE=checked builds a faster simulator, which pays off for the whole table.
set -euo pipefail
# Only this copy of the tree has all breaks. It has a target directory of its own.
copy=$("$(dirname "$0")/../breaks/make_copy.py")
cd "$copy"
export CARGO_TARGET_DIR=$copy/target
readme=tests/sim/cluster/README.md
logs=$(mktemp -d)
trap 'rm -rf "$logs"' EXIT
# These failures are wanted, so proptest neither keeps nor shrinks them.
export PROPTEST_DISABLE_FAILURE_PERSISTENCE=1 PROPTEST_MAX_SHRINK_ITERS=0 RUST_BACKTRACE=0

# shellcheck disable=SC2016 # The backticks are Markdown's.
row='^| `\([a-z0-9-]*\)` |.*| \([a-z_]*\( [0-9]*\)\{0,1\}\) |$'
sed -n "s/$row/\1 \2/p" "$readme" >"$logs/table"
grep -rhoE 'breaks::is\("[^"]+"\)' src {protocols,storage}/src core pod/*/src tools/*/src | sed 's/.*"\(.*\)".*/\1/' | sort -u >"$logs/placed"
if ! diff <(cut -d' ' -f1 "$logs/table" | sort -u) "$logs/placed"; then
  echo "the table in $readme (<) is not what the code has (>)"
  exit 1
fi

[ $# -gt 0 ] || cp "$logs/table" "$logs/chosen"
for name in "$@"; do
  grep "^$name " "$logs/table" >>"$logs/chosen" || { echo "$readme has no break called $name"; exit 2; }
done

cargo test --tests --workspace --exclude kassa-sim --no-run 2>&1 | tee "$logs/build"
cargo test --profile "${SIM_PROFILE:-test}" --test sim --test models --no-run 2>&1 | tee -a "$logs/build"
# program NAME: the test programs whose names match this pattern.
program() { sed -n "s|.*Executable .* (\(.*/$1-[0-9a-f]*\))|\1|p" "$logs/build" | xargs realpath; }
sim=$(program sim)

# until_failure PROGRAM FILTER…: runs the matching tests, and ends them all once one has failed.
until_failure() {
  # shellcheck disable=SC2016 # The inner shell expands these. `kill 0` ends the process group that setsid makes.
  "$@" --list | sed -n 's/: test$//p' | setsid --wait xargs -r -n 1 -P "$(nproc)" sh -c '"$0" --exact "$1" || kill 0' "$1"
}

# Runs the tests that the table calls `$1`. Those that read files run in the folder of their package, as under Cargo.
tests_of() {
  local unit
  case $1 in
    # The scripts notice most breaks within a second. The random runs take half a minute.
    paxos | eventual) (
      unit=$(program replicas) && cd protocols &&
        until_failure "$unit" "$1::" --skip random:: && LONG=1 until_failure "$unit" "$1::random::"
    ) ;;
    # These tests share clusters and take turns, so they stay in one process.
    http) "$(program processes)" contract::currencies:: contract::locations:: released::level_3:: ;;
    import) "$(program processes)" operators::import:: ;;
    random_imports) "$(program processes)" operators::import::random:: ;;
    backup) "$(program processes)" backup::a_cluster_that_has_lost_entries backup::a_trim_drops_only ;;
    modules) (unit=$(program kassa_shop) && cd core/shop && until_failure "$unit") ;;
    checkout) (unit=$(program kassa_shop) && cd core/shop && "$unit" checkout::) && "$(program kassa_node)" checkout:: ;;
    orders) (unit=$(program orders) && cd core/shop && until_failure "$unit") ;;
    outbox) "$(program models)" outbox ;;
    books) until_failure "$(program kassa_books)" ;;
    store | filter | compaction) until_failure "$(program kassa_storage)" "$1::" ;;
    frame | decisions | disks | level | split_brain | stall | walk | window) while read -r unit; do "$unit" "$1::" </dev/null || return; done < <(program 'kassa_[a-z]*') ;;
    growth | outage) LONG=1 until_failure "$sim" "$1::" ;;
    *) until_failure "$sim" "$1::" ;;
  esac
}

# A row with a bound names seeds. Each other row names tests, which must pass while nothing is broken.
while read -r which; do
  began=$SECONDS
  if ! tests_of "$which" </dev/null >"$logs/out" 2>&1; then
    cat "$logs/out"
    echo "$which fails though nothing is broken"
    exit 1
  fi
  echo "$((SECONDS - began)) s  $which passes while nothing is broken"
done < <(awk 'NF == 2 { print $2 }' "$logs/chosen" | sort -u)

unnoticed=()
while read -r name where bound; do
  began=$SECONDS
  config=
  case $where in
    sim) config=commit=reserve,commerce=off ;;
    commerce) config=commerce=on ;;
    zoned) config=zones=3,pods=5 ;;
    blocking) config=commit=blocking ;;
  esac
  if [ -n "$config" ]; then
    if BREAK=$name CONFIG=$config SEEDS=$bound "$sim" --exact seeds::seeds_hold --nocapture >"$logs/out" 2>&1; then
      printf '%s s  ' $((SECONDS - began))
      grep -A1 ': noticed after' "$logs/out" | cut -c1-200
      seed=$(sed -n "s/.*: noticed after [0-9]* seeds, by seed \([0-9]*\):.*/\1/p" "$logs/out")
      CONFIG=$config SEED=${seed:?} "$sim" --exact seeds::seeds_hold >"$logs/out" 2>&1 && continue
      echo "seed $seed of $config fails though nothing is broken"
    fi
  elif ! BREAK=$name tests_of "$where" </dev/null >"$logs/out" 2>&1; then
    echo "$((SECONDS - began)) s  $name: noticed by $where: $(grep -m1 -A1 'panicked at' "$logs/out" | tail -1 | cut -c1-160)"
    continue
  fi
  tail -n 3 "$logs/out"
  echo "$((SECONDS - began)) s  $name: NOT NOTICED by $where"
  unnoticed+=("$name")
done <"$logs/chosen"

# A real cluster that loses units.
port=${KASSA_HTTP_PORT:-19000}
kassa=target/debug/kassa
if grep -q '^lost-unit ' "$logs/chosen"; then
  BREAK=lost-unit "$kassa" up --data "$logs/cluster" --http-port "$port" >"$logs/up" 2>&1 &
  up=$!
  trap 'kill "$up" 2>/dev/null || true; wait "$up" 2>/dev/null || true; rm -rf "$logs"' EXIT
  for _ in $(seq 600); do
    grep -q 'is ready' "$logs/up" && break
    kill -0 "$up" || { cat "$logs/up"; exit 1; }
    sleep 0.1
  done
  for check in "verify --orders 5000" "bench --overwrite --seconds 5"; do
    status=0
    # shellcheck disable=SC2086 # Its words are arguments.
    "$kassa" $check --url "http://127.0.0.1:$port" >"$logs/out" 2>&1 || status=$?
    if [ "$status" = 1 ]; then
      echo "lost-unit: noticed by kassa $check"
    else
      tail -n 20 "$logs/out"
      echo "lost-unit: NOT NOTICED by kassa $check (exit code $status)"
      unnoticed+=("lost-unit by kassa $check")
    fi
  done
fi

if [ ${#unnoticed[@]} -gt 0 ]; then
  echo "not noticed: ${unnoticed[*]}"
  exit 1
fi
echo 'every break was noticed'
