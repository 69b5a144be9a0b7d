"""Whatever a team has put into a cluster is in its last backup, or `down` names it."""

import json
import re
import time
from collections.abc import Iterator

import pytest
import yaml

from primetime.core.event import ulid
from primetime.core.paths import PROJECT_VARIABLE, role_folders
from primetime.data.backup import backup_set, manifest
from primetime.data.storage.hbase import admin
from primetime.inventory import backup_places
from primetime.inventory.live import live
from primetime.rolespec.built_in import BUILT_IN
from primetime.rolespec.dependencies import role
from primetime.topology import load
from tests.conftest import Cli
from tests.support.waiting import wait_for

pytestmark = pytest.mark.release

SHOW = "quiz"
POLL = "marked-poll"
STORE = ["zookeeper", "hdfs/namenode", "hdfs/datanode", "hbase/master", "hbase/regionserver", "hbase/thrift"]
WATCH = ["monitoring", "logs/store", "nagios", "collectd/receiver", "redis", "warehouse"]
TOPOLOGY = {
    "name": "test-filled",
    "provider": "nspawn",
    "image": "bookworm",
    "shows": [SHOW],
    "polls": {POLL: ["a", "b"]},
    "app": {"name": "site", "source": "app", "watch": "1s", "drain_within": "1s", "queues": {"jobs": None}},
    "groups": {
        "edge": {"roles": ["collector", "shipper", "guard", "stream"], "count": 1, "memory_mb": 768},
        "store": {"roles": STORE, "count": 1, "memory_mb": 2816},
        "watch": {"roles": [*WATCH, "guests"], "count": 1, "memory_mb": 1280},
        "web": {"roles": ["app/web", "moto", "balancer", "guests"], "count": 1, "memory_mb": 768},
    },
    "settings": {"logs_sender_files": {"shop": {"path": "/var/log/shop.log"}}},
}
# The first needs S3, and the second a download. Its home is a folder of `data_dirs`, like that of any other role.
NOT_HERE = {"backup", "jenkins", "java"}
GUESTS = """\
from io import StringIO

from pyinfra import host
from pyinfra.facts.files import File
from pyinfra.operations import files, server

files.directory(name="Create the folder", path="/srv/guests")
files.put(name="Write the page", src=StringIO("welcome"), dest="/srv/guests/index.html")
for path in ("/srv/guests/list.csv", "/etc/seats.csv"):
    if not host.get_fact(File, path=path):
        files.put(name=f"Start {path}", src=StringIO("name,seat\\n"), dest=path)
server.user(name="Create a login", user="ada", create_home=True, home="/home/ada")
"""
# marker → the host and the command that put it there
ON_HOSTS = {
    "marked-upload": ("web-1", "runuser -u app -- sh -c 'echo MARKER >~/photo'"),
    "marked-guest": ("web-1", "echo MARKER >>/srv/guests/list.csv"),
    "marked-seat": ("watch-1", "echo MARKER >>/etc/seats.csv"),
    "marked-note": ("watch-1", "runuser -u ada -- sh -c 'echo MARKER >~/note'"),
    "marked-line": ("edge-1", "echo MARKER >>/var/log/shop.log"),
    "marked-files": ("store-1", "echo 1 | hdfs dfs -put - /MARKER"),
    "marked_table": ("watch-1", "primetime-psql -c 'CREATE TABLE MARKER AS SELECT 1'"),
    "marked_database": ("watch-1", "primetime-psql -c 'CREATE DATABASE MARKER'"),
}
LOGS = "the log files that watch-1 has collected"


@pytest.fixture
def cluster(tmp_path, monkeypatch) -> Iterator[Cli]:
    monkeypatch.setenv(PROJECT_VARIABLE, str(tmp_path))
    monkeypatch.setattr("roles.__path__", role_folders())
    (tmp_path / "roles" / "guests").mkdir(parents=True)
    (tmp_path / "roles" / "guests" / "deploy.py").write_text(GUESTS)
    (tmp_path / "app").mkdir()
    (tmp_path / "app" / "Procfile").write_text("web: python3 -m http.server $PORT --bind 127.0.0.1\n")
    (tmp_path / "t.yml").write_text(yaml.safe_dump(TOPOLOGY, sort_keys=False))
    with Cli(tmp_path / "t.yml").converged() as cli:
        cli.run("app", "deploy")
        yield cli


def fill(cluster: Cli) -> list[str]:
    """Put data into the cluster in each way of the manual, and return their markers."""
    for marker, (node, command) in ON_HOSTS.items():
        cluster.ssh(node, command.replace("MARKER", marker))
    inventory = live(load(str(cluster.topology)))
    admin.create_table(*inventory.endpoint("hbase_thrift", "thrift"), "marked_scores", [b"c"])
    friends, rundown = (cluster.topology.with_name(name) for name in ("friends.csv", "rundown.csv"))
    friends.write_text("viewer,friend\nada,marked-friend\n")
    rundown.write_text("Start;End;Title\n20:15;20:20;marked-part\n")
    cluster.run("audience", "friends", str(friends))
    cluster.run("poll", "open", SHOW, POLL)
    vote = {"id": ulid(time.time_ns() // 10**6, 1 << 70), "show": SHOW, "pos_ms": 1, "user": "marked-viewer"}
    vote |= {"type": "vote", "data": {"poll": POLL, "choice": "a"}}
    address, port = inventory.endpoint("collector", "http")
    post = f"import urllib.request as r; r.urlopen('http://{address}:{port}/events', {json.dumps([vote]).encode()})"
    cluster.ssh("edge-1", "python3", "-c", post)
    wait_for(lambda: "marked-viewer" in cluster.run("events", SHOW, check=False).stdout, "the vote is stored", 120)
    cluster.run("show", "audience", SHOW, "--rundown", str(rundown), "--start", "20:15", check=False)
    return [*ON_HOSTS, "marked_scores", "marked-friend", "marked-part", "marked-viewer"]


def read_backup(cluster: Cli, place: str) -> bytes:
    topology = load(str(cluster.topology))
    vault = backup_places.vault_of(topology, place, "")
    backup = manifest.read(vault, topology.name)
    parts = (*backup.shows.values(), *backup.tables.values(), *backup.warehouse.values())
    return b" ".join(b" ".join(cell[:3]) for part in parts for cell in backup_set.cells_of(vault, part))


def find_places(cluster: Cli) -> dict[str, set[tuple[str, str]]]:
    """marker → the hosts and files that have it."""
    places: dict[str, set[tuple[str, str]]] = {}
    search = "grep -rasoE -D skip 'marked[-_][a-z]+' /etc /home /srv /var/lib /var/log/*.log | sort -u || true"
    for group in TOPOLOGY["groups"]:
        for line in cluster.ssh(f"{group}-1", search).splitlines():
            path, _, marker = line.rpartition(":")
            places.setdefault(marker, set()).add((f"{group}-1", path))
    return places


def is_named(marker: str, node: str, path: str, copies: list[str]) -> bool:
    if path.startswith("/var/lib/primetime-logs-store/"):  # a journal may also mention another marker
        return marker == "marked-line" and LOGS in copies
    listings = [found[1] for copy in copies if (found := re.search(rf" on {node} \((.*)\)", copy))]
    return any(f"{path}/".startswith(f"{named}/") for listing in listings for named in listing.split(", "))


def test_each_marker_is_in_the_last_backup_or_in_the_refusal_of_down(cluster: Cli, tmp_path) -> None:
    assert set(map(role, load(str(cluster.topology)).all_groups())) >= set(BUILT_IN) - NOT_HERE
    cluster.run("rehearse", "--updates", "200", "--in", "1s", "--plain")
    assert cluster.json("down", "--dry-run")["only_copies"] == [LOGS], "the cluster has nothing else to lose yet"

    markers = fill(cluster)
    unsaved = {f"stored events of {SHOW}", "the imported friends", f"the rundown of {SHOW}"}
    assert unsaved <= set(cluster.json("down", "--dry-run")["only_copies"])
    place = str(tmp_path / "backups")
    cluster.run("backup", "--to", place)
    cluster.run("poll", "close", SHOW, POLL)
    cluster.run("poll", "result", SHOW, POLL, "--wait")

    refusal = cluster.json("down", "--yes", "--during-show", check=False)["error"]
    assert refusal["code"] == "only_copy"
    copies = refusal["message"].partition("the only copy of ")[2].split(", and of ")
    assert f"the final result of the poll {POLL} of {SHOW}" in copies and not unsaved.intersection(copies)
    backup, places = read_backup(cluster, place), find_places(cluster)
    for marker in markers:
        is_in_named_file = any(is_named(marker, *place, copies) for place in places.get(marker, ()))
        is_in_refusal = is_in_named_file or marker in refusal["message"]
        assert is_in_refusal or marker.encode() in backup, (marker, places.get(marker), copies)
