"""Passes a loaded topology to roles, checks and child processes, so that none of them reads its file again."""

from __future__ import annotations

import base64
import pickle
from collections.abc import Iterator
from contextlib import contextmanager
from typing import TYPE_CHECKING, cast

if TYPE_CHECKING:
    from primetime.topology import Topology

_pinned: list[Topology] = []


def encode(topology: Topology) -> str:
    """One line of ASCII for `decode`. Send it through a pipe or a private file: settings may be confidential."""
    return base64.b64encode(pickle.dumps(topology)).decode()


def decode(text: str) -> Topology:
    """The topology that the parent process has encoded. The text must be trusted, because it is a pickle."""
    return cast("Topology", pickle.loads(base64.b64decode(text)))


@contextmanager
def pinned(topology: Topology) -> Iterator[Topology]:
    """Make `load(topology.file)` return this value during the block, in all threads."""
    _pinned.append(topology)
    try:
        yield topology
    finally:
        _pinned.remove(topology)


def find_pinned(file: str) -> Topology | None:
    """The pinned topology with this absolute path."""
    return next((topology for topology in reversed(_pinned) if topology.file == file), None)
