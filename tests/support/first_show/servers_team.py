"""The team that runs the topology of docs/hosts/servers-production.md, and the viewers of its show."""

import json
import ssl
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field
from datetime import timedelta
from pathlib import Path
from typing import Any

from roles.hbase.settings import HbaseRegionserver
from roles.hdfs.settings import HdfsNamenode
from tests.support.docs import first_show_page as page
from tests.support.docs.documented import block_with
from tests.support.first_show import steps
from tests.support.first_show.data_centre import BALANCER, HERE, NAMES, PREFIX, DataCentre, data_centre
from tests.support.monitoring.on_call import Phones, Site, require_every_vote
from tests.support.servers import seaweedfs
from tests.support.slow_rehearsals import untimed
from tests.support.waiting import CLUSTER_S, stretch
from tests.support.workstation import Workstation

NAME = "test-first-show"
MEMORY_MB = {"collector": 512, "master": 1792, "store": 2304, "watch": 768}
_OWN = {page.NAME: NAME, "10.0.1.10/": f"{HERE}/", "10.0.1.": f"{PREFIX}.", "example.org": "show.test"}
_OWN["4e4"] = "2e3"
ADDRESSES = {
    f"{name}-{number}": host["address"]
    for name, group in page.filled_in(page.SERVERS, _OWN)["groups"].items()
    for number, host in enumerate(group["hosts"], 1)
}
MASTERS = ("master-1", "master-2")
BURST = 20_000


@dataclass
class Team:
    """The company's image admits `first`. `votes` are all that were acknowledged. `bare`: each server's first state."""

    centre: DataCentre
    first: Workstation
    second: Workstation
    bare: dict[str, set[str]]
    votes: list[dict[str, Any]] = field(default_factory=list)
    result: dict[str, Any] = field(default_factory=dict)  # of the poll, once it is final

    @property
    def secrets(self) -> dict[str, str]:
        keys = dict.fromkeys(("backup_aws_keys", "logs_archive_aws_keys"), f"{seaweedfs.KEY_ID}:{seaweedfs.SECRET}")
        return steps.given_secrets(self.centre.alerts_url) | keys

    @property
    def safe(self) -> Path:
        """The folder with the keys and secrets that outlast the cluster and the operators' machines."""
        return self.centre.folder / "safe"

    def topology(self) -> dict[str, Any]:
        """The page's topology with this company's addresses, names, time and sizes, and the polls of their page."""
        data = page.filled_in(page.SERVERS, {**_OWN, page.KEY: self.first.key})
        for name, group in data["groups"].items():
            group["memory_mb"] = MEMORY_MB[name]
        data["notify"]["pagerduty"] = {"url": f"{self.centre.alerts_url}/v2/enqueue"}
        data["backup"]["endpoint"] = data["settings"]["logs_archive_endpoint"] = self.centre.s3_url
        data["settings"]["logs_sender_files"] = {"shop": {"path": "/var/log/shop/*.log", "starts": r"^\d{4}-"}}
        steps.move_show(data, timedelta(days=3))
        return data | steps.DECLARED_POLLS

    def type_with_secrets(self, operator: Workstation, lines: Sequence[str]) -> None:
        steps.type_with_secrets(operator, lines, self.secrets, self.centre.folder)

    def console(self, node: str, script: str) -> str:
        return self.centre.console(ADDRESSES[node], script)

    def trust(self, operator: Workstation, *nodes: str) -> None:
        """Add the present keys of these servers, given by name or address, to an operator's known_hosts."""
        with (operator.home / ".ssh" / "known_hosts").open("a") as file:
            file.writelines(self.centre.known_host(ADDRESSES.get(node, node)) for node in nodes)

    def vote(self, count: int) -> None:
        steps.vote(self.first, self.centre.folder, self.votes, count)

    @contextmanager
    def voting(self) -> Iterator[Site]:
        """Phones vote during the block, and none is lost. They use the other show, so that the result stays known."""
        tls = ssl.create_default_context(cafile=self.centre.folder / "root.pem")
        tls.check_hostname = False  # only the operators' machines know the site's name
        phones = Phones([(BALANCER, 443)], "drill", tls)
        with phones.voting():
            yield (site := Site(NAME, self.second.start, self.console, self.centre.channels, phones, MASTERS))
            require_every_vote(site)

    @contextmanager
    def burst(self) -> Iterator[None]:
        """The block begins in the middle of a rehearsal, which must store each of its events."""
        line = f"exec primetime rehearse --updates {BURST} --in 8s --wait {stretch(3 * CLUSTER_S):.0f}s --json"
        with self.second.start(line) as rehearsal:
            try:
                assert any("answered" in progress for progress in rehearsal.stderr), rehearsal.stdout.read()
                yield
                out, error = rehearsal.communicate()
            finally:
                rehearsal.terminate()
        assert untimed(rehearsal.returncode, out) == 0, error[-3000:] + out
        result = json.loads(out.splitlines()[-1])
        assert (result["acked"], result["stored"], result["missing"]) == (BURST, BURST, 0)

    def namenodes(self, *nodes: str) -> dict[str, str]:
        """Host → `active` or `standby`, or nothing if its NameNode does not answer."""
        name = "NameNode,name=NameNodeStatus"
        return {node: self._read_bean(node, HdfsNamenode.http_port, name).get("State", "") for node in nodes}

    def count_regions(self, node: str) -> int:
        return self._read_bean(node, HbaseRegionserver.http_port, "HBase,name=RegionServer,sub=Server")["regionCount"]

    def _read_bean(self, node: str, port: int, name: str) -> dict[str, Any]:
        """It is empty if the daemon does not answer."""
        ask = "python3 -c 'import sys, urllib.request as r; print(r.urlopen(sys.argv[1], timeout=9).read().decode())'"
        text = self.console(node, f"{ask} 'http://{ADDRESSES[node]}:{port}/jmx?qry=Hadoop:service={name}' || true")
        return next(iter(json.loads(text)["beans"]), {}) if text else {}


def own_commands(path: str, part: str) -> list[str]:
    """The lines of the page's block with `part`, with this team's names and sizes, and without comments."""
    text = "\n".join(line.partition("#")[0].strip() for line in block_with(path, part))
    for written, own in (_OWN | {"-t racks": f"-t {NAME}"}).items():
        text = text.replace(written, own)
    return text.splitlines()


def shrink(groups: dict[str, Any]) -> None:
    """Keep one host of each group. The monitoring host takes Redis, and the master's becomes a warehouse."""
    groups["warehouse"] = groups.pop("master") | {"roles": ["warehouse"]}
    for group in groups.values():
        del group["hosts"][1:]
    groups["store"]["roles"].remove("hdfs/journalnode")
    groups["store"]["roles"] += ["hdfs/namenode", "hbase/master"]
    groups["watch"]["roles"] = ["monitoring", "redis"]


def workstation(home: Path) -> Workstation:
    made = Workstation(home, steps.PROJECT, {"PRIMETIME_TOPOLOGY": NAME})
    made.resolve(NAMES)
    return made


def can_log_in(operator: Workstation, node: str) -> bool:
    """Whether sshd accepts the operator's key for a new connection. Any other failure fails the test."""
    output = operator.run(f"ssh -o BatchMode=yes ops@{ADDRESSES[node]} echo welcome", code=None)
    assert "welcome" in output or "Permission denied (publickey" in output, output
    return "welcome" in output


@contextmanager
def servers_team(folder: Path) -> Iterator[Team]:
    first, second = workstation(folder / "first"), workstation(folder / "second")
    memory_mb = {address: MEMORY_MB[node.partition("-")[0]] for node, address in ADDRESSES.items()}
    with data_centre(folder, memory_mb, first.key) as centre:
        centre.s3.client().create_bucket(Bucket="company-backups")
        team = Team(centre, first, second, {node: centre.state(address) for node, address in ADDRESSES.items()})
        for operator in (first, second):
            team.trust(operator, *ADDRESSES)
        yield team
