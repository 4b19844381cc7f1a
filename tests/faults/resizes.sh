#!/usr/bin/env bash
# Kills a zone in the middle of resizes between three and nine pods behind nginx, while clients buy and never retry. The zone's
# disks are slow, which draws each move out. No request may fail, and each audit must be clean. Needs nginx and jq.
#   [KILLS=20] [SLOW_MS=150] [RATE=200] resizes.sh KASSA PORT [OLD_KASSA]
#
# With OLD_KASSA, six pods of that release are first upgraded in the middle of a resize.
# shellcheck source=tests/faults/pods.sh
. "$(dirname "$0")/pods.sh"
old=${3:+$(realpath "$3")}
layout=abcabcabc founders=3
pods=(0 1 2 3 4 5 6 7 8)
zones=(a b c)
wanted=3 most=6

operate() { "$kassa" "$@" --url "127.0.0.1:$((port + 100))" --url "127.0.0.1:$((port + 101))"; }
turn_around() { wanted=$((wanted == 3 ? most : 3)) && operate scale "$wanted" >/dev/null; }

# plan_has CONDITION: whether the plan of the cluster group's leader has the wanted size, and meets this condition of jq.
plan_has() { statuses 9 | jq -e "any(.plan | .left_to_move and .pods == $wanted and ($1))" >/dev/null; }
has_settled() { plan_has ".left_to_move == 0 and all(.deciding[]; . < $wanted)"; }
joint_shards() { statuses 9 | jq '[.[].shards[] | select(.joint) | [.module, .shard]] | unique | length'; }
all_led() { statuses 9 | jq -ce '[.[].shards[]] | group_by([.module, .shard]) | map(select(all(.leader == null))) | ., . == []'; }
critical_zones() { statuses 9 | jq -c '[.[] | select(.plan.left_to_move) | .zones.critical[]] | unique'; }
is_spread() { plan_has true && [ "$(critical_zones)" = '[]' ]; }
have_caught_up() { statuses 9 | jq -e 'all(.not_ready == [] and all(.shards[]; .behind | not))'; }
is_running() { grep -qE 'not wanted yet|"ready"' <<<"$(curl -s "http://127.0.0.1:$((port + $1))/readyz")"; }
audit() { operate audit >"$work/said" 2>&1 || fail "$(cat "$work/said")"; }

# Waits for a random moment at which a shard moves. A resize that has ended is followed by the opposite one.
in_a_move() {
  local until=$((SECONDS + 300))
  while [ "$SECONDS" -lt "$until" ]; do
    sleep "$((RANDOM % 3)).$((RANDOM % 10))$((RANDOM % 10))"
    if plan_has '.moving > 0'; then return; fi
    if has_settled; then turn_around; fi
  done
  fail 'nothing moves, and the cluster has not settled'
}

upgrade_in_a_resize() {
  buy
  turn_around
  patiently has_settled
  # The pods that leave keep running, and are upgraded too.
  turn_around
  for pod in 5 4 3 2 1 0; do
    in_a_move
    kill "${pids[pod]}"
    wait "${pids[pod]}" || fail "pod $pod ended with $?"
    start_pod "$pod" "$(zone_of "$pod")"
    patiently ready "$pod"
  done
  # The level rises early in a resize, so that moves follow at both levels.
  patiently has_settled
  turn_around
  in_a_move
  operate upgrade --yes >/dev/null
  plan_has '.left_to_move > 0' || fail 'the resize ended before the upgrade'
  patiently has_settled
  report 'six pods upgraded in a resize'
  audit
}

kill_a_slow_zone() {
  local zone=${zones[$1 % 3]} lost
  mapfile -t lost < <(pods_in "$zone")
  for pod in "${lost[@]}"; do slow_disk "$pod" "${SLOW_MS:-150}"; done
  # Every fifth kill turns the resize around, so that both directions get kills however long each takes.
  if (($1 % 5 == 0)); then turn_around; fi
  in_a_move
  kill_pods "${lost[@]}"
  sleep 2
  echo "kill $(($1 + 1)): zone $zone on the way to $wanted pods; $(joint_shards) shards stay joint without it"
  eventually all_led
  for pod in "${lost[@]}"; do start_pod "$pod" "$zone"; done
  for pod in "${lost[@]}"; do patiently is_running "$pod"; done
  patiently have_caught_up
  # Meanwhile a scale-down has moved the zone's replicas into the other zones, on which some shards now depend.
  is_spread || echo "  sales depend on $(critical_zones) until more shards have moved"
  patiently is_spread
  audit
}

for pod in 0 1 2 3 4 5; do start_pod "$pod" "$(zone_of "$pod")" "${old:-$kassa}"; done
for pod in 0 1 2; do eventually ready "$pod"; done
start_nginx
if [ -n "$old" ]; then upgrade_in_a_resize; fi
most=9
for pod in 6 7 8; do start_pod "$pod" "$(zone_of "$pod")"; done
buy
for ((kill = 0; kill < ${KILLS:-20}; kill++)); do kill_a_slow_zone "$kill"; done
patiently has_settled
report "${KILLS:-20} kills of a zone"
audit
