#!/usr/bin/env python3
"""Checks with cargo-semver-checks that each published crate keeps the public items of a release: `rust_api.py COMMIT`.

A new field or variant passes if CHANGELOG.md names its type, in backticks, above that release. An item that has moved to another
crate passes if the compiler finds it under its released path, in tests/repository/moved_items.rs. No other finding passes.
The tool would build the dependencies anew for each crate. So this script documents each workspace once, and passes it the JSON.
"""

import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

PROJECT = Path(__file__).resolve().parents[2]
TARGET = PROJECT / "target/rust-api"
MOVED_ITEMS = PROJECT / "tests/repository/moved_items.rs"
RUSTDOC_FLAGS = "-Z unstable-options --output-format=json --document-private-items --document-hidden-items --cap-lints=allow"
EXIT_WITH_FINDINGS = 100
# The lints for a new field or variant, each with the pattern that finds the type's name in a finding.
GAINS = {
    "constructible_struct_adds_field": r"field (\w+)\.",
    "constructible_struct_adds_private_field": r"field (\w+)\.",
    "enum_variant_added": r"variant (\w+):",
    "enum_struct_variant_field_added": r"field \w+ of variant (\w+)::",
    "enum_tuple_variant_field_added": r"field \w+ of variant (\w+)::",
}


def document(workspace: Path, into: Path) -> dict[str, str]:
    """Writes CRATE.json for each published library, and returns the version of each."""
    metadata = json.loads(subprocess.check_output(["cargo", "metadata", "--no-deps", "--format-version=1"], cwd=workspace))
    packages = [package for package in metadata["packages"] if package["publish"] != []]
    command = ["cargo", "doc", "--quiet", "--locked", "--lib", "--no-deps", f"--target-dir={TARGET}"]
    environment = {**os.environ, "RUSTC_BOOTSTRAP": "1", "RUSTDOCFLAGS": RUSTDOC_FLAGS, "CARGO_PROFILE_DEV_OPT_LEVEL": "0"}
    subprocess.run(command + [f"--package={package['name']}" for package in packages], cwd=workspace, env=environment, check=True)
    # Both workspaces write the same names. Without its output, Cargo never takes a crate's documentation as up to date.
    shutil.move(TARGET / "doc", into)
    return {target["name"]: it["version"] for it in packages for target in it["targets"] if "lib" in target["kind"]}


def types_named_since(version: str) -> set[str]:
    newer, _ = (PROJECT / "CHANGELOG.md").read_text().split(f"\n## {version}\n")
    return set(re.findall(r"`(?:\w+::)*(\w+)`", newer))


def has_moved(lint: str, finding: str) -> bool:
    item = re.match(r"\w+ ([\w:]+), previously in file ", finding)
    return lint.endswith("_missing") and item is not None and f"use {item[1]};" in MOVED_ITEMS.read_text().splitlines()


def forbidden(report: str, named: set[str]) -> list[str]:
    """The findings in the report of a failed check that neither the changelog nor a move explains."""
    sections = re.findall(r"^--- failure (\w+):(?s:.*?)^Failed in:\n((?:  .*\n)+)", report, re.MULTILINE)
    if not sections or len(sections) != report.count("--- failure "):
        return [f"the report has an unknown form:\n{report}"]
    problems = []
    for lint, findings in sections:
        for finding in map(str.strip, findings.splitlines()):
            if has_moved(lint, finding):
                continue
            gain = re.match(GAINS[lint], finding) if lint in GAINS else None
            if not gain:
                problems.append(f"{lint}: {finding}")
            elif gain[1] not in named:
                problems.append(f"CHANGELOG.md does not name `{gain[1]}`, which has gained the {finding}")
    return problems


def compare(released: Path, current: Path, named: set[str]) -> list[str]:
    if not current.exists():
        return ["the crate is no longer published"]
    command = ["cargo", "semver-checks", "--color=never", "--release-type=minor"]
    command += [f"--baseline-rustdoc={released}", f"--current-rustdoc={current}"]
    ended = subprocess.run(command, capture_output=True, text=True, check=False)
    if ended.returncode == EXIT_WITH_FINDINGS:
        return forbidden(ended.stdout, named)
    return [ended.stderr] if ended.returncode else []


def main() -> None:
    if len(sys.argv) != 2:
        sys.exit("usage: rust_api.py COMMIT")
    if not shutil.which("cargo-semver-checks"):
        sys.exit("cargo-semver-checks is missing: .ci/long shows how to install it")
    with tempfile.TemporaryDirectory() as temporary:
        sources, released, current = (Path(temporary, name) for name in ("sources", "released", "current"))
        archive = subprocess.check_output(["git", "archive", "--prefix=sources/", sys.argv[1]], cwd=PROJECT)
        subprocess.run(["tar", "-xm", "-C", temporary], input=archive, check=True)
        crates = document(sources, released)
        document(PROJECT, current)
        named = types_named_since(crates["kassa"])
        problems = [f"{crate}: {it}" for crate in crates for it in compare(released / f"{crate}.json", current / f"{crate}.json", named)]
    if problems:
        sys.exit("\n".join(problems))
    print(f"all {len(crates)} crates keep the public items of {sys.argv[1]}")


if __name__ == "__main__":
    main()
