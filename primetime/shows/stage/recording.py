"""Records the live page while it is open, and exports the recording as an HTML file that plays in any browser.

Only changes of the fields in public_fields.py are stored, since the last reset. page/stage.js plays recordings.
"""

import re
import threading
import zlib
from collections.abc import Mapping
from functools import partial
from typing import Any

import orjson

from primetime.core.shows.brand import Brand
from primetime.shows.stage import pages
from primetime.shows.stage.public_fields import public_part

EVERY_MS = 500
MAX_FRAMES = 16_000  # over two hours of constant changes; then the older half is reduced

_LINKS = re.compile(r"^import .*\n|^export ", re.MULTILINE)  # between the page's scripts
_POLICY = "default-src 'none'; script-src 'unsafe-inline'; style-src 'unsafe-inline'; img-src data:"


class Recording:
    """Changes in order, each with `at_ms`. The first one is a complete snapshot."""

    def __init__(self, every_ms: int = EVERY_MS, most: int = MAX_FRAMES) -> None:
        self._every_ms = every_ms
        self._most = most
        self._changes: list[tuple[int, bytes]] = []  # (time, compressed change); 3 MB per hour
        self._last: dict[str, Any] = {}
        self._newest: Mapping[str, Any] | None = None  # skipped, since it came too soon after the last one
        self._meeting = 0
        self._lock = threading.Lock()

    def note(self, snapshot: Mapping[str, Any]) -> None:
        """Record the changes in a snapshot, at most once per interval."""
        with self._lock:
            if snapshot["meeting"] > self._meeting:
                self._meeting = snapshot["meeting"]
                self._changes = []
                self._last = {}
                self._newest = None
            if not snapshot["nodes"] or snapshot["meeting"] < self._meeting:
                return  # no data yet, or old data
            if self._changes and snapshot["at_ms"] - self._changes[-1][0] < self._every_ms:
                self._newest = snapshot
                return
            self._record(snapshot)

    def changes(self) -> list[dict[str, Any]]:
        """All changes, including the latest snapshot."""
        with self._lock:
            if self._newest:
                self._record(self._newest)
            kept = list(self._changes)
        return [_unpacked(change) for _, change in kept]

    def _record(self, snapshot: Mapping[str, Any]) -> None:
        shown = public_part(snapshot)
        at_ms = snapshot["at_ms"]
        changed = {key: value for key, value in shown.items() if key not in self._last or self._last[key] != value}
        self._last = shown
        self._newest = None
        if changed:
            self._changes.append((at_ms, _packed({**changed, "at_ms": at_ms})))
        if len(self._changes) > self._most:
            self._thin()

    def _thin(self) -> None:
        """Merge pairs of changes in the older half."""
        half = len(self._changes) // 2
        older = self._changes[:half]
        pairs = [_merged(older[at], older[at + 1]) for at in range(0, half - 1, 2)]
        self._changes = [*pairs, *older[len(pairs) * 2 :], *self._changes[half:]]


def _merged(earlier: tuple[int, bytes], later: tuple[int, bytes]) -> tuple[int, bytes]:
    return later[0], _packed({**_unpacked(earlier[1]), **_unpacked(later[1])})


def _packed(change: Mapping[str, Any]) -> bytes:
    return zlib.compress(orjson.dumps(change), 1)


def _unpacked(change: bytes) -> dict[str, Any]:
    return dict(orjson.loads(zlib.decompress(change)))


def html(recording: Recording, brand: Brand | None = None) -> bytes:
    """The recording with the page's code in one HTML file."""
    read = partial(pages.content, brand=brand or Brand())
    page = read("stage.html")
    style = read("stage.css") + read(pages.BRAND_CSS)
    # `<` is escaped, so that no string can end the script element
    changes = orjson.dumps(recording.changes()).decode().replace("<", "\\u003c")
    names = ("texts.js", "map.js", "storage.js", "felt.js", "fit.js", "figures.js", "polls.js", "stage.js")
    texts, path_map, *scripts = (_LINKS.sub("", read(name)) for name in names)
    exports = "{ PathMap, element, isHidden }"
    scoped = f"const {exports} = (() => {{\n{path_map}\nreturn {exports}\n}})()"
    whole = "\n".join([texts, scoped, *scripts])
    recorded = f'<script type="application/json" id="recorded">{changes}</script>'
    for outside, inside in (
        ('<link rel="icon" href="/icon.svg">\n', f'<meta http-equiv="content-security-policy" content="{_POLICY}">\n'),
        ('<link rel="stylesheet" href="/stage.css">', f"<style>\n{style}</style>"),
        ('<link rel="stylesheet" href="/brand.css">\n', ""),
        ('<script type="module" src="/stage.js"></script>', f'{recorded}\n<script type="module">{whole}</script>'),
    ):
        assert outside in page, outside
        page = page.replace(outside, inside)
    return page.encode()
