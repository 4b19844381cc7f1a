#!/usr/bin/env bash
# Runs development.sh on a Linux that is made to resemble macOS: no_proc.sh KASSA. Needs cc and user namespaces too.
# kassa and its children get only /proc/self/exe of /proc, no usable /dev/shm, 256 open files, and no signal when a parent ends.
set -euo pipefail
REAL_KASSA=$(realpath -e "${1:?usage: tests/portability/no_proc.sh KASSA}")
cd "$(dirname "$0")/../.."
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cc -Wall -Werror -o "$work/no_death_signal" tests/portability/no_death_signal.c

# The test runners keep /proc, since /proc/self/exe can name only one program. The user is not root, because nginx would then
# switch to a user that the namespace lacks.
cat >"$work/kassa" <<'END'
#!/bin/sh
exec unshare --map-user=1000 --map-group=1000 --keep-caps --mount sh -ec '
  mount -n -t tmpfs -o ro tmpfs /dev/shm
  mount -n -t tmpfs tmpfs /proc
  mkdir /proc/self
  ln -s "$REAL_KASSA" /proc/self/exe
  ulimit -Sn 256
  exec "$@"' - "$(dirname "$0")/no_death_signal" "$REAL_KASSA" "$@"
END
chmod +x "$work/kassa"
export REAL_KASSA
tests/portability/development.sh "$work/kassa"
