#!/usr/bin/env bash
# Restores the backup into new volumes, with a Job for each pod: restore.sh [--check] [--at TIME] [--shards M] [--without-carts]
# With --check, one Job tries the same restore on a temporary volume, and the shop may run meanwhile.
# It ends with the exit code of `kassa restore`, and needs `jq`. KUBECTL="kubectl --context test" chooses another cluster.
set -euo pipefail
read -ra kubectl <<<"${KUBECTL:-kubectl}"
kube() { "${kubectl[@]}" --namespace kassa "$@"; }
refuse() { echo "$1" >&2; exit 3; }
delete_jobs() { kube delete jobs --selector app.kubernetes.io/name=kassa-restore --cascade=foreground >/dev/null; }

is_check=false flags=()
for argument in "$@"; do
  if [ "$argument" = --check ]; then is_check=true; else flags+=("$argument"); fi
done

# Prints the exit code of a Job when it has ended. Until then it reports each change of the Job's state.
wait_for_job() {
  local state said=''
  while :; do
    state=$(kube get pods --selector "job-name=$1" --output json | jq --raw-output '.items[0].status
      | (.containerStatuses // [] | sort_by(.name != "restore")[0].state) as $state
      | $state.terminated.exitCode // (select(.phase == "Failed") | 3)
        // $state.waiting.reason // (select($state.running) | "running") // .conditions[0].message // .phase // "not made yet"') || return
    [[ ! $state =~ ^[0-9]+$ ]] || break
    [ "$state" = "$said" ] || echo "$1: $state" >&2
    said=$state
    sleep 1
  done
  echo "$state"
}

statefulset=$(kube get statefulset kassa --output json)
backup=$(kube get deployment kassa-backup --ignore-not-found --output json)
[ -n "$backup" ] || kube get secret kassa-backup >/dev/null
pods=$(jq --raw-output '.spec.template.spec.containers[].env[]? | select(.name == "KASSA_CLUSTER_PODS").value' <<<"$statefulset")

if $is_check; then
  jobs=(kassa-restore-check)
else
  running=$(kube get pods --selector 'app.kubernetes.io/name in (kassa, kassa-backup)' --output name)
  claims=$(kube get persistentvolumeclaims --selector app.kubernetes.io/name=kassa --output name)
  [ -z "$running" ] || refuse 'cannot restore while pods of kassa or of its backup run: try the restore with --check, then run k8s/stop.sh'
  [ -z "$claims" ] || refuse 'cannot restore while the old claims exist: try the restore with --check before you delete them'
  jobs=()
  for ((pod = 0; pod < pods; pod++)); do jobs+=("kassa-restore-$pod"); done
fi

delete_jobs
jq --from-file "$(dirname "$0")/restore.jq" --argjson backup "${backup:-null}" --argjson is_check "$is_check" \
  --arg pods "$pods" --arg name "$(date +%s)-$RANDOM" --args -- ${flags[@]+"${flags[@]}"} <<<"$statefulset" | kube create --filename -

worst=0
for job in "${jobs[@]}"; do
  code=$(wait_for_job "$job")
  printf '\n== %s\n' "$job"
  kube logs "job/$job" --all-containers --ignore-errors
  worst=$((code > worst ? code : worst))
done

if [ "$worst" -gt 1 ]; then
  if $is_check; then refuse 'the backup cannot be restored, so keep the claims: correct what the log names, and check again'; fi
  refuse 'a Job has failed: correct what its log names, delete the Jobs and the new claims, and restore again'
fi
# A finished pod would keep its claim from ever being deleted.
delete_jobs
if $is_check; then
  printf '\nThe backup can be restored. This was a check: its copy is deleted, and the cluster is unchanged.\n'
else
  printf '\nNext: kubectl scale -n kassa statefulset kassa --replicas=%s\n' "$pods"
fi
[ "$worst" = 0 ] || echo 'The restored books do not balance: see the logs above.' >&2
exit "$worst"
