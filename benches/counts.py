#!/usr/bin/env python3
"""Counts the work of three nodes for one purchase of two lines. Unlike times, counts do not depend on other load.

Runs one iteration of the benchmark `node/purchases` under valgrind. benches/README.md explains the counts.
"""

import argparse
import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
from collections import Counter
from pathlib import Path

# Both are as in node.rs.
PURCHASES = 6_400
REPLICAS = 3
# Only the work within this function counts.
MEASURED = "make_purchases"


class Profile:
    """The instructions and calls in a file of callgrind, whose names are not compressed."""

    def __init__(self, text: str) -> None:
        self.instructions = sum(map(int, re.findall(r"^totals: (\d+)", text, re.MULTILINE)))
        if not self.instructions:
            sys.exit(f"the program never ran `{MEASURED}`: pass a build of benches/node.rs that has its symbols")
        self.calls: Counter[str] = Counter()
        for name, count, cost in re.findall(r"^cfn=(.*)\ncalls=(\d+).*\n\S+ (\d+)", text, re.MULTILINE):
            if int(cost):
                self.calls[name] += int(count)

    def calls_of(self, pattern: str) -> int:
        """The calls of all functions whose names end with the pattern."""
        count = sum(count for name, count in self.calls.items() if re.search(f"{pattern}$", name))
        if not count:
            sys.exit(f"no function `{pattern}` was called: if it was renamed or inlined, update benches/counts.py")
        return count


def build() -> Path:
    command = ["cargo", "bench", "--bench", "node", "--no-run", "--message-format", "json-render-diagnostics"]
    cargo = subprocess.run(command, cwd=Path(__file__).parent, stdout=subprocess.PIPE, check=False)
    if cargo.returncode:
        sys.exit("the benchmark could not be built")
    artifacts = map(json.loads, cargo.stdout.splitlines())
    return next(Path(it["executable"]) for it in artifacts if it.get("executable") and it["target"]["name"] == "node")


def valgrind(tool: str, options: list[str], program: Path, leaders: str, folder: Path) -> str:
    """Runs the benchmark under a tool of valgrind, and returns the tool's file."""
    file = folder / f"{tool}.{leaders}"
    command = ["valgrind", f"--tool={tool}", f"--{tool}-out-file={file}", *options]
    command += [str(program.resolve()), "--test", "node/purchases"]
    run = subprocess.run(command, env=os.environ | {"LEADERS": leaders}, capture_output=True, text=True, check=False)
    if run.returncode:
        sys.exit(f"{program} failed under {tool}:\n{run.stderr}")
    return file.read_text()


def copied_bytes(text: str) -> int:
    dhat = json.loads(text)
    frames = {index for index, name in enumerate(dhat["ftbl"]) if MEASURED in name}
    count: int = sum(point["tb"] for point in dhat["pps"] if frames.intersection(point["fs"]))
    if not count:
        sys.exit(f"DHAT saw no copy within `{MEASURED}`: the program must be linked dynamically")
    return count


def measure(program: Path, leaders: str, folder: Path) -> dict[str, float]:
    options = [f"--toggle-collect=*{MEASURED}", f"--zero-before=*{MEASURED}", "--compress-strings=no"]
    profile = Profile(valgrind("callgrind", [*options, "--separate-recs=1"], program, leaders, folder))
    sent = profile.calls_of("::count_sent")
    return {
        "instructions": profile.instructions,
        "allocations": profile.calls_of("__rust_(alloc|alloc_zeroed|realloc)"),
        "records read, per replica": profile.calls_of("Records>?::get") / REPLICAS,
        "SHA-256 sums": profile.calls_of("BlockContext>?::try_finish"),
        "bytes copied": copied_bytes(valgrind("dhat", ["--mode=copy", "--num-callers=100"], program, leaders, folder)),
        "messages between pods": sent,
        "messages inside pods": profile.calls_of("Node>?::handle_message") - sent,
        "stock requests and answers": sum(map(profile.calls_of, ["::handle_stock_request", "::handle_stock_answer"])),
    }


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", nargs="?", type=Path, help="a build of benches/node.rs; by default cargo makes one")
    parser.add_argument("--keep", type=Path, metavar="DIR", help="saves the profiles of callgrind and DHAT there")
    args = parser.parse_args()
    if not shutil.which("valgrind"):
        sys.exit("valgrind is not installed")
    program = args.program or build()
    with tempfile.TemporaryDirectory() as scratch:
        folder = args.keep or Path(scratch)
        folder.mkdir(parents=True, exist_ok=True)
        spread, gathered = (measure(program, leaders, folder) for leaders in ("spread", "gathered"))
    print(f"{'for one purchase':26}{'spread leaders':>18}{'gathered leaders':>18}")
    for name in spread:
        print(f"{name:26}{spread[name] / PURCHASES:18,.1f}{gathered[name] / PURCHASES:18,.1f}")


main()
