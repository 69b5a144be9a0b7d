"""How far a stream was read, shard by shard: a small JSON file that is replaced as a whole."""

from __future__ import annotations

import json
import os
from pathlib import Path

ENDED = "ended"  # in place of a sequence number: a shard that was split or merged, and read to its end


class Checkpoints:
    """Shard → the sequence number of its last record that collectors have, or ENDED."""

    def __init__(self, file: Path) -> None:
        self._file = file
        self._places: dict[str, str] = json.loads(file.read_text()) if file.exists() else {}

    def of(self, shard: str) -> str:
        """Empty when nothing of it was read."""
        return self._places.get(shard, "")

    def move(self, shard: str, place: str) -> None:
        self._places[shard] = place
        self._write()

    def keep(self, shards: set[str]) -> None:
        """Forget shards that the stream has no longer."""
        if gone := self._places.keys() - shards:
            for shard in gone:
                del self._places[shard]
            self._write()

    def _write(self) -> None:
        new = self._file.with_suffix(".new")
        with new.open("w") as written:
            json.dump(self._places, written)
            written.flush()
            os.fsync(written.fileno())
        new.rename(self._file)
