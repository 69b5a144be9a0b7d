"""Names the data in the store that is not primetime's own, and so is in no backup."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable

from primetime.core.errors import PrimetimeError
from primetime.storage.hbase import Hbase

OWN_TABLES = frozenset(("events", "deadletters", "ledger", "forgotten", "polls", "evidence"))
OWN_FOLDERS = ("/hbase", "/primetime-snapshot-scans", "/system")  # the last is that of HDFS's balancer


def tables(hbase: Hbase) -> list[str]:
    """A warning that names other tables, if there are any."""
    return _warnings("tables of HBase", lambda: set(hbase.table_names()) - OWN_TABLES)


def files(shell: Callable[[str], str]) -> list[str]:
    """A warning that names other top folders of HDFS with files. `shell` runs `hdfs dfs` with these arguments."""

    def find() -> list[str]:
        output = shell("-count '/*'")
        rows = re.findall(r"(?m)^ *\d+ +(\d+) +\d+ (/.*)", output)  # folders, files, bytes, path
        if not rows:
            raise PrimetimeError(output.strip()[-200:] or "HDFS did not answer")
        return [path for count, path in rows if count != "0" and path not in OWN_FOLDERS]

    return _warnings("files in HDFS", find)


def _warnings(kind: str, find: Callable[[], Iterable[str]]) -> list[str]:
    try:
        names = sorted(find())
    except PrimetimeError as error:
        return [f"no backup or snapshot has your own {kind}, and they could not be listed: {error.message}"]
    return [f"no backup or snapshot has these {kind}: {', '.join(names)}"] if names else []
