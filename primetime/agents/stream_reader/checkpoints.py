"""The read position of each shard of a stream, in a small JSON file that is replaced atomically."""

from __future__ import annotations

import json
import os
from pathlib import Path

ENDED = "ended"  # the position of a shard that was split or merged, and has been read completely


class Checkpoints:
    """Maps each shard to the sequence number of its last delivered record, or to ENDED."""

    def __init__(self, file: Path) -> None:
        self._file = file
        self._positions: dict[str, str] = json.loads(file.read_text()) if file.exists() else {}

    def position(self, shard: str) -> str:
        """The saved position; empty if the shard has not been read."""
        return self._positions.get(shard, "")

    def save(self, shard: str, position: str) -> None:
        self._positions[shard] = position
        self._write()

    def retain(self, shards: set[str]) -> None:
        """Drop the positions of all other shards, which have expired."""
        if expired := self._positions.keys() - shards:
            for shard in expired:
                del self._positions[shard]
            self._write()

    def _write(self) -> None:
        new = self._file.with_suffix(".new")
        with new.open("w") as file:
            json.dump(self._positions, file)
            file.flush()
            os.fsync(file.fileno())
        new.rename(self._file)
