"""The expected result of every command while hosts of tests/fault/ha are down, or why it is exempt."""

from typing import NamedTuple

from primetime.core.paths import REPO
from tests.support.servers.collector_server import SHOW

STORE = "store-1"
COLLECTOR = "collector-1"
REDIS = "redis-1"
WATCH = "watch-1"
WAREHOUSE = "warehouse-1"
WEB = "web-1"
EVERY_HOST = (STORE, COLLECTOR, REDIS, WATCH, WAREHOUSE, WEB)
VIEWER = "viewer.17@example.org"


class Row(NamedTuple):
    """A command line. It exits 3 and names the hosts of `needs` that are down. If none is, it exits with `code`.

    `{down}` stands for the hosts that are down, and `{folder}` for an empty folder.
    """

    line: str
    needs: tuple[str, ...] = ()
    asks: tuple[str, ...] = ()  # needed only if they run, and so should answer
    code: int = 0
    until: str = ""  # it gets Ctrl-C when it has printed this


# These take no lock and change nothing that another needs, so they wait for the hosts at the same time.
TOGETHER = [
    Row("init {folder}/project"),
    Row("completion bash"),
    Row("status", EVERY_HOST),
    Row("status --runs"),
    Row("history"),
    Row("plan", asks=EVERY_HOST),
    Row("ssh web-2 -- true"),
    Row("exec -- true", EVERY_HOST),
    Row("exec --except {down} -- true"),
    Row("open hbase", until="until Ctrl-C"),
    Row("open prometheus", (WATCH,), until="until Ctrl-C"),
    Row("logs --since 1m", (WATCH,)),  # the log store has the lines of the other hosts
    Row("logs --since 1h --node web-2", asks=(WATCH,)),
    Row(f"events {SHOW}"),
    Row("ledger --runs 1", (COLLECTOR, REDIS)),
    Row("ledger deadletters list"),
    Row(f"archive {SHOW} --to {{folder}}/archive", (COLLECTOR,)),
    Row("archive logs --since 1m --to {folder}/logs", (WATCH,)),
    Row("snapshot list"),
    Row(f"show report {SHOW} --output {{folder}}/report.html", (COLLECTOR, WATCH)),  # another Redis is the primary
    Row(f"show audience {SHOW}", (WAREHOUSE,)),
    Row("warehouse sql 'SELECT 1'", (WAREHOUSE,)),
    Row("warehouse status", (WAREHOUSE, COLLECTOR)),
    Row("audience list", (WAREHOUSE,)),
    Row("suggest nobody", (WAREHOUSE,), code=3),  # an unknown viewer
    Row("app status", (WEB,)),
    Row("app logs", (WEB,)),  # only because the log store is down with it
    Row("app run -- true"),
    Row("secret list"),
    Row("maintain"),
    Row("certificate show"),
    Row("export wrk"),
    Row("doctor"),
    Row("stage --port 0", until="press Ctrl-C to stop"),
    Row("audience settle", (WAREHOUSE,)),
    Row(f"poll token {SHOW}"),  # like open and close, it needs only one of HBase and Redis
    Row("snapshot take"),
    Row("show delete quiz-20251122", (WAREHOUSE,)),
]
ONE_AT_A_TIME = [
    Row("up --dry-run", asks=EVERY_HOST),
    Row("down --dry-run"),
    Row("rehearse --updates 100 --in 1s --plain --wait 10m"),  # a shipper waits 60 s for each server that hangs
    Row("backup --to {folder}/backups", (WAREHOUSE,)),
    Row("restore --from {folder}/backups", (WAREHOUSE,)),
    Row("backup retire --to {folder}/backups"),
    Row("app deploy", (WEB,)),
    Row("app rollback", (WEB,)),
    Row("roll --dry-run", EVERY_HOST),
    Row("roll --yes", EVERY_HOST),
    Row("patch --yes", EVERY_HOST),
    Row(f"show ready {SHOW} --output {{folder}}/ready.html --wait 10m", EVERY_HOST, code=3),
    Row(f"drill {REPO}/primetime/project/scaffolds/drills/burst.feature", EVERY_HOST),
    Row("verify", EVERY_HOST),
    Row("verify --role app", (WEB,)),
    Row("converge", EVERY_HOST),
    Row("converge --except {down}"),
    Row(f"forget {VIEWER} --yes", (COLLECTOR, REDIS, WAREHOUSE)),
]
EXEMPT = {
    **dict.fromkeys(("validate", "test", "bench"), "it creates its own hosts"),
    **dict.fromkeys(("scale", "spool"), "it is for EC2"),
    **dict.fromkeys(("check", "signal"), "it only reads files"),
    "notify": "it needs channels outside of the cluster",
    "demo": "it starts the hosts again",
}
