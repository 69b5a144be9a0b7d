"""The timer that watches `keep_days`: `python -m primetime.shows.ages_job FOLDER` (converge/scheduled_job.py).

It exports the age of each stored show, and deletes nothing.
"""

from __future__ import annotations

import sys
import time
from contextlib import closing
from dataclasses import dataclass
from pathlib import Path

import msgspec

from primetime.core import files
from primetime.core.errors import PrimetimeError
from primetime.core.shows.latest_shows import CalendarEntry
from primetime.data.storage.hbase import Hbase
from primetime.shows.erasure import retention

TIMEOUT_S = 60.0


@dataclass(frozen=True)
class Config:
    """FOLDER/config.json."""

    gateways: list[tuple[str, int]]
    calendar: tuple[CalendarEntry, ...]


def main(folder: Path) -> int:
    """A failed run leaves the earlier metrics, so that no ticket ends because the store does not answer."""
    config = msgspec.json.decode((folder / "config.json").read_bytes(), type=Config)
    (metrics := Path("metrics.prom")).touch()  # the unit passes it on
    (host, port), *others = config.gateways
    try:
        with closing(Hbase(host, port, TIMEOUT_S, others)) as hbase:
            since_ms = retention.stored_since_ms(hbase, config.calendar)
    except PrimetimeError as error:
        print(f"the ages of the shows were not read: {error}", file=sys.stderr)
        return 1
    lines = [f'primetime_show_oldest_timestamp_seconds{{show="{show}"}} {ms // 1000}' for show, ms in since_ms.items()]
    files.write_text(metrics, "\n".join([*lines, f"primetime_show_ages_read_timestamp_seconds {time.time():.0f}\n"]))
    return 0


if __name__ == "__main__":
    sys.exit(main(Path(sys.argv[1])))
