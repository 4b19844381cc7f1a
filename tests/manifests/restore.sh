#!/usr/bin/env bash
# Runs k8s/stop.sh and k8s/restore.sh with a mock of kubectl, and writes the objects that they create into DIRECTORY/created.json.
# Usage: restore.sh OBJECTS DIRECTORY, where OBJECTS is a JSON list of the manifests, with components/backup.
set -euo pipefail
cd "$(dirname "$0")/../.."
export MOCK=$2 KUBECTL=$2/kubectl
mkdir "$MOCK"
fail() { cat "$MOCK/said"; echo "$*"; exit 1; }

jq '.[] | select(.kind == "StatefulSet" and .metadata.name == "kassa")' "$1" >"$MOCK/statefulset"
# What an operator's overlay may add to reach a bucket.
jq '.[] | select(.kind == "Deployment" and .metadata.name == "kassa-backup") | .spec.template |= (
  .metadata.labels.identity = "s3" | .metadata.annotations.role = "s3" | .spec |= (
    .serviceAccountName = "s3-role" | .hostAliases = [{ip: "127.0.0.1", hostnames: ["s3"]}] | .nodeSelector = {pool: "backup"}
    | .volumes += [{name: "ca", configMap: {name: "ca"}}]
    | .containers[0] |= (.volumeMounts += [{name: "ca", mountPath: "/ca"}] | .env = [{name: "SSL_CERT_FILE", value: "/ca/ca.crt"}])
    | .containers |= [{name: "proxy", image: "proxy:1"}] + .))' "$1" >"$MOCK/deployment"

# $CODE is the exit code of each Job, and of the backup. $CLAIMS are the claims that exist.
cat >"$KUBECTL" <<'END'
#!/usr/bin/env bash
shift 2
case $* in
  'get statefulset'* | 'get deployment'*) cat "$MOCK/$2" ;;
  'get persistentvolumeclaims'*) printf %s "${CLAIMS:-}" ;;
  *job-name*) echo "{\"items\": [{\"status\": {\"containerStatuses\": [{\"state\": {\"terminated\": {\"exitCode\": $CODE}}}]}}]}" ;;
  *name=kassa-backup*) echo pod/backup ;;
  *--watch*) printf '%s\n' ADDED MODIFIED "MODIFIED $CODE" "DELETED $CODE" ;;
  create*) jq --slurp . >"$MOCK/created.json" ;;
  scale* | delete*) echo "$3" >>"$MOCK/$1" ;;
esac
END
chmod +x "$KUBECTL"

# ends_with CODE COMMAND…
ends_with() {
  local code=0
  rm -f "$MOCK"/{scale,delete,created.json}
  "${@:2}" >"$MOCK/said" 2>&1 || code=$?
  [ "$code" = "$1" ] || fail "${*:2} ended with $code, and not with $1"
}

CODE=0 ends_with 0 k8s/stop.sh
[ "$(xargs <"$MOCK/scale")" = 'nginx kassa-backup kassa' ] || fail 'k8s/stop.sh stops in the wrong order'
for code in 1 137 ''; do
  CODE=$code ends_with 1 k8s/stop.sh
  [ "$(xargs <"$MOCK/scale")" = 'nginx kassa-backup' ] || fail "k8s/stop.sh stops the pods after a last run that ended with '$code'"
done

# jobs_have COUNT FIELD: there are so many Jobs, each with a volume of that kind and with all that it needs.
jobs_have() {
  local lacking
  lacking=$(jq --raw-output --from-file tests/manifests/restore.jq --argjson count "$1" --arg volume "$2" \
    --slurpfile set "$MOCK/statefulset" --slurpfile backup "$MOCK/deployment" "$MOCK/created.json")
  [ -z "$lacking" ] || fail "the Jobs of k8s/restore.sh lack: $lacking"
}

CLAIMS=data-kassa-0 CODE=0 ends_with 3 k8s/restore.sh
[ ! -e "$MOCK/created.json" ] || fail 'k8s/restore.sh restores over the old claims'
CLAIMS=data-kassa-0 CODE=3 ends_with 3 k8s/restore.sh --check
CLAIMS=data-kassa-0 CODE=0 ends_with 0 k8s/restore.sh --at '2026-03-01 14:05 UTC' --check
jobs_have 1 emptyDir
CODE=1 ends_with 1 k8s/restore.sh
CODE=0 ends_with 0 k8s/restore.sh --at '2026-03-01 14:05 UTC'
jobs_have 3 persistentVolumeClaim
echo 'the shop stops in order, and the Jobs of a restore reach the backup as its own pod does'
