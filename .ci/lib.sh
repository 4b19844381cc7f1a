# shellcheck shell=bash
# For .ci/run and .ci/long: installs what the checks need, and times each step.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

step() {
  local began=$SECONDS
  printf '\n== %s\n' "$*"
  "$@"
  printf '== took %s s\n' $((SECONDS - began))
}

# Nothing is built twice here, so what a second build would need is not worth its time.
export CARGO_INCREMENTAL=0
# A panic names its line without debug information, too.
export CARGO_PROFILE_DEV_DEBUG=false CARGO_PROFILE_RELEASE_DEBUG=false
# A test that lacks a program, such as nginx, then fails instead of skipping its checks.
export CI=true
PATH=$PATH:/usr/sbin
mkdir -p target

as_root=()
[ "$(id -u)" = 0 ] || as_root=(sudo)
missing=()
command -v nginx >/dev/null || missing+=(nginx-light)
command -v strace >/dev/null || missing+=(strace)
command -v prometheus >/dev/null || missing+=(prometheus)
command -v curl >/dev/null || missing+=(curl)
command -v jq >/dev/null || missing+=(jq)
command -v shellcheck >/dev/null || missing+=(shellcheck)
command -v chromium >/dev/null || missing+=(chromium fonts-dejavu-core)
command -v chromium-headless-shell >/dev/null || missing+=(chromium-headless-shell)
command -v faketime >/dev/null || missing+=(faketime)
command -v ps >/dev/null || missing+=(procps)
command -v systemd-analyze >/dev/null || missing+=(systemd)
python3 -c 'import ensurepip' 2>/dev/null || missing+=(python3-venv)
if [ ${#missing[@]} -gt 0 ]; then
  "${as_root[@]}" apt-get update -qq
  "${as_root[@]}" env DEBIAN_FRONTEND=noninteractive apt-get install -qq -y --no-install-recommends "${missing[@]}"
fi

# from_conda PROGRAM PACKAGE: takes a program that is missing from conda-forge, where that is at hand.
from_conda() {
  if ! command -v "$1" >/dev/null && command -v micromamba >/dev/null; then
    micromamba create -qy -p "$PWD/target/conda/$2" -c conda-forge "$2" && PATH=$PATH:$PWD/target/conda/$2/bin
  fi
}

# Debian's Node.js is too old.
if ! node --eval 'process.exit(parseInt(process.versions.node) < 26 ? 1 : 0)' 2>/dev/null; then
  [ -x target/conda/nodejs/bin/node ] || micromamba create -qy -p "$PWD/target/conda/nodejs" -c conda-forge 'nodejs>=26'
  PATH=$PWD/target/conda/nodejs/bin:$PATH
fi

# Many tests mostly wait for processes. So other checks run beside them, on the processor time that they leave.
beside() {
  "$1" >target/beside.log 2>&1 &
  running_beside=$!
}
wait_beside() {
  local status=0
  wait "$running_beside" || status=$?
  cat target/beside.log
  return "$status"
}
