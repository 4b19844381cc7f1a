#!/usr/bin/env bash
# Ten minutes of 256 customers who fill carts and check out. Prints the rate of each minute, and the memory and disk of
# the pods. Then it kills a pod under load, and times its return. Needs nginx and jq.
#   [MINUTES=10] [LOAD='--orders live'] [RESTARTS=5] [KEEP=DIR] benches/long.sh [KASSA [PORT]]
# For checkouts alone, build with `--features large-batches`, and say LOAD='--count 30000000'.
export KASSA_CLUSTER_LEADERS=${KASSA_CLUSTER_LEADERS:-gathered}
. "$(dirname "$0")/../tests/faults/lib.sh"
LOOKS_A_MINUTE=6

pid() { cat "$data/pod-$1/pid"; }

# Notes the memory and the disk of each pod, in MiB.
look() {
  for pod in 0 1 2; do
    awk -v pod="$pod" -v from="$zero" -v now="$EPOCHREALTIME" -v disk="$(du -sm "$data/pod-$pod" 2>/dev/null | cut -f1)" '
      /^VmHWM/ { peak = $2 } /^VmRSS/ { memory = $2 }
      END { printf "{\"at_s\": %.1f, \"pod\": %d, \"memory\": %d, \"peak\": %d, \"disk\": %d}\n", now - from, pod, memory / 1024, peak / 1024, disk }' \
      "/proc/$(pid "$pod")/status"
  done >>"$work/pods"
}
minute() { for _ in $(seq "$LOOKS_A_MINUTE"); do sleep $((60 / LOOKS_A_MINUTE)) && look; done; }

start_behind_nginx
# shellcheck disable=SC2086 — its words are arguments.
clients_begin --clients 256 ${LOAD:---orders live}
for number in $(seq "${MINUTES:-10}"); do
  phase "minute $number" minute
  echo "minute $number of ${MINUTES:-10}" >&2
done

# Until `kassa up` has started the pod again, which it does after a pause.
kill_pod() {
  local killed
  killed=$(pid 1)
  kill -9 "$killed"
  while [ "$(pid 1 2>/dev/null || echo "$killed")" = "$killed" ]; do sleep 0.05; done
}
for _ in $(seq "${RESTARTS:-5}"); do
  kill_pod
  phase restart eventually ready 1
  phase 'after it' sleep 12
done
look
clients_end
show_phases
jq -rs 'group_by(.pod)[] | "pod \(.[0].pod): at most \(map(.peak) | max) MiB of memory, \(last.disk) MiB on disk"' "$work/pods"
stop
"$kassa" check "$data/pod-0"
