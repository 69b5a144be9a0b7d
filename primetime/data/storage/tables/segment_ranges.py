"""Sets of segments, as ranges of numbers for each source."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from primetime.data.storage.spool.directory import SegmentId


class SegmentRanges:
    """The union of texts of the form `SOURCE:FIRST:LAST SOURCE:FIRST:LAST`. A damaged range covers nothing."""

    def __init__(self, texts: Iterable[str] = ()) -> None:
        self.by_source: dict[str, list[tuple[int, int]]] = {}
        for text in texts:
            for range_text in text.split():
                try:
                    source, first, last = range_text.split(":")
                    self.add(source, int(first), int(last))
                except ValueError:
                    continue

    def add(self, source: str, first: int, last: int) -> None:
        ranges = self.by_source.setdefault(source, [])
        if ranges and ranges[-1][1] + 1 == first:
            first = ranges.pop()[0]
        ranges.append((first, last))

    def __contains__(self, segment: SegmentId) -> bool:
        ranges = self.by_source.get(segment.source)
        return ranges is not None and any(first <= segment.number <= last for first, last in ranges)

    def __str__(self) -> str:
        return " ".join(
            f"{source}:{first}:{last}" for source, ranges in self.by_source.items() for first, last in ranges
        )

    def row_ranges(self, prefix: bytes = b"") -> list[tuple[bytes, bytes]]:
        """Return ranges of the keys that begin with `prefix` and one of these segments. They do not overlap."""
        ranges = []
        for source in self.by_source:
            first = 0
            for gap_first, gap_last in self.gaps(source, 0, self.highest(source) + 1):
                if first < gap_first:
                    ranges.append((str(SegmentId(source, first)), str(SegmentId(source, gap_first))))
                first = gap_last + 1
        return [(prefix + start.encode(), prefix + stop.encode()) for start, stop in ranges]

    def highest(self, source: str) -> int:
        return max((last for _, last in self.by_source.get(source, ())), default=0)

    def gaps(self, source: str, first: int, last: int) -> Iterator[tuple[int, int]]:
        """Yield the ranges from `first` to `last` that are not in the set."""
        for start, end in sorted(self.by_source.get(source, ())):
            if start > last:
                break
            if first < start:
                yield first, start - 1
            first = max(first, end + 1)
        if first <= last:
            yield first, last
