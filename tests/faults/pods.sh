# shellcheck shell=bash
# For scripts that start each pod themselves. They set $layout, with a letter for each pod's zone, and $pods, the pods' numbers.
# $founders is the number of pods that form the cluster, if not all do. With replace_after_s=0, only `kassa replace` refills a pod.
# shellcheck source=tests/faults/lib.sh
. "$(dirname "$0")/lib.sh"
layout=
pods=()
rate=${RATE:-200}
shop=http://127.0.0.1:$((port - 100))
pids=()
trap 'kill_pods "${!pids[@]}"; clean_up' EXIT

# Like `eventually`, for the minutes that moves may take, or for $patience_s.
patiently() {
  local until=$((SECONDS + ${patience_s:-600}))
  until "$@" >"$work/said" 2>&1; do
    [ "$SECONDS" -lt "$until" ] || fail "never: $*: $(cat "$work/said")"
    sleep 0.3
  done
}

zone_of() { echo "${layout:$1:1}"; }
pods_in() { for pod in "${pods[@]}"; do [ "$(zone_of "$pod")" != "$1" ] || echo "$pod"; done; }

# start_pod POD ZONE [PROGRAM]
start_pod() {
  local peer peers=
  for peer in "${pods[@]}"; do peers+=${peers:+,}$peer=127.0.0.1:$((port + 200 + peer)); done
  mkdir -p "$data/pod-$1"
  [ -p "$work/faults-$1" ] || mkfifo "$work/faults-$1"
  # An older release may lack this key, and would refuse it as a flag.
  KASSA_CLUSTER_JOIN_ONLY=false "${3:-$kassa}" serve --pod "$1" --data "$data/pod-$1/disk" --peers "$peers" --with-parent $$ \
    --http "127.0.0.1:$((port + $1))" --operator "127.0.0.1:$((port + 100 + $1))" --fabric "127.0.0.1:$((port + 200 + $1))" \
    --set "cluster.replace_lost_after_s=${replace_after_s:-1}" ${2:+--set "cluster.zone=$2"} \
    --set "cluster.pods=${founders:-${#pods[@]}}" \
    --faults-from-stdin <>"$work/faults-$1" >>"$data/pod-$1/log" 2>&1 &
  pids[$1]=$!
}

# slow_disk POD MILLISECONDS
slow_disk() { echo "slow-disk $2" >"$work/faults-$1"; }

kill_pods() {
  local pod
  for pod; do kill -9 "${pids[pod]}" || true; done
  for pod; do
    wait "${pids[pod]}" || true
    unset 'pids[pod]'
  done
} 2>/dev/null

# With the configuration that the manual gives for several machines.
start_nginx() {
  local pod edits="s|/tmp/|$work/|; s|0.0.0.0:8080|${shop#http://}|"
  for pod in "${pods[@]}"; do edits+="; s|kassa-$pod:8000|127.0.0.1:$((port + pod))|"; done
  "$kassa" nginx-config --for compose --pods "${#pods[@]}" | sed "$edits" >"$work/nginx.conf"
  PATH=$PATH:/usr/sbin nginx -e stderr -c "$work/nginx.conf" >"$work/up" 2>&1 &
  up=$!
  eventually curl -fs "$shop/readyz"
}

# all_report CONDITION: whether all running pods answer, and each status meets this condition of jq.
all_report() { statuses "${#pods[@]}" | jq -e "length == ${#pids[@]} and all($1)"; }

# If they are not, it prints each pod's reasons.
are_ready() {
  all_report '.not_ready == [] and all(.disks[]; .whole) and all(.shards[]; .leader and (.behind | not))' && return
  statuses "${#pods[@]}" | jq -c 'map({pod, not_ready})'
  return 1
}

# The purchases that the running pods have committed since they started.
sold() { statuses "${#pods[@]}" | jq 'map(.committed) | add'; }
has_sold() { [ "$(sold)" -ge "$1" ]; }

buy() { clients_begin --orders purchases --rate "$rate" --clients 256 --items 200 --users 200; }
report() { printf '%s, %s: ' "$layout" "$1" && clients_end; }
