#!/usr/bin/env bash
# Purchases a second of 3, 6, 9 and 12 pods, each of which gets the same small share of a processor, as if it had a slow machine of
# its own. Needs root for the cgroups, nginx and jq. With PICTURE it also draws them, which needs matplotlib.
#   [ROUNDS=10] [SIZES='3 6 9 12'] [ZONES=3] [PERCENT=11] [PICTURE=docs/images/scale-out.png] benches/scale-out.sh [KASSA [PORT]]
# shellcheck source=tests/faults/lib.sh
. "$(dirname "$0")/../tests/faults/lib.sh"
percent=${PERCENT:-11}
CLIENTS_A_POD=64
# A pod that has used up its share stands still for the rest of this period, so the period is short. Linux takes no quota below 1 ms.
PERIOD_US=$((percent < 10 ? 100000 / percent + 100 : 10000))
# The rate leaves out the first seconds under the limit, in which leaders move and each pod traces a burst of slow requests.
SETTLING_S=4
MEASURED_S=4
# Such a pod must not be taken for dead.
export KASSA_TIMING_ELECTION_MS=2000

groups=/sys/fs/cgroup
[ -e $groups/cgroup.controllers ] || groups=$groups/cpu
[ -w $groups ] || fail "cannot make cgroups in $groups: run this as root"
# Processors that share a core, or a cache, do less when all are busy. These loops take only idle time, and so keep them equally busy
# at every size.
fillers=()
for _ in $(seq "$(nproc)"); do
  chrt --idle 0 sh -c 'while :; do :; done' &
  fillers+=($!)
done
trap 'kill "${fillers[@]}"; clean_up; rmdir "$groups/kassa-$$"-* 2>/dev/null || true' EXIT

limit() {
  local group=$groups/kassa-$$-$1 quota=$((PERIOD_US * percent / 100))
  mkdir -p "$group"
  if [ -e "$group/cpu.max" ]; then
    echo "$quota $PERIOD_US" >"$group/cpu.max"
  else
    echo $PERIOD_US >"$group/cpu.cfs_period_us"
    echo "$quota" >"$group/cpu.cfs_quota_us"
  fi
  cat "$data/pod-$1/pid" >"$group/cgroup.procs"
}

seconds_of() { for pid in "$@"; do cat "/proc/$pid/stat"; done | awk '{ ticks += $14 + $15 } END { print ticks / 100 }'; }

# The clock, the processor time of all pods, and the time that is left for the fillers, in seconds.
reading() {
  local pids
  mapfile -t pids < <(awk 1 "$data"/pod-*/pid)
  echo "$EPOCHREALTIME $(seconds_of "${pids[@]}") $(seconds_of "${fillers[@]}")"
}

# The frames and syncs of $1 pods. Asking slows a limited pod down, so nothing asks while the rate is measured.
counts() { statuses "$1" | jq '(map(.cost.frames) | add), (map(.cost.fsyncs) | add)'; }

measure() {
  local pods=$1 before after first_counts last_counts counted_from counted_to
  UP_PODS=$pods UP_ZONES=${ZONES:-3} start_behind_nginx
  eventually is_even "$pods"
  clients_begin --orders purchases --clients $((CLIENTS_A_POD * pods))
  for pod in $(seq 0 $((pods - 1))); do limit "$pod"; done
  counted_from=$EPOCHREALTIME
  first_counts=$(counts "$pods")
  sleep $SETTLING_S
  before=$(reading)
  sleep $MEASURED_S
  after=$(reading)
  counted_to=$EPOCHREALTIME
  last_counts=$(counts "$pods")
  clients_end >&2
  stop
  rm -rf "$data"
  echo "$zero $before $after $counted_from $first_counts $counted_to $last_counts" |
    jq -cs --argjson pods "$pods" --argjson percent "$percent" --slurpfile report "$work/report" '
      . as [$zero, $from, $busy, $idle, $to, $busy_after, $idle_after, $counted_from, $frames, $syncs, $counted_to, $frames_after, $syncs_after]
      | def rate($from; $to): [$report[0].samples[] | select(.at_s + $zero | . >= $from and . < $to) | .per_second] | add / length;
      (rate($counted_from; $counted_to) * ($counted_to - $counted_from)) as $purchases
      | {$pods, per_second: rate($from; $to), used: (($busy_after - $busy) / ($to - $from) / $pods * 100 / $percent),
        idle_cores: (($idle_after - $idle) / ($to - $from)), frames: (($frames_after - $frames) / $purchases), syncs: (($syncs_after - $syncs) / $purchases)}'
}

for _ in $(seq "${ROUNDS:-10}"); do
  for pods in ${SIZES:-3 6 9 12}; do
    measure "$pods" >>"$work/runs"
    tail -n 1 "$work/runs" >&2
  done
done

jq -s --argjson cores "$(nproc)" --argjson percent "$percent" 'def median: sort | (.[(length - 1) / 2 | floor] + .[length / 2 | floor]) / 2;
  group_by(.pods) | map({pods: .[0].pods, per_second: (map(.per_second) | median), lowest: (map(.per_second) | min),
    highest: (map(.per_second) | max), used: (map(.used) | median), idle_cores: (map(.idle_cores) | median),
    frames: (map(.frames) | median), syncs: (map(.syncs) | median)})
  | (.[0].per_second / .[0].pods) as $each
  | {sizes: map(.of_linear = .per_second / .pods / $each | .cores_left = $cores - .pods * .used * $percent / 100
    | .cores_for_linear = (.cores_left - .idle_cores) / .of_linear)}' "$work/runs" >"$work/run.json"
printf '%4s %12s %18s %10s %11s %11s %12s %11s\n' pods purchases/s 'lowest to highest' 'of linear' 'share used' 'idle cores' 'frames each' 'syncs each'
jq -r '.sizes[] | [.pods, .per_second, .lowest, .highest, .of_linear, .used, .idle_cores, .frames, .syncs] | @tsv' "$work/run.json" |
  awk '{ printf "%4d %12.0f %9.0f to %5.0f %10.2f %11.2f %11.2f %12.2f %11.2f\n", $1, $2, $3, $4, $5, $6, $7, $8, $9 }'
# The clients and nginx use what neither the pods nor the fillers do. If they need over four fifths of what is left, requests queue there.
jq -r '.sizes[] | select(.cores_for_linear > 0.8 * .cores_left) | [.pods, .cores_for_linear, .cores_left] | @tsv' "$work/run.json" |
  awk '{ printf "%d pods: linear growth needs %.2f cores for the clients and nginx, and %.2f are left. This row measures the machine: lower PERCENT.\n", $1, $2, $3 }'
[ -z "${PICTURE:-}" ] || "$(dirname "$0")/plot.py" "$work" "$PICTURE"
