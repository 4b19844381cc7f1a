#!/usr/bin/env bash
# Goes from three pods to five, and back; or to each number that you name, and back. Data moves meanwhile.
# Prints the time and the rate of each phase.
# With ORDERS=changed the stores first get a million orders. SETTLED_S=20 stays at each size for so long.
# GROWN_S=40 stays for another time at the larger sizes. A long drill on a fast machine runs out of orders.
. "$(dirname "$0")/lib.sh"

# Whether so many pods differ by at most one replica of each module.
is_even() {
  local pod module counts
  for pod in $(seq 0 $(($1 - 1))); do status_of "$pod"; echo; done >"$work/statuses"
  for module in payment stock; do
    counts=$(awk -F "\"module\":\"$module\"" 'NF { print NF - 1 }' "$work/statuses" | sort -n)
    [ "${counts%%$'\n'*}" -gt 0 ] && [ $((${counts##*$'\n'} - ${counts%%$'\n'*})) -le 1 ] || return 1
  done
}

scale_to() {
  kube scale statefulset kassa --replicas="$1" >/dev/null
  # Watching costs the node less than asking again and again.
  kube wait --for=delete --timeout="${READY_WITHIN_S}s" "pod/kassa-$1" >/dev/null || fail "kassa-$1 does not leave"
  until_true settled "$1"
}

# phase NAME COMMAND…: gives a name to the seconds of the load in which the command runs.
phase() {
  local from=$((SECONDS - zero))
  echo "second $from: $1"
  "${@:2}"
  echo "$1:$from:$((SECONDS - zero))" >>"$work/phases"
}

# The clients report one sample for each second.
show_phases() {
  printf '%-12s %8s %12s\n' phase seconds checkouts/s
  awk -F : '/"at_s"/ { second = int($2) } /"per_second"/ { rate[second] = $2 }
    NR > FNR && $3 > $2 {
      sum = 0
      for (second = $2; second < $3; second++) sum += rate[second]
      printf "%-12s %8d %12.0f\n", $1, $3 - $2, sum / ($3 - $2)
    }' "$work/log" "$work/phases"
}

sizes=()
for more in "${@:-5}"; do sizes+=("$more" 3); done
clients_begin --orders "${ORDERS:-batch}"
zero=$SECONDS
phase '3 pods' sleep "${SETTLED_S:=0}"
for pods in "${sizes[@]}"; do
  phase "to $pods pods" scale_to "$pods"
  phase "$pods pods" sleep $((pods == 3 ? SETTLED_S : ${GROWN_S:-$SETTLED_S}))
  is_even "$pods" || fail "shards are not spread evenly over $pods pods"
done
clients_end "pods: 3 ${sizes[*]}" 1000
show_phases
