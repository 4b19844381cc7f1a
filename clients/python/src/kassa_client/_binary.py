"""Finds the binary for `start_kassa`."""

import os
import shutil
from importlib import metadata


def find_binary() -> str:
    return os.environ.get("KASSA_BIN") or shutil.which("kassa") or _from_wheel() or "kassa"


def _from_wheel() -> str | None:
    """The wheel's list of installed files also leads to a binary that is not on the PATH, as in an inactive venv."""
    for wheel in metadata.distributions(name="kassa"):
        listed = [str(file) for file in wheel.files or [] if file.name == "kassa"]
        # `pip install --target` moves the binary to bin/ after it has written that list.
        for file in [*listed, "bin/kassa"]:
            if binary := shutil.which(str(wheel.locate_file(file))):
                return binary
    return None
