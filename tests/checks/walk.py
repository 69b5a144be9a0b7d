"""Breaks checks of a running cluster in batches, and compares what `verify` names."""

import json
from collections import defaultdict
from collections.abc import Callable
from contextlib import ExitStack
from fnmatch import fnmatchcase
from functools import cache
from itertools import zip_longest
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, NamedTuple

import pytest
import yaml

from primetime.core.paths import REPO
from primetime.inventory.providers import driver_for
from primetime.project.role_matrix.hosts import BUILT_IN_ROLES, host_of
from primetime.rolespec.settings import settings_classes
from primetime.topology import load
from primetime.verify.collect import all_checks
from primetime.verify.runner import SSH_CHECK
from tests.checks.breaking import CONVERGED, KEPT, NOTHING, OPENED, UNDECLARED, Break, do, merged, table, way
from tests.conftest import Cli
from tests.support.suite.shards import marks
from tests.support.waiting import wait_for

SETTLED_S = 120  # a JVM starts, a session ends, a status grows old
QUICK = {
    "redis: primetime-redis cannot leave its sandbox",
    "hbase_thrift: primetime-hbase-thrift is running",
    "hdfs_datanode: matches the declaration",
}
# Checks whose generic Break only changes the unit of its own service, so that many services can have all at once.
OF_UNITS = {"test_is_enabled", "test_has_its_declared_open_file_limit", "test_writes_no_log_files", *OPENED}
HEAP = "heap has the declared size"
# These have each of them alone, which shows that none fails for the cause of another.
SINGLY = ("redis: primetime-redis ", f"hbase_thrift: {HEAP}")
BATCHED_FROM_TABLES = {CONVERGED.rstrip(": "), "data is private"}
# One function makes these checks for every service, port and kernel setting, so only EXAMPLES are broken.
OF_ALL_SERVICES = {"test_is_running", "test_listens_on_port", "test_is_in_effect"}
EXAMPLES = {
    "hbase_thrift: primetime-hbase-thrift is running",
    "base: primetime-firewall is running",  # it has no process
    "base: ssh is running",  # it is skipped on servers
    "redis: redis listens on port 6379",
    "collector: net.core.somaxconn = 4096 is in effect",
    "redis: vm.overcommit_memory = 1 is in effect",  # a container cannot set it
}
# Roles that use another one, so that their Breaks could hide or undo each other.
RELATED = {"hdfs": "hbase", "zookeeper": "hbase", "shipper": "collector", "guard": "collector", "moto": "app"}

STAND_IN = str(REPO / "tests" / "checks" / "jenkins.yml")
BACKUP = str(REPO / "tests" / "checks" / "backup.yml")
SCRATCH = TemporaryDirectory()


def with_remaining_roles(file: Path) -> str:
    """A copy of a topology, with the host of `validate` for each role that no walked topology has."""
    present = {group for other in ("demo", str(file), STAND_IN, BACKUP) for group in load(other).all_groups()}
    data, copy = yaml.safe_load(file.read_text()), Path(SCRATCH.name, file.name)
    data["app"]["source"] = str((file.parent / data["app"]["source"]).resolve())
    for role in sorted({*BUILT_IN_ROLES} - present):
        data["groups"][role] = {"roles": [*host_of(role).roles], "count": 1, "memory_mb": host_of(role).memory_mb}
    copy.write_text(yaml.safe_dump(data, sort_keys=False))
    return str(copy)


BESIDE = with_remaining_roles(REPO / "tests" / "checks" / "beside.yml")


class Walked(NamedTuple):
    """A promise of an inventory group; `matches the declaration` stands for one operation of the group."""

    group: str
    sentence: str

    @property
    def role(self) -> str:
        return self.group.partition("_")[0]

    def __str__(self) -> str:
        return f"{self.group}: {self.sentence}"


unrepaired: dict[str, list[Walked]] = {}  # by topology; each later test would wait in vain


@cache
def walked() -> dict[str, list[Walked]]:
    """Topology → the checks that are broken there, and one operation of each daemon undone by hand; each once."""
    daemons = [group for group, cls in settings_classes().items() if getattr(cls, "services", ())]
    found = [Walked("base", SSH_CHECK)]
    for check in all_checks():
        walk = Walked(check.group, check.text)
        if check.function.__name__ not in OF_ALL_SERVICES or str(walk) in EXAMPLES:
            found.append(walk)
    found += [Walked(group, CONVERGED.rstrip(": ")) for group in daemons]
    places: dict[str, list[Walked]] = {}
    for topology in ("demo", BESIDE, STAND_IN, "ha", BACKUP):
        groups = set(load(topology).all_groups()) - {walk.group for walks in places.values() for walk in walks}
        if not load(topology).timed:
            groups.discard("monitoring_calendar")  # it would have no show to leave out
        places[topology] = [walk for walk in found if walk.group in groups]
    return places


def batches(topology: str) -> dict[str, list[Walked]]:
    """Checks that are broken together: one kind in half of the groups, or one check each of unrelated roles.

    The other half shows that intact services are not blamed.
    """
    functions = {(check.group, check.text): check.function.__name__ for check in all_checks()}
    alone, alike, by_role, outages = {}, defaultdict(list), defaultdict(list), defaultdict(list)
    for walk in walked()[topology]:
        is_of_unit = walk.sentence == HEAP or (
            functions.get(walk) in OF_UNITS and walk.sentence not in table(walk.group)
        )
        if str(walk) in QUICK:
            alone[str(walk)] = [walk]
        elif is_of_unit and not str(walk).startswith(SINGLY):
            alike["has its declared unit"].append(walk)
        elif walk.sentence in BATCHED_FROM_TABLES:
            alike[walk.sentence].append(walk)
        elif stays_in_its_role(walk):
            (outages if the_way(*walk).is_outage else by_role)[RELATED.get(walk.role, walk.role)].append(walk)
        else:
            alone[str(walk)] = [walk]
    halves = defaultdict(list)
    for name, walks in alike.items():
        groups = list(dict.fromkeys(walk.group for walk in walks))
        for walk in walks:
            halves[f"{name}, half {groups.index(walk.group) % 2 + 1}"].append(walk)
    rows = [[walk for walk in row if walk] for kind in (by_role, outages) for row in zip_longest(*kind.values())]
    mixed = {str(row[0]) + (f", and {len(row) - 1} more" if row[1:] else ""): row for row in rows}
    return alone | mixed | halves


def stays_in_its_role(walk: Walked) -> bool:
    """Whether the Break declares no consequence for another role, and its repair touches none."""
    found = the_way(*walk)
    if walk.group == "base" or callable(found.how) or callable(found.mend):
        return False
    return all(each == UNDECLARED or each.startswith((f"{walk.role}:", f"{walk.role}/")) for each in found.also)


def cases(topology: str) -> list[Any]:
    rows = batches(topology).items()
    return [pytest.param(walks, id=name, marks=marks(release=name not in QUICK)) for name, walks in rows]


def the_way(group: str, sentence: str) -> Break:
    promises = {promise.text: promise for promise in all_checks() if promise.group == group}
    found = way(promises[sentence]) if sentence in promises else table(group).get(sentence)
    assert found, f"{group}: {sentence}: tests/unit/repo/test_checks.py says what to write"
    return found


def verify(cli: Cli, *words: str) -> tuple[int, list[dict[str, str]]]:
    """Its exit code and findings. It names a halted service as the cause, so the checks that follow that count too."""
    done = cli.run("verify", "--json", *words, check=False)
    report = json.loads(done.stdout.splitlines()[-1])
    halted = {(each["node"], each["role"]) for each in report["failed"] if each["promise"].endswith(" is running")}
    following = [each for each in report["following"] if (each["node"], each["role"]) in halted]
    return done.returncode, report["failed"] + following


def until(settled: Callable[[int, list[dict[str, str]]], bool], cli: Cli, *words: str) -> None:
    """Verify until its exit code and what it names are `settled`."""

    def is_settled() -> bool:
        code, failed = verify(cli, *words)
        print(f"verify exits {code} and names {len(failed)}: {failed[:5]}")
        return settled(code, failed)

    wait_for(is_settled, "the expected findings", SETTLED_S)


def whole(code: int, failed: list[dict[str, str]]) -> bool:
    return (code, failed) == (0, [])


class Damage(NamedTuple):
    """A check that is broken on a host."""

    walk: Walked
    node: str
    way: Break

    def is_named_by(self, finding: dict[str, str]) -> bool:
        if (finding["node"], finding["role"]) != (self.node, self.walk.group.replace("_", "/", 1)):
            return False
        return finding["promise"] == self.walk.sentence or (
            f"{self.walk.sentence}: " == CONVERGED and finding["promise"].startswith(CONVERGED)
        )

    def renew(self, cli: Cli) -> None:
        """Change the service's process again. HBase restarts by itself when ZooKeeper or HDFS was away."""
        if self.way.drop_in and (then := self.way.drop_in[1].then) != NOTHING:
            cli.ssh(self.node, f"{then} || true")

    def explains(self, finding: dict[str, str]) -> bool:
        on_the_host = f"{finding['role']}: {finding['promise']}"
        anywhere = f"{finding['node']}: {on_the_host}"
        return self.is_named_by(finding) or any(
            fnmatchcase(anywhere, pattern) or (finding["node"] == self.node and fnmatchcase(on_the_host, pattern))
            for pattern in self.way.also
        )


def names_exactly(cli: Cli, topology: str, walks: list[Walked]) -> None:
    damages = [Damage(walk, load(topology).in_group(walk.group)[0].name, the_way(*walk)) for walk in walks]
    nodes = sorted({damage.node for damage in damages})
    is_outage = all(damage.way.is_outage for damage in damages)
    only_these_hosts = ("--node", ",".join(nodes))

    def named(code: int, failed: list[dict[str, str]]) -> bool:
        missed = [damage for damage in damages if not any(map(damage.is_named_by, failed))]
        unexpected = [finding for finding in failed if not any(damage.explains(finding) for damage in damages)]
        print(f"missed: {[str(damage.walk) for damage in missed]}, unexpected: {unexpected}")
        for damage in missed:
            damage.renew(cli)
        return code == 3 and not missed and (is_outage or not unexpected)

    assert topology not in unrepaired, f"not run, since this was not repaired: {unrepaired[topology]}"
    repairs = ExitStack()
    try:
        for node in {damage.node for damage in damages if KEPT in str(damage.way.how)}:
            repairs.callback(cli.ssh, node, "rm", "-rf", KEPT)
        for node in nodes:
            for each in merged([damage.way for damage in damages if damage.node == node]):
                repairs.callback(do, each.mend, cli, node)
                do(each.how, cli, node)
        until(named, cli, *(only_these_hosts if is_outage else ()))
    finally:
        try:
            repairs.close()
            until(whole, cli, *(only_these_hosts if is_outage or len(nodes) == 1 else ()))
        except AssertionError:
            unrepaired[topology] = walks
            restart_and_converge(cli, nodes)
            del unrepaired[topology]
            raise


def restart_and_converge(cli: Cli, nodes: list[str]) -> None:
    """Repair hosts for the next test. Most faults are files in /run."""
    driver = driver_for(load(str(cli.topology)))
    for node in driver.list_nodes():
        if node.name in nodes:
            driver.reboot_node(node)
    cli.run("up", "--yes")  # waits for ssh
    cli.run("converge")
    until(whole, cli)
