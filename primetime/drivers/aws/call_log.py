"""With PRIMETIME_AWS_CALLS=FILE, each request adds a line there: action, number of earlier attempts, error code."""

from __future__ import annotations

import os
from contextlib import suppress
from pathlib import Path

CALL_LOG = "PRIMETIME_AWS_CALLS"


def add(action: str, attempt: int, code: str) -> None:
    if file := os.environ.get(CALL_LOG):
        with suppress(OSError), Path(file).open("a") as log:
            log.write(f"{action}\t{attempt}\t{code}\n")
