"""The log store's own archiving: `python -m primetime.logs.archive_job FOLDER` (converge/scheduled_job.py).

It continues in each of the store's files where it stopped. So a line that arrives late still reaches its hour's file.
"""

from __future__ import annotations

import sys
import time
from collections.abc import Iterable, Iterator
from contextlib import suppress
from pathlib import Path
from typing import BinaryIO

import msgspec

from primetime.core.errors import PrimetimeError
from primetime.core.files import read_json, write_json, write_text
from primetime.core.messages import journal
from primetime.core.plurals import plural
from primetime.data.archive import hadoop, log_lines, logs
from primetime.data.archive.places import BucketAccess, Destination, open_destination, read_keys
from primetime.logs import by_sender

SUCCESS = "primetime_logs_archived_timestamp_seconds"
POSITIONS = "positions.json"  # primetime/agents/standalone/logs/room.py reads it too
JOURNALS = "remote-*.journal*"
JOURNALCTL = ("journalctl", "--quiet", "--all", "--output=json")
SAVE_BYTES = 16 << 20  # with more lines waiting, progress is saved after a file instead of after its sender


class Config(msgspec.Struct, frozen=True):
    store: str
    to: str
    region: str = ""
    endpoint: str = ""
    kms_key: str = ""
    aws_keys: str = ""  # name of a file like ~/.aws/credentials; empty for the machine's role
    hadoop: tuple[str, ...] = ()  # the command of Hadoop's shell


class Progress:
    """The last archived entry of each journal file. The sweep deletes by it, and senders wait for it.

    A new place starts without positions, and so gets all lines that the store still has.
    """

    def __init__(self, state: Path, place: list[str]) -> None:
        self._state = state
        self._place = place
        saved = read_json(state / POSITIONS) or {}
        self.positions: dict[str, int] = saved["files"] if saved.get("place") == place else {}

    def advance(self, header: by_sender.Header) -> None:
        self.positions[header.id] = header.last

    def keep_only(self, file_ids: set[str]) -> None:
        self.positions = {file_id: last for file_id, last in self.positions.items() if file_id in file_ids}

    def save(self, hours: logs.Hours) -> None:
        """Write the waiting lines, and only then the positions behind them."""
        hours.write()
        write_json(self._state / POSITIONS, {"format": 1, "place": self._place, "files": self.positions})


def run(folder: Path, state: Path) -> int:
    config = msgspec.json.decode((folder / "config.json").read_bytes(), type=Config)
    store = Path(config.store)
    hours = logs.Hours(_open_place(config, folder))
    progress = Progress(state, [config.to, config.endpoint])
    failures = []
    lines = 0
    for paths in _list_by_sender(store):
        for file in _open_each(paths):
            try:
                lines += _read_new_lines(file, progress, hours)
            except ChildProcessError as error:  # one damaged file must not stop the others
                failures.append(str(error))
            if hours.waiting_bytes > SAVE_BYTES:
                progress.save(hours)
        progress.save(hours)
    progress.keep_only({by_sender.read_header(file).id for file in _open_each(store.glob(JOURNALS))})
    progress.save(hours)
    if failures:
        raise PrimetimeError("\n".join(failures), hint="if `journalctl --verify --file` fails too, move that file away")
    write_text(state / "metrics.prom", f"{SUCCESS} {int(time.time())}\n")
    journal.write(f"{plural(lines, 'line')} archived to {config.to}")
    return 0


def _list_by_sender(store: Path) -> list[list[Path]]:
    """Return the files of each sender, the oldest first, so that lines are added at the end of an hour."""
    changed_ns = {}
    for path in store.glob(JOURNALS):
        with suppress(FileNotFoundError):
            changed_ns[path] = path.stat().st_mtime_ns
    by_address: dict[str, list[Path]] = {}
    for path in sorted(changed_ns, key=changed_ns.__getitem__):
        by_address.setdefault(by_sender.address_of(path), []).append(path)
    return list(by_address.values())


def _open_each(paths: Iterable[Path]) -> Iterator[BinaryIO]:
    for path in paths:
        try:
            file = path.open("rb")
        except FileNotFoundError:  # the next run finds a renamed one
            continue
        with file:
            yield file


def _read_new_lines(file: BinaryIO, progress: Progress, hours: logs.Hours) -> int:
    """Add a file's new lines to `hours`, and return their number. ChildProcessError if they cannot be read."""
    header = by_sender.read_header(file)
    names = by_sender.read_names(by_sender.HOSTS.read_text())
    position = progress.positions.get(header.id, 0)
    lines = 0
    for fields in by_sender.read_after(file, header, position, JOURNALCTL, names):
        if line := log_lines.from_fields(fields):
            hours.add(fields["_HOSTNAME"].partition(".")[0], line)
            lines += 1
    progress.advance(header)
    return lines


def _open_place(config: Config, folder: Path) -> Destination:
    if config.hadoop:
        return hadoop.Hadoop("/" + config.to.split("/", 3)[3], hadoop.program(config.hadoop))
    keys = read_keys(folder / config.aws_keys) if config.aws_keys else None
    return open_destination(config.to, config.region, access=BucketAccess(config.endpoint, config.kms_key, keys))


def main() -> int:
    try:
        return run(Path(sys.argv[1]), Path.cwd())
    except (PrimetimeError, OSError) as error:
        print(error, file=sys.stderr)
        return 1


if __name__ == "__main__":
    sys.exit(main())
