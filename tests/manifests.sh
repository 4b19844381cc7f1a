#!/usr/bin/env bash
# Renders the manifests in k8s/ and checks them against the schemas of Kubernetes, which a PyPI package carries. Then it
# checks that they apply over each release, and that the steps to update, stop, restore and remove kassa keep what they should.
# It also checks the systemd unit. It needs `jq` and `systemd-analyze`.
set -euo pipefail
cd "$(dirname "$0")/.."

# The oldest release that is meant to work, and the newest that the package knows.
releases=(1.30 1.37)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
python3 -m venv "$work/python"
"$work/python/bin/pip" install --quiet --disable-pip-version-check --no-compile kubernetes-validate==1.37.0

# With what only some clusters can take.
mkdir "$work/monitored"
cat >"$work/monitored/kustomization.yaml" <<END
resources: [$(realpath --relative-to="$work/monitored" k8s/overlays/production)]
components:
  - $(realpath --relative-to="$work/monitored" k8s/components/monitoring)
  - $(realpath --relative-to="$work/monitored" k8s/components/hpa)
  - $(realpath --relative-to="$work/monitored" k8s/components/webhooks)
  - $(realpath --relative-to="$work/monitored" k8s/components/backup)
  - $(realpath --relative-to="$work/monitored" k8s/components/second-backup)
  - $(realpath --relative-to="$work/monitored" k8s/components/require-zones)
namespace: kassa
images: [{name: kassa, newTag: any}]
END

for overlay in k8s/base k8s/overlays/* "$work/monitored"; do
  kubectl kustomize "$overlay" >"$work/manifest.yaml"
  if [ "$overlay" != k8s/base ] && grep -E '^ *(- )?image: [^:]+$' "$work/manifest.yaml"; then
    echo "$overlay: this image has no tag"; exit 1
  fi
  for release in "${releases[@]}"; do
    "$work/python/bin/kubernetes-validate" --strict --kubernetes-version "$release" "$work/manifest.yaml" >"$work/said" 2>&1 ||
      { grep ERROR "$work/said" || cat "$work/said"; exit 1; }
    # What has no schema is a mistake, unless an operator such as cert-manager defines it.
    if grep WARN "$work/said" | grep -vE 'api version (cert-manager.io|monitoring.coreos.com)/'; then exit 1; fi
  done
  echo "$overlay: $(grep -c passed "$work/said") objects are valid for Kubernetes ${releases[*]}"
done

fail() { echo "$*"; exit 1; }

# systemd wants the unit's program to exist. It only warns of a wrong key or value, so any output counts as a failure.
sed 's|^ExecStart=/usr/local/bin/kassa |ExecStart=/bin/true |' packaging/kassa.service >"$work/kassa.service"
if ! said=$(systemd-analyze verify --recursive-errors=no "$work/kassa.service" 2>&1) || [ -n "$said" ]; then
  fail "packaging/kassa.service: $said"
fi

# Manifests as a JSON list. This needs no cluster.
as_json() { kubectl patch --local --filename - --type merge --patch '{}' --output json | jq --slurp .; }

# tests/manifests/RELEASE/OVERLAY.json is what immutable.jq gives for that release. `monitored` is the overlay above.
for released in tests/manifests/*/*.json; do
  overlay=k8s/overlays/$(basename "$released" .json)
  if [ "$overlay" = k8s/overlays/monitored ]; then overlay=$work/monitored; fi
  changed=$(kubectl kustomize "$overlay" | as_json | jq --from-file tests/manifests/immutable.jq |
    jq --raw-output --slurpfile old "$released" 'to_entries[] | select(($old[0][.key] // .value) != .value) | .key')
  [ -z "$changed" ] || fail "$overlay does not apply over $released: an immutable field has changed in $changed"
done

for overlay in k8s/overlays/* "$work/monitored"; do
  kubectl kustomize "$overlay" | as_json >"$work/objects.json"
  spared=$(jq --raw-output '.[] | select(.metadata.labels["app.kubernetes.io/name"] | not) | .kind' "$work/objects.json")
  forms=$(jq '[.. | objects | select(.name == "KASSA_CLUSTER_JOIN_ONLY")] | length' "$work/objects.json")
  if [ "$overlay" = k8s/overlays/minikube ]; then
    [ "$spared" = Namespace ] || fail "$overlay: the command that removes kassa has to spare the Namespace alone, and spares: $spared"
    jq --exit-status '.[] | select(.kind == "Namespace") | .metadata.annotations | .["kustomize.toolkit.fluxcd.io/prune"] == "disabled"
      and .["argocd.argoproj.io/sync-options"] == "Prune=false,Delete=false"' "$work/objects.json" >/dev/null ||
      fail "$overlay: Argo CD or Flux would delete the Namespace"
    [ "$forms" = 1 ] || fail "$overlay: its pods would wait for kassa init"
  else
    [ -z "$spared" ] || fail "$overlay: every object needs the label app.kubernetes.io/name, and none may be the Namespace: $spared"
    [ "$forms" = 0 ] || fail "$overlay: its pods would form a cluster without kassa init"
  fi
  jq --exit-status 'all(.kind != "Secret" and .kind != "Job")' "$work/objects.json" >/dev/null ||
    fail "$overlay: an update would replace a Secret, or fail on a Job"
done

# What the laptop's steps apply beside the overlay.
customers=k8s/overlays/minikube/customers.yaml
kubectl patch --local --filename k8s/components/hpa/hpa.yaml --type merge --patch-file k8s/components/hpa/trial.yaml --output yaml >"$work/trial.yaml"
"$work/python/bin/kubernetes-validate" --strict --kubernetes-version "${releases[0]}" "$customers" "$work/trial.yaml" >"$work/said" 2>&1 ||
  fail "the objects of the laptop's steps are not valid: $(cat "$work/said")"
image=$(kubectl kustomize k8s/overlays/minikube | grep --only-matching 'image: kassa:.*' | sort --unique)
grep --quiet "$image\$" "$customers" || fail "$customers lacks the overlay's $image"

# An overlay's own patches come after its components. So the component is turned on in a copy of the overlay, as a user does it.
cp -R k8s "$work/k8s"
sed -i '/require-zones$/s/# //' "$work/k8s/overlays/production/kustomization.yaml"
zone_rules() {
  kubectl kustomize "$1" | as_json | jq --raw-output '.[] | .metadata.name as $name | .spec.template.spec.topologySpreadConstraints[]?
    | select(.topologyKey == "topology.kubernetes.io/zone") | "\($name):\(.whenUnsatisfiable):\(.minDomains // 1)"' | sort | xargs
}
rules=$(zone_rules k8s/overlays/production)
[ "$rules" = 'kassa:ScheduleAnyway:1 nginx:ScheduleAnyway:1' ] || fail "the production overlay has to prefer zones, and has: $rules"
rules=$(zone_rules "$work/k8s/overlays/production")
[ "$rules" = 'kassa:DoNotSchedule:3 nginx:DoNotSchedule:2' ] || fail "components/require-zones gives the rules: $rules"
echo 'zones are preferred by default, and required with the component'

# A kubectl whose cluster has $RUNNING pods, that finds the strategy `OnDelete` in any overlay, and that prints what it is to apply.
# manifests/updates.sh checks rolling updates.
cat >"$work/kubectl" <<'END'
#!/bin/sh
case $1 in
  get) [ -z "${RUNNING?the cluster does not answer}" ] || echo "$RUNNING $RUNNING kassa" ;;
  create) echo 'OnDelete -' ;;
  apply) kubectl kustomize "$3" ;;
esac
END
chmod +x "$work/kubectl"
applied() { KUBECTL=$work/kubectl k8s/apply.sh "$1" | sed -n '/^kind: StatefulSet/,/^---/{/^  name: kassa$/,/^  replicas:/s/^  replicas: //p}'; }
for overlay in k8s/overlays/* "$work/monitored"; do
  sizes=$(for running in '' 0 3 5; do RUNNING=$running applied "$overlay"; done | xargs)
  [ "$sizes" = '3 0 3 5' ] || fail "k8s/apply.sh $overlay gives $sizes pods where none, 0, 3 and 5 ran"
done
[ -z "$(applied k8s/overlays/minikube 2>/dev/null)" ] || fail 'k8s/apply.sh applies though it does not know the number of pods'
wrong=$(RUNNING=5 KUBECTL=$work/kubectl k8s/apply.sh "$work/monitored" | as_json | jq --raw-output --from-file tests/manifests/webhooks.jq)
[ -z "$wrong" ] || fail "components/webhooks lacks: $wrong"
echo 'updates keep the size, the Secrets and the immutable fields; removal spares the namespace'

for overlay in k8s/overlays/*; do
  kubectl kustomize "$overlay" | as_json | jq --raw-output --arg name "${overlay##*/}" '.[] | select(.metadata.labels["kassa-drills"]) | "\($name):\(.kind)"'
done >"$work/marked"
[ "$(cat "$work/marked")" = minikube:StatefulSet ] || fail "the label that allows drills is on: $(cat "$work/marked")"
tests/manifests/drills.sh "$work/drills"

kubectl kustomize "$work/monitored" | as_json >"$work/objects.json"
wrong=$(jq --raw-output --from-file tests/manifests/second_backup.jq "$work/objects.json")
[ -z "$wrong" ] || fail "components/second-backup lacks: $wrong"
tests/manifests/restore.sh "$work/objects.json" "$work/restore"
jq --raw-output '.[] | "---", tojson' "$work/restore/created.json" >"$work/jobs.yaml"
"$work/python/bin/kubernetes-validate" --strict --kubernetes-version "${releases[0]}" "$work/jobs.yaml" >"$work/said" 2>&1 ||
  fail "the objects of k8s/restore.sh are not valid: $(cat "$work/said")"
