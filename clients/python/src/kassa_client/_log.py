"""The client's log. It is not `warnings`, because `-W error` would turn a line into an error in the middle of a write."""

import logging
from contextlib import suppress


def warn(text: str) -> None:
    """Logs one line, and never raises."""
    line = "".join(it if it.isprintable() else "?" for it in text)
    # Some test setups have a handler that raises. That error would hide the outcome of a write.
    with suppress(Exception):
        logging.getLogger("kassa_client").warning("kassa-client: %s", line)
