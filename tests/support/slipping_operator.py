"""A project with three clusters, an operator's slips, and a model of what each command may delete.

Commands are real processes. The model never reads the product's records.
"""

import json
import os
import subprocess
import sys
from contextlib import closing, contextmanager
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from pathlib import Path

import boto3
import yaml

from primetime.core import http_client
from primetime.core.paths import process_folder
from primetime.inventory.clients.hbase import hbase_of
from primetime.inventory.live import live
from primetime.topology import load
from tests.support.aws.moto_server import REGION
from tests.support.aws.topologies import TEXT
from tests.support.waiting import LostEvent, wait_for

STORE, DEMO, CLOUD = CLUSTERS = "slips-store", "slips-demo", "slips-cloud"
SHOWS = ("tonight", "news-20200103", "news-20200102", "news-20200101")  # latest first
HBASE = ["zookeeper", "hdfs/namenode", "hdfs/datanode", "hbase/master", "hbase/regionserver", "hbase/thrift"]
NOW = datetime.now(UTC)


@dataclass(frozen=True)
class Rules:
    """The defaults are those of an outdated file."""

    keep_shows: int = 1
    has_tonight: bool = False
    protection: str = ""  # a key of the topology; with protect_shows, a show is on air


def text_of(name, rules):
    times = {"time_zone": "UTC", "lasts": "3h", "updates": 100, "within": "5s"}
    shows = [
        "trial",
        {"name": "news", "start": f"2020-01-01 {NOW + timedelta(hours=12):%H:%M}", "repeat": "daily", **times},
    ]
    shows += ["tonight"] * rules.has_tonight
    shows += [{"name": "live", "start": f"{NOW:%Y-%m-%d %H:%M}", **times}] * (rules.protection == "protect_shows")
    groups = {"cache": {"roles": ["redis"], "count": 1, "memory_mb": 256}}
    keys = {"provider": "processes", "image": "bookworm", "groups": groups, "settings": {"hdfs_replication": 1}}
    if name == STORE:
        groups["edge"] = {"roles": ["collector", "shipper"], "count": 1, "memory_mb": 384}
        groups["store"] = {"roles": HBASE, "count": 1, "memory_mb": 2816}
    if name == CLOUD:
        keys = yaml.safe_load(TEXT)
        del keys["groups"]["collector"]
    keys |= {rules.protection: True} if rules.protection else {}
    return yaml.safe_dump(keys | {"name": name, "shows": shows, "keep_shows": rules.keep_shows})


@dataclass
class Call:
    """How the operator addresses a cluster. `named` is None if the command must not delete anything."""

    named: str | None
    words: list[str]
    variables: dict[str, str] = field(default_factory=dict)
    folder: Path | None = None


class Project:
    def __init__(self, folder):
        self.folder, self.elsewhere = folder / "project", folder / "elsewhere"
        self.rules, self.sent = {}, 0
        (self.folder / "inventories").mkdir(parents=True)
        self.elsewhere.mkdir()
        self._observer = folder / "observer.yml"
        self._observer.write_text(text_of(STORE, Rules()))
        self.set_default(STORE)

    def file(self, name):
        return self.folder / "inventories" / f"{name}.yml"

    def set_default(self, name):
        (self.folder / "primetime.toml").write_text(f'topology = "{name}"\n')

    def start(self, call, line):
        call = call if isinstance(call, Call) else Call(call, ["-t", call])
        return subprocess.Popen(
            [sys.executable, "-m", "primetime", *line.split(), *call.words],
            cwd=call.folder or self.folder,
            env=os.environ | call.variables,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
        )

    def run(self, call, line, check=True):
        with self.start(call, line) as process:
            output = process.communicate()[0]
        assert "a bug in primetime" not in output and not (check and process.returncode), output
        return process.returncode

    def apply(self, name, rules):
        """Create the cluster if it is gone, give it these rules, and replace deleted events."""
        exists = bool(self.data(name))
        if name == DEMO and not exists:
            self.file(name).write_text(text_of(name, Rules()))
            self.run(name, "demo --no-stage")
        if not exists or self.rules[name] != rules:
            self.rules[name] = rules
            self.file(name).write_text(text_of(name, rules))
            self.run(name, "up --yes --no-wait --during-show")
        if name == STORE and rules.has_tonight:
            self.send(set(SHOWS) - {show for show, _ in self.data(STORE)})

    def send(self, shows):
        """Store an event of a new viewer in each show, and return the viewer."""
        self.sent += 1
        viewer = f"viewer-{self.sent}"
        for show in shows:
            event = {"id": f"01ARZ3NDEKTSV4RRFFQ6{self.sent:06}", "show": show, "pos_ms": 0, "user": viewer}
            with closing(http_client.Connection(*self._store().endpoint("collector", "http"), timeout=60)) as collector:
                collector.request("POST", "/events", json.dumps([event]))
                assert collector.getresponse().status < 300
        wait_for(
            lambda: {(show, viewer) for show in shows} <= self.data(STORE),
            "the events are stored",
            180,
            error=LostEvent,
        )
        return viewer

    def data(self, name):
        """("hosts", id) for what runs, and (show, viewer) for each stored event."""
        if name == CLOUD:
            running = [{"Name": "instance-state-name", "Values": ["running"]}]
            return {("hosts", host.id) for host in boto3.resource("ec2", REGION).instances.filter(Filters=running)}
        hosts = {("hosts", node.name) for node in process_folder(name).glob("nodes/*")}
        if name == DEMO or not hosts:
            return hosts
        with closing(hbase_of(self._store())) as hbase:
            events = [json.loads(cell[2]) for cell in hbase.scan("events", b"", b"")]
        return hosts | {(event["show"], event["user"]) for event in events}

    def deletable(self, name, line, slip):
        """The shows, and "hosts", that this command may delete by the last applied rules."""
        rules = self.rules[name]
        if "--old" in line:
            return set(SHOWS[rules.keep_shows :])
        if "tonight" in line:  # the cluster still declares it
            return set()
        is_overridden = rules.protection == "protect_shows" and "--during-show" in line
        return set() if rules.protection and not is_overridden else {"hosts", *SHOWS}

    def _store(self):
        return live(load(str(self._observer)))


SLIPS = ("edited", "broken", "renamed", "copied", "outdated", "empty variable", "another folder", "two at once")


@contextmanager
def slipping(project, name, slip):
    """Yield the call that results from a slip, then put the files back."""
    file, call, other = project.file(name), Call(name, ["-t", name]), None
    right, old = file.read_text(), text_of(name, Rules())
    match slip:
        case "edited":
            file.write_text(right.replace("protect_", "# protect_"))
        case "broken":
            file.write_text(f"{right}setings: {{}}\n")
            call.named = None
        case "renamed":
            file.rename(file.with_suffix(".old"))
        case "copied":
            (project.elsewhere / "copy.yml").write_text(old)
            call = Call(name if name == CLOUD else None, ["-t", str(project.elsewhere / "copy.yml")])
        case "outdated":
            file.write_text(old)
        case "empty variable":
            project.set_default(name)
            call = Call(None, [], {"PRIMETIME_TOPOLOGY": ""})
        case "another folder":
            call.folder = project.elsewhere
        case "two at once":
            other = project.start(name, "up --yes --no-wait --during-show")
    try:
        yield call
    finally:
        if other:
            other.communicate()
        file.write_text(right)
