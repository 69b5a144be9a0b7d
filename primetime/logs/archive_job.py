"""The log store's own archiving: `python -m primetime.logs.archive_job FOLDER` (converge/scheduled_job.py).

It continues in each of the store's files where it stopped. So a line that arrives late still reaches its hour's file.
"""

from __future__ import annotations

import os
import sys
import time
from contextlib import suppress
from itertools import groupby
from pathlib import Path

import msgspec
import orjson

from primetime.archive import hadoop, logs
from primetime.archive.places import BucketAccess, Destination, open_destination, read_keys
from primetime.core import journal
from primetime.core.errors import PrimetimeError
from primetime.core.files import read_json, write_json, write_text
from primetime.core.plurals import plural
from primetime.logs import by_sender

SUCCESS = "primetime_logs_archived_timestamp_seconds"
ARCHIVED = "archived"  # for the sweep: the time of each file that is archived whole, as `find -printf %T@` prints it
JOURNALCTL = ("journalctl", "--quiet", "--all", "--output=json")
MAX_PACKED_BYTES = 32 << 20  # of lines that wait in memory


class Config(msgspec.Struct, frozen=True):
    store: str
    to: str
    region: str = ""
    endpoint: str = ""
    kms_key: str = ""
    aws_keys: str = ""  # name of a file like ~/.aws/credentials; empty for the machine's role
    hadoop: tuple[str, ...] = ()  # the command of Hadoop's shell


def run(folder: Path, state: Path) -> int:
    config = msgspec.json.decode((folder / "config.json").read_bytes(), type=Config)
    saved, place = read_json(state / "positions.json") or {}, [config.to, config.endpoint]
    positions: dict[str, int] = saved["files"] if saved.get("place") == place else {}
    hours, names = logs.Hours(_open_place(config, folder)), by_sender.read_names(by_sender.HOSTS.read_text())
    earlier = (state / ARCHIVED).read_text().split() if positions and (state / ARCHIVED).exists() else []
    times, failures, lines = dict[str, str](), list[str](), 0

    def save() -> None:
        hours.write()
        write_json(state / "positions.json", {"format": 1, "place": place, "files": positions})
        write_text(state / ARCHIVED, "".join(f"{each}\n" for each in (*earlier, *times.values())), mode=0o644)

    for _, paths in groupby(sorted(Path(config.store).glob("remote-*.journal*")), by_sender.address_of):
        for path in paths:
            with suppress(FileNotFoundError), path.open("rb") as file:  # the next run finds a renamed one
                changed_ns = os.fstat(file.fileno()).st_mtime_ns
                header = by_sender.read_header(file)
                try:
                    for entry in by_sender.read_after(file, header, positions.get(header.id, 0), JOURNALCTL, names):
                        if line := logs.entry(orjson.dumps(entry)):
                            hours.add(entry["_HOSTNAME"].partition(".")[0], line)
                            lines += 1
                except ChildProcessError as error:  # one damaged file must not stop the others
                    failures.append(str(error))
                else:
                    positions[header.id] = header.last
                    times[header.id] = f"{changed_ns // 10**9}.{changed_ns % 10**9:09d}0"
            if hours.packed_bytes > MAX_PACKED_BYTES:
                save()
        save()
    positions, earlier = {name: last for name, last in positions.items() if name in times}, []
    save()
    if failures:
        raise PrimetimeError("\n".join(failures), hint="if `journalctl --verify --file` fails too, move that file away")
    write_text(state / "metrics.prom", f"{SUCCESS} {int(time.time())}\n")
    journal.write(f"{plural(lines, 'line')} archived to {config.to}")
    return 0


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
