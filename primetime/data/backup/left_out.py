"""Names the data in the store that is not primetime's own, and so is in no backup."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable
from typing import TYPE_CHECKING, Any

from primetime.core.errors import PrimetimeError
from primetime.data.backup import imported
from primetime.data.storage.hbase import Hbase

if TYPE_CHECKING:
    import psycopg

OWN_TABLES = frozenset(("events", "deadletters", "ledger", "forgotten", "polls", "evidence", "arrivals"))
OWN_FOLDERS = ("/hbase", "/primetime-snapshot-scans", "/system")  # the last is that of HDFS's balancer
# These follow from HBase: `warehouse rebuild` and `audience settle` fill them again.
DERIVED_IN_WAREHOUSE = (
    *("schema_versions", "shows", "events", "all_events", "positions", "gaps", "odd", "forgotten", "forgotten_salt"),
    *("viewer_shows", "viewer_items", "seconds", "audience_members", "suggestions", "answers", "settled"),
    "poll_results",
)
# The partitions of `events` are named by number, also while they are detached. An extension brings its own views.
_OTHERS_IN_WAREHOUSE = """
SELECT format('the %%s %%s.%%s', CASE WHEN relkind IN ('v', 'm') THEN 'view' ELSE 'table' END, nspname, relname)
FROM pg_class JOIN pg_namespace ON pg_namespace.oid = relnamespace
WHERE relkind IN ('r', 'p', 'v', 'm') AND NOT relispartition AND nspname !~ '^(pg_|information_schema$)'
    AND NOT (nspname = 'public' AND (relname = ANY (%s) OR relname ~ '^events_[0-9]+$'))
    AND NOT EXISTS (SELECT FROM pg_depend WHERE objid = pg_class.oid AND deptype = 'e')
UNION ALL
SELECT 'the database ' || datname FROM pg_database WHERE NOT datistemplate AND datname NOT IN ('postgres', 'warehouse')
ORDER BY 1
"""


def tables(hbase: Hbase) -> list[str]:
    """A warning that names other tables, if there are any."""
    return _warnings("tables of HBase", lambda: set(hbase.table_names()) - OWN_TABLES)


def files(shell: Callable[[str], str]) -> list[str]:
    """A warning that names the result of `list_files`, if there is any."""
    return _warnings("files in HDFS", lambda: list_files(shell))


def list_files(shell: Callable[[str], str]) -> list[str]:
    """The other top folders of HDFS with files. `shell` runs `hdfs dfs` with these arguments."""
    output = shell("-count / '/*' 2>&1 || true")  # with the root, so that an empty HDFS is no error
    rows = re.findall(r"(?m)^ *\d+ +(\d+) +\d+ (/.*)", output)  # folders, files, bytes, path
    if not rows:
        raise PrimetimeError(output.strip()[-200:] or "HDFS did not answer")
    return [path for count, path in rows if count != "0" and path not in ("/", *OWN_FOLDERS)]


def list_in_warehouse(postgres: psycopg.Connection[Any]) -> list[str]:
    """The other tables, views and databases, each with its kind."""
    known = [*DERIVED_IN_WAREHOUSE, imported.FRIENDS, imported.RUNDOWN]
    return [name for (name,) in postgres.execute(_OTHERS_IN_WAREHOUSE, [known])]


def _warnings(kind: str, find: Callable[[], Iterable[str]]) -> list[str]:
    try:
        names = sorted(find())
    except PrimetimeError as error:
        return [f"no backup or snapshot has your own {kind}, and they could not be listed: {error.message}"]
    return [f"no backup or snapshot has these {kind}: {', '.join(names)}"] if names else []
