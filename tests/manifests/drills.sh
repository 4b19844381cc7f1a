#!/usr/bin/env bash
# Checks with a mock of kubectl that no drill touches a cluster that may be a real shop. Usage: drills.sh DIRECTORY
set -euo pipefail
cd "$(dirname "$0")/../.."
export MOCK=$1 KUBECTL=$1/kubectl
mkdir "$MOCK"
fail() { cat "$MOCK/said" "$MOCK/calls"; echo "$*"; exit 1; }

# $CLUSTER is what the mock has. It refuses every change, which ends a drill.
cat >"$KUBECTL" <<'END'
#!/usr/bin/env bash
echo "$*" >>"$MOCK/calls"
case "$CLUSTER $*" in
  silent*) exit 1 ;;
  unmarked*'kassa-drills!=allowed'*) echo statefulset.apps/kassa ;;
  claims*persistentvolumeclaims*) echo persistentvolumeclaim/data-kassa-0 ;;
  *' get '*) ;;
  *) exit 1 ;;
esac
END
chmod +x "$KUBECTL"

# run CLUSTER DRILL
run() {
  : >"$MOCK/calls"
  if CLUSTER=$1 timeout 60 "$2" >"$MOCK/said" 2>&1; then fail "$2 has passed"; fi
}

for drill in k8s/drills/*.sh; do
  [ "$drill" != k8s/drills/lib.sh ] || continue
  for cluster in silent unmarked; do
    run "$cluster" "$drill"
    [ "$(wc -l <"$MOCK/calls")" = 1 ] || fail "$drill goes on although the cluster is $cluster"
  done
  grep --quiet 'label .* kassa-drills=allowed' "$MOCK/said" || fail "$drill does not say how to go on"
done

run marked k8s/drills/silent-api.sh
grep --quiet scale "$MOCK/calls" || fail 'a drill refuses a test cluster'
run claims k8s/drills/apply.sh
if grep --quiet '^apply' "$MOCK/calls"; then fail 'a drill installs kassa over old claims'; fi
run empty k8s/drills/apply.sh
grep --quiet '^apply' "$MOCK/calls" || fail 'a drill does not install kassa into an empty cluster'
echo 'drills run only on a test cluster'
