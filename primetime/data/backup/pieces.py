"""The pieces of one run: checks old ones before they are reused, and writes those that are new or damaged."""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Iterable, Iterator, Mapping
from concurrent.futures import Future, ThreadPoolExecutor

from primetime.data.backup import lifecycle
from primetime.data.backup.cells import Digest, Packed, StoredCell, packed, rows, unpacked
from primetime.data.backup.manifest import Part
from primetime.data.backup.vault import Cold, Damaged, Vault

PIECE_BYTES = 16 << 20  # of uncompressed cells
CHECK_RUNS = 7  # so many runs together read all old pieces; each begins with those that were read longest ago
CHECK_BYTES = 256 << 20  # a run reads at least this much, which takes some seconds
THREADS = 2  # that hash, compress and encrypt while HBase is read

_Prepared = tuple[str, bytes, bytes]  # name, content, and the file if the place lacks it


class Pieces:
    """Reads and writes pieces, and calls `heartbeat` for each one.

    `checked` comes from earlier runs, and has the size of each piece and the time when it was last read.
    """

    def __init__(
        self,
        vault: Vault,
        topology: str,
        now_ms: int,
        checked: Mapping[str, tuple[int, int]],
        heartbeat: Callable[[], None],
    ) -> None:
        self._vault = vault
        self._topology = topology
        self._now_ms = now_ms
        self._heartbeat = heartbeat
        self._sizes = vault.pieces(topology)
        self.checked = dict(checked)
        self.cold = lifecycle.cold_pieces(vault.place, topology)  # they count as damaged until they are written again
        self.damaged = set(self.cold)
        self.repaired = set[str]()
        self._whole = set[str]()  # read or written by this run

    def check_share(self, everything: bool) -> None:
        """Read this run's share of the old pieces."""
        total_bytes = sum(size for size, _ in self.checked.values())
        bytes_to_read = max(total_bytes / CHECK_RUNS, CHECK_BYTES)
        read_longest_ago_first = sorted(self.checked.items(), key=lambda item: item[1][1])
        for name, (size, _) in read_longest_ago_first:
            if bytes_to_read <= 0 and not everything:
                return
            self._read(name)
            bytes_to_read -= size

    def is_reusable(self, part: Part) -> bool:
        """Whether all pieces of a part exist with their size, and none was found damaged."""
        return all(map(self._is_reusable, part.pieces))

    def _is_reusable(self, name: str) -> bool:
        if name in self._whole:
            return True
        if name in self.damaged or not name.startswith(f"pieces/{self._topology}."):
            return False
        has_its_size = name in self.checked and self._sizes.get(name) == self.checked[name][0]
        return has_its_size or self._read(name) is not None

    def cells(self, part: Part) -> Iterator[StoredCell]:
        """The cells of an earlier part, without those of damaged pieces."""
        for name in part.pieces:
            yield from unpacked(self._read(name) or b"")

    def store(self, cells: Iterable[StoredCell], state: str = "") -> Part:
        """Store cells in HBase's order as a part."""
        return self.store_rows(map(packed, rows(cells)), state)

    def store_rows(self, whole_rows: Iterable[Packed], state: str) -> Part:
        """Store rows as a part. No row is split between pieces, so a damaged one leaves no half rows."""
        digest = Digest()
        names = list[str]()
        waiting = deque[Future[_Prepared]]()
        with ThreadPoolExecutor(THREADS) as pool:
            for content in _cut(map(digest.add, whole_rows)):
                waiting.append(pool.submit(self._prepare, content))
                if len(waiting) > THREADS:
                    names.append(self._put(*waiting.popleft().result()))
            names += [self._put(*future.result()) for future in waiting]
        self._heartbeat()
        return Part(digest.cells, digest.text(), tuple(names), state)

    def _prepare(self, content: bytes) -> _Prepared:
        name = self._vault.name_of(self._topology, content)
        sealed = b"" if name in self._sizes else self._vault.seal(content)
        return name, content, sealed

    def _put(self, name: str, content: bytes, sealed: bytes) -> str:
        """Write a piece, unless the place has it whole. Returns its name."""
        self._heartbeat()
        if name in self._whole:
            return name
        if name not in self._sizes or name in self.cold or self._read(name) is None:
            size = self._vault.write_sealed(name, sealed or self._vault.seal(content))
            self._note_whole(name, size)
            if name in self.damaged:
                self.damaged.remove(name)
                self.repaired.add(name)
        return name

    def _read(self, name: str) -> bytes | None:
        self._heartbeat()
        try:
            content = self._vault.get(name)
        except Damaged as error:
            if isinstance(error, Cold):
                self.cold.add(name)
            self.damaged.add(name)
            self._whole.discard(name)
            return None
        if name not in self.cold:  # a thawed copy expires
            self._note_whole(name, self._sizes.get(name, 0))
        return content

    def _note_whole(self, name: str, size: int) -> None:
        self._whole.add(name)
        self._sizes[name] = size
        self.checked[name] = (size, self._now_ms)


def _cut(packed_rows: Iterable[bytes]) -> Iterator[bytes]:
    piece = list[bytes]()
    size = 0
    for row in packed_rows:
        piece.append(row)
        size += len(row)
        if size >= PIECE_BYTES:
            yield b"".join(piece)
            piece = []
            size = 0
    if piece:
        yield b"".join(piece)
