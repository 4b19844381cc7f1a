#!/usr/bin/env bash
# Goes from three pods to five, and back; or to each number that you name, and back. Data moves meanwhile.
# With ORDERS=changed the stores first get a million orders. SETTLED_S=20 stays at each size for so long.
# GROWN_S=60 stays longer at the larger sizes: the first pods take so long to delete the shards that have left them.
. "$(dirname "$0")/lib.sh"
ASK_EVERY_S=2

# Whether so many pods differ by at most one replica of each module.
is_even() {
  local pod module counts
  for pod in $(seq 0 $(($1 - 1))); do status_of "$pod"; echo; done >"$work/statuses"
  for module in payment stock; do
    counts=$(awk -F "\"module\":\"$module\"" 'NF { print NF - 1 }' "$work/statuses" | sort -n)
    [ "${counts%%$'\n'*}" -gt 0 ] && [ $((${counts##*$'\n'} - ${counts%%$'\n'*})) -le 1 ] || return 1
  done
}

sizes=()
for more in "${@:-5}"; do sizes+=("$more" 3); done
clients_begin --orders "${ORDERS:-batch}"
zero=$SECONDS
sleep "${SETTLED_S:-0}"
for pods in "${sizes[@]}"; do
  began=$SECONDS
  kube scale statefulset kassa --replicas="$pods" >/dev/null
  # Watching costs the node less than asking again and again.
  kube wait --for=delete --timeout="${READY_WITHIN_S}s" "pod/kassa-$pods" >/dev/null || fail "kassa-$pods does not leave"
  until_true settled "$pods"
  echo "$pods pods after $((SECONDS - began)) s, from second $((began - zero)) of the load"
  if [ "$pods" = 3 ]; then sleep "${SETTLED_S:-0}"; else sleep "${GROWN_S:-${SETTLED_S:-0}}"; fi
  is_even "$pods" || fail "shards are not spread evenly over $pods pods"
done
clients_end "pods: 3 ${sizes[*]}" 1000
