#!/usr/bin/env bash
# Goes from three pods to five, and back; or to each number that you name, and back. Data moves meanwhile.
. "$(dirname "$0")/lib.sh"
sizes=()
for more in "${@:-5}"; do sizes+=("$more" 3); done
clients_begin
for pods in "${sizes[@]}"; do
  began=$SECONDS
  kube scale statefulset kassa --replicas="$pods" >/dev/null
  until_true settled "$pods"
  echo "$pods pods after $((SECONDS - began)) s"
done
clients_end "pods: 3 ${sizes[*]}"
