#!/usr/bin/env bash
# Packs the static binary as the npm package `kassa-linux-CPU`. Its command is the binary itself, so it needs no
# install script. `npx` and pnpm add a launcher, which keeps TERM from the binary: see docs/internals/releasing.md.
#   npm.sh TREE VERSION ARCH OUT    TREE has kassa, LICENSE-* and licenses/
set -euo pipefail
tree=${1:?} version=${2:?} arch=${3:?} out=$(realpath "${4:?}")
case $arch in
  x86_64) cpu=x64 ;;
  aarch64) cpu=arm64 ;;
  *) echo "$0: add Node's name for the architecture $arch to this script" >&2; exit 1 ;;
esac
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

install -D -m 755 "$tree/kassa" "$work/bin/kassa"
cp -R "$tree"/{LICENSE-*,licenses} "$work"
cd "$work"

# `preferUnplugged` keeps Yarn from leaving the binary in a zip file.
cat >package.json <<END
{
  "name": "kassa-linux-$cpu",
  "version": "$version",
  "description": "The binary of kassa, an order, stock and payment back end",
  "license": "MIT OR Apache-2.0",
  "os": ["linux"],
  "cpu": ["$cpu"],
  "bin": { "kassa": "bin/kassa" },
  "preferUnplugged": true
}
END

npm pack --pack-destination "$out"
