"""The last release creates a project and its cluster, and fills it. This revision then upgrades it under traffic."""

import json
import ssl
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any, NamedTuple

import yaml

from primetime.certificates import own_authority
from primetime.certificates.trust import Trust
from primetime.drivers.nspawn.state import Network
from primetime.shows.rehearsal.probe import Entrance
from primetime.shows.rehearsal.steady_phones import SteadyPhones
from roles.collector.settings import Collector
from tests.conftest import Cli
from tests.support.aws import bucket_server
from tests.support.checkouts import LAST_RELEASE, RELEASES, checkout
from tests.support.first_show.steps import POLL
from tests.support.monitoring.on_call import Phones
from tests.support.projects import Project
from tests.support.waiting import CLUSTER_S, LostEvent, wait_for

NAME = "test-ha"
TOPOLOGY = f"inventories/{NAME}.yml"
OLD_SHOW = "gala"  # it gets no events after the upgrade, because the other tests use the first show
EVENTS, VOTES = 5000, 50
LOG_ARCHIVE = "hdfs:///archive"
MASTERS = ("store-1", "store-2")
SERVE = "python3 -m http.server $PORT --bind 127.0.0.1"
MORE_GROUPS = {
    "watch": {"roles": ["monitoring", "logs/store"], "count": 1, "memory_mb": 768},
    "warehouse": {"roles": ["warehouse", "counter"], "count": 1, "memory_mb": 512},
    "web": {"roles": ["app/web"], "count": 2, "memory_mb": 192},
}
SECRETS = {"backup_aws_keys": "cluster:password-of-the-bucket", "counter_key": "key-of-the-counter"}
SETTINGS = {
    "collector_certificate": "own",
    "hbase_regions_per_server": 2,  # a server's only region splits at 256 MB
    "hbase_region_mb": 2,  # so that regions split during the evening, which gives each about 2.5 MB
    "logs_sender_files": {"shop": {"path": "/var/log/shop/*.log"}},
    "logs_archive_to": LOG_ARCHIVE,
}


@dataclass(frozen=True)
class Filled:
    """The state that the last release has left. `rows` are the warehouse's."""

    events: list[str]
    rows: dict[str, list[Any]]
    result: dict[str, Any]
    backup: str
    history: list[str]


class Upgrade(NamedTuple):
    """`events` are those of the old show after the upgrade."""

    now: Cli
    before: Filled
    events: list[str]


def create_project(folder: Path, bucket_url: str) -> Cli:
    """The release's `ha` with monitoring, logs, the warehouse, an app, scheduled backups and a role of the team."""
    release = checkout(folder / "release", RELEASES[LAST_RELEASE])
    Project(folder, release / "bin").shell(f"primetime init {NAME}")
    project = Project(folder / NAME, release / "bin")
    project.shell("primetime init --role counter")
    topology = yaml.safe_load((release / "inventories" / "ha.yml").read_text())
    topology["name"] = NAME
    topology["shows"] += [OLD_SHOW, "drill"]
    topology["polls"] = {POLL: ["a", "b"]}
    topology["groups"] |= MORE_GROUPS
    topology["settings"] = SETTINGS
    topology["app"] = {"name": "site", "source": "../app", "health": "/version", "watch": "1s", "drain_within": "1s"}
    bucket = {"to": f"s3://{bucket_server.NAME}/nightly", "endpoint": bucket_url, "region": bucket_server.HOME}
    topology["backup"] = bucket | {"every": "1d"}
    project.write(TOPOLOGY, yaml.safe_dump(topology, sort_keys=False))
    project.write("app/Procfile", f"web: {SERVE}\n")
    project.write("app/version", "0")
    project.git("init", "-qb", "main")
    project.shell("primetime init --ci github")
    project.commit()
    return Cli(project.folder / TOPOLOGY, release)


def create_cluster(then: Cli) -> None:
    for name, value in SECRETS.items():
        command = ["bin/primetime", "secret", "set", name, "-t", str(then.topology)]
        subprocess.run(command, cwd=then.repository, input=value, text=True, check=True)
    then.run("backup", "key")
    then.run("up", "--yes")
    then.run("converge")
    then.run("app", "deploy")


def fill(then: Cli) -> Filled:
    with sending() as acknowledged:
        then.run("rehearse", "--updates", str(EVENTS), "--show", OLD_SHOW)
    result = hold_poll(then)
    events = wait_until_stored(then, acknowledged)
    assert len(events) >= EVENTS + VOTES + len(acknowledged)
    then.run("audience", "settle", OLD_SHOW)
    then.run("archive", OLD_SHOW, "--to", str(archive_folder(then)))
    then.run("backup")
    backup = max(each["name"] for each in then.json("backup", "list")["backups"])
    write_log(then, "archived-before")
    run_job(then, "watch-1", "logs-archive")
    write_log(then, "only-in-the-log-store")
    return Filled(events, warehouse_rows(then), result, backup, past_commands(then))


def upgrade(now: Cli) -> list[str]:
    """Type the commands of docs/upgrade.md while phones send. Returns all events of the old show."""
    with sending() as acknowledged:
        Project(project_folder(now), now.repository / "bin").shell("primetime check")
        now.run("converge", "--dry-run")
        now.run("up")
        assert now.json("converge")["changes"], "nothing differs from the last release: it proves nothing"
    now.run("verify")
    return wait_until_stored(now, acknowledged)


def project_folder(cli: Cli) -> Path:
    return cli.topology.parents[1]


def archive_folder(cli: Cli) -> Path:
    return project_folder(cli).with_name("archive")


def collector_addresses() -> list[str]:
    return [record.address for record in Network(NAME).records() if record.name.startswith("collector-")]


@contextmanager
def sending() -> Iterator[set[str]]:
    """Phones send over HTTPS before, during and after the block. Then the set has their acknowledged ids."""
    trust, acknowledged = Trust(own_authority.authority().pem), set[str]()
    entrances = [Entrance(address, Collector.https_port, trust) for address in collector_addresses()]
    with SteadyPhones(OLD_SHOW, lambda: entrances) as phones:
        assert phones.wait_until_accepted(CLUSTER_S), phones.problem
        yield acknowledged
        assert phones.wait_until_accepted(CLUSTER_S), phones.problem
    acknowledged.update(sent.id for sent in phones.acknowledged)


def hold_poll(cli: Cli) -> dict[str, Any]:
    """Returns the final result."""
    tls = ssl.create_default_context(cadata=own_authority.authority().pem)
    collectors = [(address, Collector.https_port) for address in collector_addresses()]
    phones = Phones(collectors, OLD_SHOW, tls, pause_s=0.01)
    cli.run("poll", "open", OLD_SHOW, POLL)
    with phones.voting():
        wait_for(lambda: len(phones.acknowledged) >= VOTES, "the votes are acknowledged")
    cli.run("poll", "close", OLD_SHOW, POLL)
    result = cli.json("poll", "result", OLD_SHOW, POLL, "--wait")
    assert result["final"] and result["votes"]["a"] >= len(phones.acknowledged)
    return result


def stored_events(cli: Cli) -> list[str]:
    return cli.run("events", OLD_SHOW).stdout.splitlines()


def ids_of(events: list[str]) -> set[str]:
    return {json.loads(line)["id"] for line in events}


def warehouse_rows(cli: Cli) -> dict[str, list[Any]]:
    """Id → the other columns."""
    query = "SELECT id, show_id, pos_ms, viewer, type, data, received_ms FROM all_events"
    return {id_: columns for id_, *columns in cli.json("warehouse", "sql", query)["rows"]}


def wait_until_stored(cli: Cli, acknowledged: set[str]) -> list[str]:
    """Return the old show's events, once HBase and the warehouse have the acknowledged ones, and no segment is open."""
    wait_for(lambda: acknowledged <= ids_of(stored_events(cli)), "HBase has every id", CLUSTER_S, LostEvent)
    wait_for(lambda: not cli.json("ledger", check=False)["totals"]["open"], "no segment is open", CLUSTER_S)
    events = stored_events(cli)
    wait_for(lambda: ids_of(events) <= warehouse_rows(cli).keys(), "the warehouse has every id", CLUSTER_S, LostEvent)
    return events


def write_log(cli: Cli, line: str) -> None:
    cli.ssh("collector-1", f"mkdir -p /var/log/shop; echo {line} >>/var/log/shop/a.log")
    wait_for(lambda: line in cli.run("logs", "--unit", "shop").stdout, "the log store has the line", CLUSTER_S)


def run_job(cli: Cli, node: str, job: str) -> None:
    """Start a job as its timer does."""
    assert cli.ssh(node, f"systemctl start primetime-{job} || journalctl -u primetime-{job} -n 20") == ""


def past_commands(cli: Cli) -> list[str]:
    return [entry["command"] for entry in cli.json("history")["history"]]
