# shellcheck shell=bash
# For .ci/run and .ci/long: installs what the checks need, and times each step.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

step() {
  local TIMEFORMAT='== took %0R s, with %0U s + %0S s of processor time'
  printf '\n== %s\n' "$*"
  # In a subshell, or the processor time would include any work of `beside` that ends meanwhile.
  (time "$@")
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
declare -A running_beside

# beside FUNCTION: runs the function in a process group of its own, and writes its output to target/FUNCTION.log.
beside() {
  printf '\n== %s begins, and writes to target/%s.log\n' "$1" "$1"
  set -m
  "$1" </dev/null >"target/$1.log" 2>&1 &
  running_beside[$1]=$!
  set +m
}

# wait_beside FUNCTION: shows the function's output when it has ended, and fails if it has failed.
wait_beside() {
  local status=0 began=$SECONDS
  wait "${running_beside[$1]}" || status=$?
  unset "running_beside[$1]"
  cat "target/$1.log"
  printf '== %s ended with status %s, and was waited for %s s\n' "$1" "$status" $((SECONDS - began))
  return "$status"
}

# After a failure or Ctrl-C, nothing may keep ports or cores from the next run.
stop_beside() {
  local group
  for group in "${running_beside[@]}"; do kill -- "-$group" 2>/dev/null || true; done
}
trap stop_beside EXIT
