#!/usr/bin/env bash
# Packs the static binary as the wheel `kassa`. It has no Python code: pip puts the binary itself beside `python`.
#   wheel.sh TREE VERSION ARCH OUT    TREE has kassa, LICENSE-* and licenses/. Needs Python's package `wheel`.
set -euo pipefail
tree=${1:?} version=${2:?} arch=${3:?} out=${4:?}
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
scripts=$work/kassa-$version.data/scripts info=$work/kassa-$version.dist-info

mkdir -p "$scripts" "$info/licenses"
install -m 755 "$tree/kassa" "$scripts"
cp -R "$tree"/{LICENSE-*,licenses} "$info/licenses"

cat >"$info/METADATA" <<END
Metadata-Version: 2.4
Name: kassa
Version: $version
Summary: The binary of kassa, an order, stock and payment back end
License-Expression: MIT OR Apache-2.0
$(find "$info/licenses" -type f -printf 'License-File: %P\n' | LC_ALL=C sort)
END

# A static binary needs no C library, so the wheel fits both kinds of Linux.
cat >"$info/WHEEL" <<END
Wheel-Version: 1.0
Generator: kassa
Root-Is-Purelib: false
Tag: py3-none-manylinux_2_17_$arch
Tag: py3-none-musllinux_1_1_$arch
END

python3 -m wheel pack --dest-dir "$out" "$work"
