"""Caches the methods that `dataclasses` generates. Compiling them again takes a fifth of each command's start.

The module `dataclasses` passes their source to `exec`. If a version of Python does not, the cache has no effect.
"""

from __future__ import annotations

import atexit
import dataclasses
import marshal
import sys
from contextlib import suppress
from pathlib import Path
from types import CodeType
from typing import Any

from primetime.core.files import write_bytes


def install() -> None:
    """Keep the methods with the compiled modules, if those have a folder of their own."""
    if not sys.pycache_prefix:
        return
    file = Path(sys.pycache_prefix, f"dataclasses.{sys.implementation.cache_tag}")
    compiled: dict[str, CodeType] = {}  # by source, so never out of date
    with suppress(OSError, EOFError, ValueError, TypeError):
        compiled.update(marshal.loads(file.read_bytes()))

    def run(source: str, *namespaces: Any) -> None:
        if source not in compiled:
            compiled[source] = compile(source, "<string>", "exec", dont_inherit=True)
        exec(compiled[source], *namespaces)

    vars(dataclasses)["exec"] = run
    atexit.register(_save, file, compiled, len(compiled))


def _save(file: Path, compiled: dict[str, CodeType], loaded: int) -> None:
    if len(compiled) == loaded:
        return
    with suppress(OSError):  # without a cache, they are compiled again next time
        write_bytes(file, marshal.dumps(compiled))
