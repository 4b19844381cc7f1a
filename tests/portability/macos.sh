#!/usr/bin/env bash
# Compiles and links the program for macOS on Apple silicon, on Linux. Needs jq, micromamba and python3.
set -euo pipefail
cd "$(dirname "$0")/../.."
tools=$PWD/target/macos
target=aarch64-apple-darwin

[ -d "$tools/rust/lib/rustlib/$target" ] || micromamba create -qy -p "$tools/rust" -c conda-forge rust=1.96 "rust-std-$target=1.96"
[ -x "$tools/zig/bin/pip" ] || python3 -m venv "$tools/zig"
"$tools/zig/bin/pip" install --quiet --disable-pip-version-check cargo-zigbuild==0.24.1 ziglang==0.17.1
PATH=$tools/zig/bin:$tools/rust/bin:$PATH

# stub_framework FRAMEWORK CRATE: Zig knows the symbols of Apple's C library, but not those of the frameworks, which reqwest and
# chrono use. The stub has the symbols that the crate with the framework's bindings declares.
stub_framework() {
  local manifest symbols
  manifest=$(cargo metadata --locked --format-version 1 --filter-platform "$target" |
    jq -r --arg crate "$2" '.packages[] | select(.name == $crate).manifest_path')
  symbols=$(grep -rhoP 'pub (fn|static( mut)?) \K\w+' "$(dirname "$manifest")/src" | sort -u | sed 's/^/_/' | paste -sd,)
  mkdir -p "$tools/frameworks/$1.framework"
  cat >"$tools/frameworks/$1.framework/$1.tbd" <<END
--- !tapi-tbd
tbd-version: 4
targets: [ arm64-macos ]
install-name: '/System/Library/Frameworks/$1.framework/Versions/A/$1'
exports:
  - targets: [ arm64-macos ]
    symbols: [ $symbols ]
...
END
}
stub_framework CoreFoundation core-foundation-sys
stub_framework Security security-framework-sys

# The binary never runs, so nothing is optimized.
CARGO_INCREMENTAL=0 CARGO_PROFILE_DEV_OPT_LEVEL=0 \
  cargo-zigbuild rustc --locked --target "$target" --target-dir "$tools" --bin kassa -- -L "framework=$tools/frameworks"
