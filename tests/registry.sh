#!/usr/bin/env bash
# Which image, registry and token `.ci/registry` takes from the workflow's settings. A script stands in for docker.
set -euo pipefail
cd "$(dirname "$0")/.."
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cat >"$work/docker" <<'END'
#!/bin/sh
read -r token
[ "$token" != expired ] && echo "$2 $4 $token"
END
chmod +x "$work/docker"

# expect CODE PATTERN SETTING…    PATTERN has to match all that is printed, with any login.
expect() {
  local printed code=0
  printed=$(env -i "PATH=$work:$PATH" GITHUB_REPOSITORY=Shop/Kassa GITHUB_ACTOR=actor GH_TOKEN=workflow \
    IMAGE= REGISTRY_USER= REGISTRY_TOKEN= "${@:3}" .ci/registry 2>&1 | paste -sd ' ') || code=$?
  [[ $code = "$1" && $printed =~ ^$2$ ]] || { echo "$0: '${*:3}' gives the code $code, and: $printed" >&2; exit 1; }
}
refused() { expect 1 ".ci/registry: $1.*" "${@:2}"; }

other=IMAGE=registry.example.com:5000/shop/kassa
expect 0 'ghcr.io actor workflow ghcr.io/shop/kassa'
expect 0 'ghcr.io actor workflow ghcr.io/shop/back-end' IMAGE=ghcr.io/shop/back-end
expect 0 'ghcr.io user secret ghcr.io/other/kassa' IMAGE=ghcr.io/other/kassa REGISTRY_USER=user REGISTRY_TOKEN=secret
expect 0 "registry.example.com:5000 user secret ${other#*=}" "$other" REGISTRY_USER=user REGISTRY_TOKEN=secret

refused '.* needs the variable REGISTRY_USER' "$other"
refused '.* needs the secret REGISTRY_TOKEN' "$other" REGISTRY_USER=user
refused '.* need the variable IMAGE' REGISTRY_USER=user REGISTRY_TOKEN=secret
refused 'cannot log in' "$other" REGISTRY_USER=user REGISTRY_TOKEN=expired
for setting in IMAGE={kassa,shop/kassa,ghcr.io/Shop/kassa,ghcr.io/shop/kassa:1,https://ghcr.io/shop/kassa} GITHUB_REPOSITORY=shop/.kassa; do
  refused ".* cannot be the image's name" "$setting"
done
echo 'the settings of the registry are checked'
