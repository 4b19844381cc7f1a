#!/usr/bin/env bash
# Builds a released kassa from the project's history, and prints the program's path: `build.sh COMMIT [--quick]`.
# With --quick, a less optimized program will do, which compiles sooner.
set -euo pipefail
cd "$(dirname "$0")/../.."
commit=${1:?usage: build.sh COMMIT [--quick]}
released=$PWD/target/released
program=$released/kassa-$commit
if [ "${2:-}" = --quick ] && [ ! -x "$program" ]; then
  program+=-quick
  # With equal settings, releases can share compiled dependencies.
  export CARGO_PROFILE_RELEASE_OPT_LEVEL=1 CARGO_PROFILE_RELEASE_CODEGEN_UNITS=16
fi

if [ ! -x "$program" ]; then
  sources=$(mktemp -d)
  trap 'rm -rf "$sources"' EXIT
  # With today's times, since Cargo would else take the files of another release for these.
  git archive "$commit" | tar -xm -C "$sources"
  (cd "$sources" && CARGO_PROFILE_RELEASE_LTO=off cargo build --release --locked --target-dir "$released/build") >&2
  cp "$released/build/release/kassa" "$program"
fi
echo "$program"
