#!/usr/bin/env bash
# Ten minutes of 256 customers who fill carts and check out. Prints the rate and the processor time of each minute, and the
# memory and disk of the pods. Then it kills a pod under load, and times its return. Needs nginx and jq.
#   [MINUTES=10] [LOAD='--orders live'] [RESTARTS=5] [KEEP=DIR] [DATA=DIR] benches/long.sh [KASSA [PORT]]
# For checkouts alone, build with `--features large-batches`, and say LOAD='--count 30000000'.
# DATA keeps the cluster. A later run goes on with its records if LOAD has `--overwrite --from-order N`.
export KASSA_CLUSTER_LEADERS=${KASSA_CLUSTER_LEADERS:-gathered}
. "$(dirname "$0")/../tests/faults/lib.sh"
data=${DATA:-$data}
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
# Notes the processor time so far, in µs: of nginx and the clients, of the event loops, of HTTP and links, and of the stores.
# Some threads of the stores end, so theirs is what the others leave of the whole.
note_cpu() {
  for process in $(pgrep -P "$(cat "$data/nginx/pid")") "$clients" $(pid 0) $(pid 1) $(pid 2); do
    sed 's/(.*)/whole/' "/proc/$process/stat"
    cat /proc/"$process"/task/*/stat 2>/dev/null || true
  done | awk -v tick="$((1000000 / $(getconf CLK_TCK)))" '
    { us[$2 ~ /loop/ ? 2 : $2 ~ /kassa-io/ ? 3 : $2 ~ /fjall|store|tables/ ? 4 : $2 == "whole" ? 5 : 1] += ($14 + $15) * tick }
    END { printf "%.0f %.0f %.0f %.0f\n", us[1], us[2], us[3], us[5] - us[1] - us[2] - us[3] }' >>"$work/cpu"
}
minute() {
  for _ in $(seq "$LOOKS_A_MINUTE"); do sleep $((60 / LOOKS_A_MINUTE)) && look; done
  note_cpu
}

# nginx and the clients do the same for each checkout, so they are the yardstick: if they take longer, the machine is slower.
show_cpu() {
  printf '%-14s %18s %12s %12s %8s %20s\n' 'µs a checkout ' 'nginx and clients' 'event loops' 'HTTP, links' stores 'all, in yardsticks'
  jq -r '.phases[] | select(.name | startswith("minute")) | (.to - .from) * .per_second' "$work/run.json" |
    paste <(head -n -1 "$work/cpu") <(tail -n +2 "$work/cpu") - |
    awk '{ for (i = 1; i <= 4; i++) us[i] = ($(i + 4) - $i) / $9
      printf "minute %-7d %18.1f %12.1f %12.1f %8.1f %20.2f\n", NR, us[1], us[2], us[3], us[4], (us[1] + us[2] + us[3] + us[4]) / us[1] }'
}

start_behind_nginx
# shellcheck disable=SC2086 — its words are arguments.
clients_begin --clients 256 ${LOAD:---orders live}
note_cpu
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
# curl would take a seventh of a core from the pod that starts.
is_back() { { printf 'GET /readyz HTTP/1.0\r\n\r\n' >&3 && grep -q '^HTTP/1.. 200' <&3; } 3<>"/dev/tcp/127.0.0.1/$((port + 1))"; }
for _ in $(seq "${RESTARTS:-5}"); do
  kill_pod
  phase restart eventually is_back
  phase 'after it' sleep 12
done
look
clients_end
show_phases
show_cpu
jq -rs 'group_by(.pod)[] | "pod \(.[0].pod): at most \(map(.peak) | max) MiB of memory, \(last.disk) MiB on disk"' "$work/pods"
stop
"$kassa" check "$data/pod-0"
