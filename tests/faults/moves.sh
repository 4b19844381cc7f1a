#!/usr/bin/env bash
# Kills pods while shards move between three and five pods, and reverses changes of size half-way. Clients buy meanwhile
# and never retry. The cluster has to settle by itself, no request may fail, and the books must agree. Needs nginx and jq.
#   [KILLS=100] [REVERSALS=20] tests/faults/moves.sh [KASSA [PORT]]
. "$(dirname "$0")/lib.sh"

# The status of the pod that leads the cluster group, once it has heard how many pods are wanted.
read_plan() {
  statuses 5 | jq -e "map(select(.plan.left_to_move and .plan.pods == $wanted)) | first" >"$work/plan"
}

turn() {
  wanted=$((wanted == 3 ? 5 : 3))
  "$kassa" scale "$wanted" --data "$data" >/dev/null
}

# Waits for a random moment at which a shard moves. A change that has ended is followed by the opposite one.
in_a_move() {
  local until=$((SECONDS + 120))
  while [ "$SECONDS" -lt "$until" ]; do
    sleep "0.$((RANDOM % 5))$((RANDOM % 10))"
    eventually read_plan
    if jq -e '.plan.moving > 0' "$work/plan" >/dev/null; then return; fi
    if jq -e '.plan.left_to_move == 0' "$work/plan" >/dev/null; then turn; fi
  done
  fail 'nothing moves, and the cluster has not settled'
}

is_back() { [ ! -d "$data/pod-$1" ] || { [ "$(cat "$data/pod-$1/pid")" != "$2" ] && ready "$1"; }; }

start_behind_nginx
clients_begin --rate 100 --count 200000 --clients 256 --mix checkout=8,edit=2
wanted=3 kills=0 reversals=0
declare -A killed
while [ "$kills" -lt "${KILLS:=100}" ]; do
  in_a_move
  if [ $((reversals * KILLS)) -lt $((${REVERSALS:=20} * (kills + 1))) ]; then
    turn
    reversals=$((reversals + 1))
    continue
  fi
  case $((kills % 4)),$wanted in
    0,*) role='leader of the cluster group' pod=$(jq .pod "$work/plan") ;;
    1,*) role='leader of shards' pod=$((RANDOM % 3)) ;;
    *,5) role='joining' pod=$((3 + RANDOM % 2)) ;;
    *,3) role='leaving' pod=$((3 + RANDOM % 2)) ;;
  esac
  pid=$(cat "$data/pod-$pod/pid" 2>/dev/null) && kill -9 "$pid" 2>/dev/null || continue
  kills=$((kills + 1))
  killed[$role]=$((${killed[$role]:-0} + 1))
  eventually is_back "$pod" "$pid"
done
"$kassa" scale 3 --wait --seconds 120 --data "$data" || fail 'the cluster does not settle'
eventually is_even 3
for role in "${!killed[@]}"; do printf '%4s killed: %s\n' "${killed[$role]}" "$role"; done
printf '%4s changes reversed\n' "$reversals"
clients_end
stop
whole
