"""Groups a poll's votes by voter on disk, since they may not fit in memory."""

from __future__ import annotations

import os
from collections.abc import Iterator
from typing import IO

from primetime.core.native import loops
from primetime.shows.polls.count.usual_votes import PARTITIONS

MAX_BUFFERED_RECEIPTS = 200_000  # receipts in memory before they go to disk


class Partitions:
    """Items in MessagePack, which are encoded at once, while they are in the CPU cache."""

    def __init__(self) -> None:
        self.buffers: list[list[bytes]] = [[] for _ in range(PARTITIONS)]
        self.blocks, self.in_blocks = [bytearray() for _ in range(PARTITIONS)], 0  # joined items, and their number
        self.counts = loops.zeros(PARTITIONS)  # of the items in blocks and in the file
        self._extents: list[list[tuple[int, int]]] = [[] for _ in range(PARTITIONS)]  # (size, offset) in the file

    def spill(self, file: IO[bytes]) -> None:
        """Move the buffers to the file if they are full."""
        if self.in_blocks + sum(map(len, self.buffers)) >= MAX_BUFFERED_RECEIPTS:
            offset, self.in_blocks = file.tell(), 0
            for partition, (block, buffer) in enumerate(zip(self.blocks, self.buffers, strict=True)):
                if block or buffer:
                    size = file.write(b"".join([block, *buffer]))
                    self._extents[partition].append((size, offset))
                    self.counts[partition] += len(buffer)
                    offset += size
                    block.clear()
                    buffer.clear()

    def read(self, file: IO[bytes]) -> Iterator[tuple[int, bytes]]:
        """The number and the bytes of each partition's items."""
        for block, buffer, extents, count in zip(self.blocks, self.buffers, self._extents, self.counts, strict=True):
            on_disk = [os.pread(file.fileno(), *extent) for extent in extents]
            yield count + len(buffer), b"".join([*on_disk, block, *buffer])
