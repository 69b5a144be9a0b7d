"""The scheduled backup on a host: `python -m primetime.data.backup.scheduled FOLDER` (converge/scheduled_job.py).

The timer starts it often, on several hosts. It takes a backup only if the place has none of the current period, so a
failed or interrupted run is continued soon, by any of them.
"""

from __future__ import annotations

import logging
import sys
import time
from contextlib import closing
from functools import partial
from pathlib import Path

import msgspec
import psycopg

from primetime.core import notices
from primetime.core.errors import PrimetimeError
from primetime.core.files import write_text
from primetime.core.messages import journal
from primetime.core.plurals import plural
from primetime.data.archive.places import BucketAccess, Destination, open_destination, read_keys
from primetime.data.backup import (
    backup_set,
    drills,
    earlier_places,
    history,
    key_chain,
    known_places,
    left_out,
    manifest,
)
from primetime.data.backup.locations import AccessKey, Location
from primetime.data.backup.lock import Busy
from primetime.data.backup.pruning import Retention
from primetime.data.backup.taking import Options
from primetime.data.backup.vault import Vault
from primetime.data.storage.hbase.reading_client import ReadingHbase

# Files beside the configuration.
KEY = "key"
PASSWORD = "warehouse.password"
EARLIER_AWS_KEYS = "earlier.keys"  # a line ID:SECRET for each value of backup_aws_keys
SUCCESS = "primetime_backup_success_timestamp_seconds"


class Config(msgspec.Struct, frozen=True):
    topology: str
    to: str
    region: str
    every_s: int
    keep: int
    keep_days: int
    gateways: list[tuple[str, int]]
    region_servers: dict[str, str]  # name → address
    warehouse: str  # a connection string without the password; empty if there is none
    secrets: list[str]  # as in a manifest
    history: str = ""  # on EC2: s3://BUCKET/PREFIX; elsewhere the operators' commands keep a copy in the job's folder
    history_region: str = ""
    endpoint: str = ""
    kms_key: str = ""
    aws_keys: str = ""  # name of a file like ~/.aws/credentials, for the place only; empty for the machine's role
    earlier: tuple[Location, ...] = ()


def run(folder: Path, metrics: Path) -> int:
    config = msgspec.json.decode((folder / "config.json").read_bytes(), type=Config)
    place = _open_place(config, folder)
    keys = (folder / KEY).read_text().split()
    vault = key_chain.open_vault(place, config.topology, keys)
    began_s = time.time()
    warnings = list[str]()
    last_backup_s = _export(vault, config, metrics)
    is_due = not last_backup_s or last_backup_s // config.every_s != began_s // config.every_s
    if is_due:
        try:
            warnings = _back_up(vault, config, folder, began_s)
            metrics.with_name("backed-up").touch()  # for primetime/agents/standalone/backup/left-out
        except Busy as error:
            journal.write(error.message)
        _export(vault, config, metrics)
    return 3 if warnings else 0


def _open_place(config: Config, folder: Path) -> Destination:
    keys = read_keys(folder / config.aws_keys) if config.aws_keys else None
    return open_destination(config.to, config.region, access=BucketAccess(config.endpoint, config.kms_key, keys))


def _open_earlier(folder: Path, location: Location) -> Destination:
    keys: list[AccessKey] = [None]
    if location.has_keys:
        lines = (line.partition(":") for line in (folder / EARLIER_AWS_KEYS).read_text().split())
        keys = [(key_id, secret) for key_id, _, secret in lines]
    return location.open(keys)


def _back_up(vault: Vault, config: Config, folder: Path, began_s: float) -> list[str]:
    (host, port), *other_gateways = config.gateways
    options = Options()
    if config.warehouse:
        password = (folder / PASSWORD).read_text().removesuffix("\n")
        options = Options(warehouse=partial(psycopg.connect, config.warehouse, password=password, autocommit=True))
    new = manifest.Backup(config.topology, int(began_s * 1000), secrets=tuple(config.secrets))
    warnings = list[str]()  # an emptied bucket needs a backup all the more
    with (
        closing(ReadingHbase(host, port, 60, other_gateways, config.region_servers)) as hbase,
        known_places.recording(hbase, vault.place, config.topology, config.to, config.region),
    ):
        known_places.check(hbase, vault.place, config.topology, config.to, warnings.append)
        result = backup_set.back_up(hbase, vault, new, Retention(config.keep, config.keep_days), options, journal.write)
        warnings += earlier_places.prune_all(
            hbase, vault, result.taken.backup, config.earlier, partial(_open_earlier, folder)
        )
        notes = left_out.tables(hbase)
    warnings += result.taken.warnings
    notes += history.add(vault, config.topology, history.on_host(folder, config.history, config.history_region))
    repairs = [f"repaired {piece}" for piece in result.taken.repaired]
    for line in (*repairs, *warnings, *notes):
        journal.write(line, logging.WARNING)
    backup = result.taken.backup
    journal.write(f"{backup.name}: {plural(backup.events, 'event')}; {plural(result.removed, 'old backup')} deleted")
    return warnings


def _export(vault: Vault, config: Config, metrics: Path) -> int:
    """Write the metrics of the place, and return the time of its newest backup, or 0 if there is none."""
    newest = manifest.newest_readable(vault, config.topology)
    if newest is None:
        write_text(metrics, "")
        return 0
    began_s = newest.began_ms // 1000
    times = {
        SUCCESS: began_s,
        drills.METRIC: drills.tested_s(vault, config.topology),
        drills.DRILL_METRIC: drills.drilled_s(vault, config.topology),
    }
    write_text(metrics, "".join(f"{name} {time_s}\n" for name, time_s in times.items()))
    return began_s


def main() -> int:
    notices.listen(lambda text: journal.write(text, logging.WARNING))
    if sys.argv[1] == "--left-out":
        for warning in left_out.files(lambda _: sys.stdin.read()):
            notices.send(warning)
        return 0
    try:
        return run(Path(sys.argv[1]), Path("metrics.prom"))
    except PrimetimeError as error:
        print(error, file=sys.stderr)
        return error.exit_code


if __name__ == "__main__":
    sys.exit(main())
