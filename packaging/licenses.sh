#!/usr/bin/env bash
# Collects the licenses of all that the binary contains: crates, the console's packages, Rust's standard library and glibc.
#   licenses.sh TREE CONSOLE    writes LICENSE-* and licenses/ into TREE. CONSOLE is a copy of pod/console, for npm to install in.
set -euo pipefail
tree=$(realpath -m "${1:?}") console=$(realpath "${2:?}")
cd "$(dirname "$0")/.."

# copy_licenses SOURCES NAME
copy_licenses() (
  mkdir -p "$tree/licenses/$2"
  cd "$1"
  find . -regextype posix-extended -type f -iregex '.*/(licen[cs]e|copying|copyright|notice)[^/]*' \
    -exec cp --parents --no-preserve=mode -t "$tree/licenses/$2" {} +
)

mkdir -p "$tree"/licenses/{glibc,rust}
cp LICENSE-* "$tree"
cp /usr/share/doc/libc6/copyright /usr/share/common-licenses/LGPL-2.1 "$tree/licenses/glibc" ||
  { echo "$0: cannot find glibc's license. Build on Debian or Ubuntu." >&2; exit 1; }
cp "$(rustc --print sysroot)/share/doc/rust/COPYRIGHT-library.html" "$tree/licenses/rust"

crates=$(cargo tree --locked --package kassa --edges normal,no-proc-macro --prefix none --color never)
npm --prefix "$console" ci --omit=dev
{
  cargo metadata --locked --format-version 1 --filter-platform "$(rustc --print host-tuple)" | jq -r --arg crates "$crates" '
    .packages[] | select(.source and ("\(.name) v\(.version)" | IN($crates | split("\n")[])))
    | ["\(.name)-\(.version)", (.manifest_path | rtrimstr("/Cargo.toml")), .license] | @tsv'
  npm --prefix "$console" query ':root .prod' | jq -r '.[] | ["\(.name)-\(.version)", .path, .license] | @tsv'
} | while IFS=$'\t' read -r package folder license; do
  copy_licenses "$folder" "$package"
  echo "$package: $license"
done >"$tree/licenses/PACKAGES"
