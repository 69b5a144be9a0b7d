"""Writes a final result for a notary: a page, the ballots, and the query that recounts them."""

from __future__ import annotations

import json
import zlib
from collections.abc import Iterable
from datetime import UTC, tzinfo
from functools import partial
from hashlib import sha256
from importlib import resources
from pathlib import Path
from tempfile import TemporaryDirectory

from primetime.core import html
from primetime.core.errors import NotAsDeclared, UsageError
from primetime.core.files import read_json
from primetime.core.filesystem import outputs
from primetime.core.shows.brand import Brand
from primetime.core.texts import Texts
from primetime.shows.polls.count.counting import csv_field
from primetime.shows.polls.results import Standing
from primetime.shows.polls.times import format_time

RECOUNT = "sqlite3 :memory: '.import --csv ballots.csv ballots' '.import --csv poll.csv poll' '.read recount.sql'"
_IDENTITY_KEYS = ("show", "poll", "recorded_ms", "ballots_sha256")  # of a result, in the files of every version


def write(standing: Standing, pieces: Iterable[bytes], brand: Brand, output: Path, zone: tzinfo = UTC) -> Path:
    """Write the files into the folder `output`, or beside it if it names the page. Returns the page's path."""
    page = output if output.suffix.lower() in (".html", ".htm") else output / "result.html"
    folder = page.parent
    result = standing.poll.result
    assert result
    outputs.warn_of_suffix(output, "a folder", "a browser can print its result.html as a PDF")
    texts = _render_files(standing, brand, page.name, zone)
    digests = {name: sha256(text.encode()).hexdigest() for name, text in texts.items()}
    digests["ballots.csv"] = result.ballots_sha256
    texts["SHA256SUMS"] = "".join(f"{digest}  {name}\n" for name, digest in sorted(digests.items()))
    present = read_json(folder / "result.json")
    own = standing.to_json()
    is_same = isinstance(present, dict) and all(present.get(key) == own[key] for key in _IDENTITY_KEYS)
    if not is_same:
        existing = [name for name in ("ballots.csv", *texts) if (folder / name).exists()]
        if existing:
            raise UsageError(f"{folder / existing[0]} belongs to another result", hint="choose a new folder")
    try:
        outputs.make_folder(folder)
        with TemporaryDirectory(prefix=".poll-", dir=folder) as scratch:
            if _unpack(pieces, Path(scratch, "ballots.csv")) != result.ballots_sha256:
                raise NotAsDeclared(
                    "the ballots in HBase are missing, or do not have the recorded digest", hint="restore a backup"
                )
            for name, text in texts.items():
                outputs.write(Path(scratch, name), text)
            for name in (*texts, "ballots.csv"):
                Path(scratch, name).replace(folder / name)
    except OSError as error:
        raise UsageError(f"cannot write into {folder}: {error.strerror}", hint="choose another folder") from error
    return page


def _render_files(standing: Standing, brand: Brand, page: str, zone: tzinfo) -> dict[str, str]:
    poll, query_file = standing.poll, "recount.sql"
    head = "show_id,poll_id,opened_ms,closed_ms"
    row = f"{poll.show},{csv_field(poll.name)},{poll.window.opened_ms},{poll.closed_ms}"
    if (places := poll.spec.votes_per_viewer) > 1:
        query_file, head, row = "recount_places.sql", f"{head},votes_per_viewer", f"{row},{places}"
    query = resources.files(__package__).joinpath(query_file).read_text()
    values = {"poll": poll, "result": poll.result, "brand": brand, "query": query, "recount": RECOUNT}
    return {
        "result.json": json.dumps(standing.to_json(), indent=1) + "\n",
        "poll.csv": f"{head}\n{row}\n",
        "recount.sql": query,
        page: html.render(
            __package__,
            "notary.html.j2",
            {"time": partial(format_time, zone=zone), "label": poll.spec.choices.__getitem__},
            t=Texts(brand.language),
            **values,
        ),
    }


def _unpack(pieces: Iterable[bytes], path: Path) -> str:
    """Write the ballots, and return their SHA-256."""
    digest, decompressor = sha256(), zlib.decompressobj()
    with outputs.create(path) as file:
        try:
            for rows in map(decompressor.decompress, pieces):
                digest.update(rows)
                file.write(rows)
        except zlib.error:
            return ""
    return digest.hexdigest()
