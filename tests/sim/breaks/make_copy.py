#!/usr/bin/env python3
"""Copies the working tree to target/breaks, applies replacements.toml to the copy, and prints the copy's path.

Only files that differ are written, so Cargo reuses the copy's earlier build.
"""

import os
import shutil
import subprocess
import sys
import tomllib
from pathlib import Path

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[2]
COPY = ROOT / os.environ.get("CARGO_TARGET_DIR", "target") / "breaks"


def with_breaks(name: str, code: str, replacements: list[dict[str, str]]) -> str:
    if "breaks::" not in code and any("breaks::" in replacement["breakable"] for replacement in replacements):
        crate = "crate" if name.startswith(("protocols/", "storage/")) else "kassa_protocols"
        code = code.replace("\nuse ", f"\nuse {crate}::breaks;\nuse ", 1)
    for replacement in replacements:
        plain = replacement["plain"]
        if code.count(plain) != 1:
            sys.exit(f"replacements.toml expects this text once in {name}, not {code.count(plain)} times:\n{plain}")
        code = code.replace(plain, replacement["breakable"])
    return code


def copy_compiled_dependencies() -> None:
    """Spares the copy's first build the libraries. kassa's own crates are left out, because the copy changes them."""
    for profile in ("debug", "checked"):
        compiled, copied = COPY.parent / profile, COPY / "target" / profile
        if compiled.exists() and not copied.exists():
            shutil.copytree(compiled, copied, ignore=shutil.ignore_patterns("kassa*", "libkassa*", "incremental"))


def main() -> None:
    listed = subprocess.check_output(["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"], cwd=ROOT)
    files = {name: (ROOT / name).read_bytes() for name in os.fsdecode(listed).split("\0") if (ROOT / name).is_file()}
    for name, replacements in tomllib.loads((HERE / "replacements.toml").read_text()).items():
        if name not in files:
            sys.exit(f"replacements.toml names {name}, which does not exist")
        files[name] = with_breaks(name, files[name].decode(), replacements).encode()

    for path in list(COPY.rglob("*")):
        name = path.relative_to(COPY).as_posix()
        if name not in files and not name.startswith("target/") and path.is_file():
            path.unlink()
    for name, content in files.items():
        path = COPY / name
        if not path.exists() or path.read_bytes() != content:
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_bytes(content)
        path.chmod((ROOT / name).stat().st_mode)
    copy_compiled_dependencies()
    print(COPY)


if __name__ == "__main__":
    main()
