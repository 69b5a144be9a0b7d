"""The work of one command of `bench season`, in its own process. Prints its CPU seconds, and its peak memory in MB."""

import importlib
import json
import sys
import time
from base64 import urlsafe_b64encode
from pathlib import Path

from primetime.core.messages.progress import SILENT
from primetime.data.storage.hbase import Hbase
from primetime.data.storage.hbase.reading_client import ReadingHbase


def back_up(hbase: Hbase, folder: Path) -> None:
    importlib.import_module("primetime.data.backup.scheduled")  # each process loads what its command loads
    from primetime.data.archive.places import open_destination
    from primetime.data.backup import backup_set, pruning, taking, vault

    place = vault.Vault(open_destination(str(folder / "place"), ""), urlsafe_b64encode(bytes(32)).decode())
    new = backup_set.Backup("season", time.time_ns() // 1_000_000)
    backup_set.back_up(hbase, place, new, pruning.Retention(), taking.Options(), SILENT.progress)


def check_ledger(hbase: Hbase, folder: Path, prints: bool) -> None:
    importlib.import_module("primetime.cli.ledger")
    from primetime.data.storage.counts.client import Login, connect
    from primetime.shows.ledger import check, report

    login = Login("controller", (folder / "redis.password").read_text)
    client = connect(login, unix_socket_path=str(folder / "redis.sock"))
    result = check.report("season", hbase, client, lambda positions: [], folder, 0, SILENT.progress)
    if not result.verdict.is_proved:
        sys.exit(result.verdict.sentence(""))
    if prints:
        json.dumps([*report.text_lines(result), result.to_json()])


def main() -> None:
    command, folder, port = sys.argv[1:]
    hbase = ReadingHbase("127.0.0.1", int(port), 120, (), {"localhost": "127.0.0.1"})
    if command == "backup":
        back_up(hbase, Path(folder))
    else:
        check_ledger(hbase, Path(folder), prints=command == "ledger")
    print(
        time.process_time(), int(Path("/proc/self/status").read_text().partition("VmHWM:")[2].split()[0]) * 1024 / 1e6
    )


if __name__ == "__main__":
    main()
