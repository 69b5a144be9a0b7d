"""Chooses the page size of a scan through the gateway.

The gateway holds several copies of a page in memory, and limits it by results, not by bytes: complete rows of 200,000
cells exhausted 512 MB of heap and stalled it for minutes. So rows are requested in parts of PART_CELLS cells, and the
number of parts adapts to the size of the previous page.
"""

from __future__ import annotations

PART_CELLS = 20  # a compromise: narrow rows do not fill a part, and wide ones repeat their key in each
MIN_PARTS = 1
FIRST_PARTS = 16
MAX_PARTS = 1000  # 20,000 cells of 150 bytes in wide rows: 3 MB on the wire
PAGE_BYTES = 4 * 1024 * 1024
GROWTH = 4  # maximum factor from one page to the next, in case cells become larger


class Paging:
    """The page size of a scan. `parts` is the number of parts to request next."""

    def __init__(self, parts: int = FIRST_PARTS) -> None:
        self.parts = parts

    def record_page(self, parts: int, size: int) -> None:
        """Adapt to a received page of `parts` parts and `size` bytes."""
        fitting = PAGE_BYTES * parts // max(size, 1)
        self.parts = max(MIN_PARTS, min(fitting, self.parts * GROWTH, MAX_PARTS))
