#!/usr/bin/env bash
# A static binary looks names up in the root file systems of several releases of Debian, and loads none of their NSS modules.
#   [SUITES='bookworm trixie'] names.sh KASSA
# Needs python3 and user namespaces. The roots are kept in target/debian.
set -euo pipefail
kassa=$(realpath -e "${1:?usage: tests/portability/names.sh KASSA}")
cd "$(dirname "$0")/../.."
PATH=$PATH:/usr/sbin
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

if ! command -v mmdebstrap >/dev/null || ! command -v ip >/dev/null; then
  as_root=()
  [ "$(id -u)" = 0 ] || as_root=(sudo)
  "${as_root[@]}" apt-get update -qq
  "${as_root[@]}" apt-get install -qq -y --no-install-recommends mmdebstrap debian-archive-keyring iproute2 uidmap
fi

# Only glibc, getent and the two modules are unpacked, since a name lookup touches nothing else.
fetch_root() {
  mkdir -p target/debian
  mmdebstrap --quiet --variant=extract --include=libc-bin,libnss-mdns,libnss-myhostname "$1" - >"$work/root.tar" &&
    mv "$work/root.tar" "target/debian/$1.tar"
}

for suite in ${SUITES:-bullseye bookworm trixie sid}; do
  if [ ! -e "target/debian/$suite.tar" ] && ! fetch_root "$suite"; then
    # An old release leaves the mirrors, and sid is sometimes broken.
    [[ $suite == bullseye || $suite == sid ]] || exit 1
    echo "SKIPPED: $suite cannot be fetched"
    continue
  fi
  root=$work/$suite
  mkdir -p "$root/dev"
  tar -C "$root" --no-same-owner --exclude=./dev -xf "target/debian/$suite.tar"
  cp "$kassa" "$root/kassa"
  unshare --map-root-user --mount --net python3 tests/portability/names.py "$root"
  echo "$suite: kassa finds names, reports missing ones, and loads nothing"
done
