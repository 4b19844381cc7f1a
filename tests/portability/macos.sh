#!/usr/bin/env bash
# Checks on Linux that the crates in platform/ compile for macOS on Apple silicon. Needs micromamba.
set -euo pipefail
cd "$(dirname "$0")/../.."
tools=$PWD/target/macos
target=aarch64-apple-darwin

# conda-forge's newest Rust with a standard library for macOS is 1.96, which cannot compile the rest of kassa.
[ -d "$tools/rust/lib/rustlib/$target" ] || micromamba create -qy -p "$tools/rust" -c conda-forge rust=1.96 "rust-std-$target=1.96"
PATH=$tools/rust/bin:$PATH
cargo check --locked --ignore-rust-version --target "$target" --target-dir "$tools" --package kassa-platform --package kassa-resolver
