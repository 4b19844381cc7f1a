#!/usr/bin/env bash
# Stops the shop so that its backup has every order: first nginx, then the backup after a last run, and then the pods.
# If the last run fails, the pods stay, and the exit code is 1. KUBECTL="kubectl --context test" chooses another cluster.
set -euo pipefail
read -ra kubectl <<<"${KUBECTL:-kubectl}"
kube() { "${kubectl[@]}" --namespace kassa "$@"; }
pods_of() { kube get pods --selector "app.kubernetes.io/name=$1" --output name "${@:2}"; }
if [ $# != 0 ]; then
  echo 'usage: stop.sh' >&2
  exit 2
fi

# stop KIND NAME: returns when all its pods are gone.
stop() {
  local left
  kube scale "$1" "$2" --replicas=0
  while left=$(pods_of "$2" --field-selector 'status.phase!=Failed,status.phase!=Succeeded') || exit; [ -n "$left" ]; do sleep 1; done
}

backup_is_behind() {
  cat >&2 <<END
$1, so the backup may lack the newest orders. nginx is stopped, and the pods still run.
To try again:    kubectl scale -n kassa deployment kassa-backup --replicas=1, wait until its log names the times, and run k8s/stop.sh
To stop anyway:  kubectl scale -n kassa deployment kassa-backup --replicas=0; kubectl scale -n kassa statefulset kassa --replicas=0
END
  exit 1
}

stop deployment nginx

pod=$(pods_of kassa-backup --field-selector status.phase=Running)
[[ -n $pod && $pod != *$'\n'* ]] || backup_is_behind 'The backup does not have one running pod'

# Kubernetes deletes the pod's log and its exit code together with the pod. So both are followed from before the stop.
"${kubectl[@]}" --namespace kassa logs "$pod" --container backup --follow --tail=1 &
log=$!
exec 3< <(exec "${kubectl[@]}" --namespace kassa get "$pod" --watch --output-watch-events \
  --output 'jsonpath={.type} {.object.status.containerStatuses[?(@.name=="backup")].state.terminated.exitCode}{"\n"}')
watch=$!
trap 'kill "$log" "$watch" 2>/dev/null || true' EXIT
read -r event code <&3 || backup_is_behind "The backup's pod cannot be watched"
[ -z "$code" ] || backup_is_behind "The backup had ended before, with exit code $code"

kube scale deployment kassa-backup --replicas=0
while [ -z "$code" ] && [ "$event" != DELETED ] && read -r event code <&3; do :; done
[ -n "$code" ] || backup_is_behind "The end of the backup's last run was not seen"
wait "$log" || true
[ "$code" = 0 ] || backup_is_behind "The backup's last run ended with exit code $code"

stop statefulset kassa
echo 'The shop is stopped, and the last run of its backup succeeded.'
