#!/usr/bin/env bash
# Takes whole zones away from pods behind nginx, while clients buy and never retry. No request may fail. Needs nginx and jq.
#   zones.sh KASSA PORT
#
# Each zone in turn is killed. Then the last one loses its disks, and its pods are refilled in the other zones.
# The cluster of six pods forms without zones, and gets them under load.
#
# LAYOUTS='abca abcabc' chooses the clusters, with a letter for each pod's zone. RATE is the number of purchases a second.
# On a quiet machine, LONGEST_MS=1000 also limits how long a request may take while zones are killed.
# shellcheck source=tests/faults/pods.sh
. "$(dirname "$0")/pods.sh"
# In the last layout, the first three pods share a zone.
read -ra layouts <<<"${LAYOUTS:-abca abcabc aaabbbccc}"

# Runs an operator's command through a pod of zone b.
operate() { "$kassa" "$@" --url "http://127.0.0.1:$((port + 100 + $(pods_in b | tail -n 1)))"; }

is_spread() { all_report "(.zones.pods | length) == ${#pods[@]} and .zones.critical == [] and (.plan.left_to_move // 0) == 0"; }

doctor_says() { { operate doctor || true; } | grep -E "$1"; }

# Waits until the running pods lead all shards, and have sold the load of two more seconds.
sells_on() {
  local running
  running=$(IFS=,; echo "${!pids[*]}")
  eventually all_report "all(.shards[]; .leader | IN($running))"
  eventually has_sold $(($(sold) + 2 * rate))
}

form() {
  for pod in "${pods[@]}"; do start_pod "$pod" "$(zone_of "$pod")"; done
  patiently is_spread
  start_nginx
}

form_without_zones() {
  for pod in "${pods[@]}"; do start_pod "$pod" ''; done
  for pod in "${pods[@]}"; do eventually ready "$pod"; done
  start_nginx
  buy
  for pod in "${pods[@]}"; do
    kill "${pids[pod]}"
    wait "${pids[pod]}" || fail "pod $pod ended with $?"
    start_pod "$pod" "$(zone_of "$pod")"
    eventually ready "$pod"
  done
  patiently is_spread
  report 'given zones and spread'
}

# Leaves zone a dead, with its pods in $lost.
kill_each_zone() {
  lost=()
  buy
  for zone in c b a; do
    for pod in "${lost[@]}"; do start_pod "$pod" "$(zone_of "$pod")"; done
    patiently are_ready
    patiently is_spread
    mapfile -t lost < <(pods_in "$zone")
    kill_pods "${lost[@]}"
    sells_on
  done
  report 'each zone killed'
  jq -e ".longest_request_ms <= ${LONGEST_MS:-infinite}" "$work/report" >/dev/null || fail "a request took over $LONGEST_MS ms"
}

# No clients buy meanwhile, since some shards have no majority until the pod is back.
restart_without_the_zone() {
  pod=$(pods_in c | tail -n 1)
  kill_pods "$pod"
  start_pod "$pod" c
  patiently are_ready
}

refill_in_other_zones() {
  local others=(b c)
  buy
  for pod in "${lost[@]}"; do
    rm -r "$data/pod-$pod/disk"
    start_pod "$pod" "${others[pod % 2]}"
  done
  patiently are_ready
  patiently all_report '([.zones.pods[]] | unique) == ["b", "c"] and (.plan.left_to_move // 0) == 0'
  doctor_says 'would stop sales$' || fail 'doctor is content with two zones'
  report 'zone a destroyed and refilled'
  operate audit >"$work/said" 2>&1 || fail "$(cat "$work/said")"
}

for layout in "${layouts[@]}"; do
  mapfile -t pods < <(seq 0 $((${#layout} - 1)))
  if [ "${#pods[@]}" = 6 ]; then form_without_zones; else form; fi
  echo "$layout: the replicas are spread in second $SECONDS"
  kill_each_zone
  restart_without_the_zone
  refill_in_other_zones
  echo "$layout: the audit is clean in second $SECONDS"
  stop
  kill_pods "${pods[@]}"
  rm -r "$data"
done
