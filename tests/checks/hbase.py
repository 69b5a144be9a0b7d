"""How to make the checks of HBase fail."""

from primetime.data.storage.hbase import admin
from tests.checks.breaking import CONVERGED, Break, as_root, changed, configured, heap
from tests.conftest import Demo
from tests.support.hbase.tools import set_time_to_live

SITE = "hbase-site.xml"
STRANGER = 'sed -i "s/ $(hostname)$/ $(hostname) stranger/" /etc/hosts'
HOSTS = f"base: {CONVERGED}Write /etc/hosts with the nodes that this host uses"


def with_property(key: str, value: str) -> str:
    """The edit that gives a key of hbase-site.xml, which is there, another value."""
    return f"s#<name>{key}</name><value>[^<]*#<name>{key}</name><value>{value}#"


def renamed(group: str, key: str, *also: str) -> Break:
    """Restart a daemon under a name that its host has not been given."""
    wrong = configured(group, SITE, with_property(key, "stranger"), HOSTS, *also)
    return Break(f"{STRANGER}; {wrong.how}", f"sed -i 's/ stranger$//' /etc/hosts; {wrong.mend}", wrong.also)


def edited(group: str) -> Break:
    role = group.replace("_", "/", 1)
    return changed(
        f"/etc/primetime/{role}/{SITE}",
        "$ a <!-- by hand -->",
        f"{role}: {CONVERGED}Write {SITE}",
        f"{role}: {CONVERGED}Restart it on its new configuration",
    )


def drop_a_table(demo: Demo) -> None:
    admin.drop_table(*demo.endpoint("thrift"), "deadletters")


def converge(demo: Demo) -> None:
    demo.run("converge")


DROPPED = f"hbase: {CONVERGED}Create the missing tables"
DIVIDED = "tables have the declared regions"
LISTED = "lists all tables"

LIVE = "hbase/master: every regionserver is live"

MASTER = {
    DIVIDED: Break(drop_a_table, converge, (DROPPED, f"hbase/thrift: {LISTED}")),
    "tables keep what they store": Break(
        lambda demo: set_time_to_live(demo.endpoint("thrift"), "polls", 2_000_000_000),
        lambda demo: set_time_to_live(demo.endpoint("thrift"), "polls"),
    ),
    "one master is active": renamed("hbase_master", "hbase.master.hostname"),
    "every regionserver is live": renamed(
        "hbase_regionserver",
        "hbase.unsafe.regionserver.hostname",
        "hbase/regionserver: is registered under its host name",
    ),
    "snapshots are scheduled": Break(
        "systemctl stop primetime-hbase-snapshot.timer",
        "systemctl start primetime-hbase-snapshot.timer",
        (f"hbase/master: {CONVERGED}Keep snapshots scheduled",),
    ),
    "heap has the declared size": heap("hbase_master"),
    "runs as its own user": as_root("hbase_master", "/var/lib/hbase", "hbase"),
    "matches the declaration": edited("hbase_master"),
}

REGIONSERVER = {
    "the write ahead log is synced to disk": configured(
        "hbase_regionserver", SITE, with_property("hbase.wal.hsync", "false")
    ),
    "tables cannot load coprocessors": configured(
        "hbase_regionserver", SITE, with_property("hbase.coprocessor.user.enabled", "true")
    ),
    "files have the declared replication": configured(
        "hbase_regionserver", SITE, with_property("dfs.replication", "01")
    ),
    "is registered under its host name": renamed("hbase_regionserver", "hbase.unsafe.regionserver.hostname", LIVE),
    "heap has the declared size": heap("hbase_regionserver"),
    "runs as its own user": as_root("hbase_regionserver", "/var/lib/hbase", "hbase"),
    "matches the declaration": edited("hbase_regionserver"),
}

THRIFT = {
    LISTED: Break(drop_a_table, converge, (DROPPED, f"hbase/master: {DIVIDED}")),
    "heap has the declared size": heap("hbase_thrift"),
    "runs as its own user": as_root("hbase_thrift", "/var/lib/hbase", "hbase"),
    "matches the declaration": edited("hbase_thrift"),
}
