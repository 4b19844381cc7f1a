# For the scripts beside it: a cluster of `kassa up` to harm. Sets $data, $shop, and ends all when the script ends.
# Arguments of each script: the kassa binary, and a port for the first pod.

set -euo pipefail
kassa=$(realpath "${1:-target/release/kassa}")
port=${2:-18000}
work=$(mktemp -d)
data=$work/cluster
shop=http://127.0.0.1:$port
up=
clients=
# Every pod leads something, as on several machines.
export KASSA_CLUSTER_LEADERS=${KASSA_CLUSTER_LEADERS:-spread}

fail() {
  printf '%s: %s\n' "$0" "$*" >&2
  tail -n 20 "$work/up" "$data"/pod-*/log >&2 || true
  exit 1
}

# Until a condition holds, or half a minute has gone by.
eventually() {
  for _ in $(seq 300); do
    if "$@" >/dev/null 2>&1; then return; fi
    sleep 0.1
  done
  fail "never: $*"
}

ready() { curl -fs "http://127.0.0.1:$((port + $1))/readyz"; }

# With more arguments for `up`, if there are any.
start() {
  : >"$work/up"
  # Without an nginx: what one pod answers is the matter here.
  PATH=/nowhere "$kassa" up --data "$data" --http-port "$port" "$@" >"$work/up" 2>&1 &
  up=$!
  for pod in 0 1 2; do eventually ready "$pod"; done
}

# UP_PODS=9 starts so many pods, and UP_ZONES=3 puts them into so many zones.
start_behind_nginx() {
  : >"$work/up"
  shop=http://127.0.0.1:$((port - 100))
  PATH=$PATH:/usr/sbin "$kassa" up --data "$data" --http-port "$port" --nginx $((port - 100)) ${UP_PODS:+--pods "$UP_PODS"} \
    ${UP_ZONES:+--zones "$UP_ZONES"} >"$work/up" 2>&1 &
  up=$!
  eventually grep 'is ready' "$work/up"
}

# What those of the first $1 pods that answer say of themselves, as one JSON array.
statuses() { { curl -fs --max-time 2 "http://127.0.0.1:[$((port + 100))-$((port + 99 + $1))]/status" || true; } | jq -s .; }

# Whether $1 pods hold three replicas of each shard and no more, and differ by at most one replica and one leader a module.
is_even() {
  statuses "$1" | jq -e --argjson pods "$1" '
    length == $pods and ([("payment", "stock") as $name
      | map(.pod as $pod | [.shards[] | select(.module == $name) | .leader == $pod])
      | map(length) as $held | map(map(select(.)) | length) as $led
      | ($held, $led | max - min <= 1), ($held | add) == 3 * ($led | add)] | all)' >/dev/null
}

# Starts `kassa bench` with these flags, and waits until its clients buy.
clients_begin() {
  : >"$work/clients"
  "$kassa" bench --json --url "$shop" --seconds 1800 "$@" >"$work/report" 2>"$work/clients" &
  clients=$!
  until grep -qs 'the load runs' "$work/clients"; do
    kill -0 "$clients" || fail "$(cat "$work/clients")"
    sleep 0.1
  done
  zero=$EPOCHREALTIME
}

# phase NAME COMMAND…: gives a name to the part of the load during which the command runs.
phase() {
  local from=$EPOCHREALTIME
  "${@:2}" >/dev/null
  echo "{\"name\": \"$1\", \"from\": $from, \"to\": $EPOCHREALTIME}" >>"$work/phases"
}

# After the load: what clients saw in each phase. p99 is the median of those of its samples.
# With KEEP=DIR it also leaves all figures there, for benches/plot.py.
show_phases() {
  touch "$work/pods"
  # A phase that is shorter than a sample gets the one that it lies in.
  jq -s --argjson zero "$zero" --slurpfile report "$work/report" --slurpfile pods "$work/pods" '$report[0].samples as $samples
    | map(.from -= $zero | .to -= $zero | . as {$from, $to}
      | [$samples[] | select(.at_s >= ([$from, $to - 1] | min) and .at_s < $to)] as $own
      | . + ($own | {per_second: (map(.per_second) | add / length), p99_ms: (map(.p99_ms) | sort[length / 2 | floor]), max_ms: (map(.max_ms) | max)}))
    | {phases: ., $samples, $pods}' "$work/phases" >"$work/run.json"
  rm "$work/phases"
  if [ -n "${KEEP:-}" ]; then mkdir -p "$KEEP" && cp "$work/run.json" "$KEEP"; fi
  printf '%-14s %8s %12s %8s %12s\n' phase seconds 'checkouts/s' 'p99, ms' 'longest, ms'
  jq -r '.phases[] | [.name, .to - .from, .per_second, .p99_ms, .max_ms] | @tsv' "$work/run.json" |
    awk -F '\t' '{ printf "%-14s %8.1f %12.0f %8.0f %12.0f\n", $1, $2, $3, $4, $5 }'
}

# Ends the load. Fails if a request did, or if the books disagree.
clients_end() {
  kill "$clients" || fail 'the clients ended early'
  wait "$clients" || fail "$(cat "$work/clients"; jq -c .books "$work/report")"
  clients=
  jq -r '"\(.committed) checkouts, \(.errors_total) failed, the longest took \(.longest_request_ms | round) ms; the books agree"' "$work/report"
  jq -e '.errors_total == 0' "$work/report" >/dev/null || fail "$(jq -c .errors "$work/report")"
}

stop() {
  kill "$up"
  wait "$up" || fail "up ended with $?"
  up=
}

# Sells through one pod, and compares the books with what the buyers were told.
verify() { "$kassa" verify --url "http://127.0.0.1:$((port + $1))" --orders 300 >"$work/verify" 2>&1; }

sells() { verify "$1" || { cat "$work/verify"; fail "pod $1 does not sell"; }; }

whole() {
  for pod in 0 1 2; do "$kassa" check "$data/pod-$pod" >/dev/null || fail "pod $pod is not whole"; done
}

clean_up() {
  if [ -n "$clients" ]; then kill -9 "$clients" 2>/dev/null || true; fi
  if [ -n "$up" ]; then kill "$up" && wait "$up" || true; fi
  if mountpoint -q "$data/pod-1"; then umount "$data/pod-1"; fi
  rm -rf "$work"
}
trap clean_up EXIT
