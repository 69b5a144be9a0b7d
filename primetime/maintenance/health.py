"""A quick health check between the hosts of a roll: can the cluster bear the loss of another host now?

It takes a second or two. `verify` checks far more, but takes as long as the busiest host.
"""

from __future__ import annotations

import importlib
import inspect
import json
import re
import shlex
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from typing import Any

from primetime.core.errors import PrimetimeError
from primetime.core.messages.progress import Progress
from primetime.core.paths import search_path
from primetime.core.waiting import attempts, stretch
from primetime.health import ask
from primetime.health.units import Unit
from primetime.inventory.model import Inventory
from primetime.rolespec.dependencies import role
from primetime.rolespec.settings import settings_classes
from primetime.topology import NodeSpec

RETRY_S = 2.0
RESPONSE_S = 5.0
FETCH = (  # a login on a server may have proxy variables
    "import sys, urllib.request as r; direct = r.build_opener(r.ProxyHandler({})); "
    "[print(direct.open(url, timeout=%g).read().decode()) for url in sys.argv[1:]]"
)


class LastingProblem(str):
    """A problem that no wait ends. Its text has the command that does."""


class NeedsConverge(LastingProblem):
    """A service that no converge has set up yet."""


class FewCopies(str):
    """Blocks lack copies. That is no obstacle to a decommission, which causes it, and waits for the copies itself."""


@dataclass(frozen=True)
class Master:
    """The state that a running HBase master reports."""

    is_active: bool
    regionservers: int
    in_transition: int  # regions that no RegionServer serves


def await_health(
    inventory: Inventory, within_s: float, progress: Progress = lambda _: None, needs_copies: bool = True
) -> str:
    """Wait until there is no problem, and report each new one. Returns a lasting one, or the one after `within_s`."""
    reported = ""
    for _ in attempts(within_s, RETRY_S):
        problem = first_problem(inventory, needs_copies)
        if not problem or isinstance(problem, LastingProblem):
            break
        if problem != reported:
            reported = problem
            progress(f"waiting: {problem}")
    return problem


def first_problem(inventory: Inventory, needs_copies: bool = True) -> str:
    """The first problem, or an empty string. Without `needs_copies`, it ignores blocks with too few copies."""
    for problem in find_problems(inventory):
        if needs_copies or not isinstance(problem, FewCopies):
            return problem
    return ""


def find_problems(inventory: Inventory) -> Iterator[str]:
    """Yield every problem as a sentence: stopped services first, then the reports of the roles."""
    for node in inventory.topology.nodes:
        yield from _check_services(inventory, node)
    yield from _ask_roles(inventory)


def list_services(groups: Iterable[str]) -> list[str]:
    """The services of these inventory groups, in their order."""
    classes = settings_classes()
    services: list[str] = []
    for group in groups:
        if group in classes:
            services += classes[group].services
    return services


def read_bean(inventory: Inventory, node: NodeSpec, group: str, name: str) -> dict[str, Any]:
    """A JMX bean of a Hadoop daemon; empty if the daemon does not answer or has no such bean."""
    text = read_pages(inventory, node, group, f"jmx?qry={name}")
    if not text:
        return {}
    beans = json.loads(text)["beans"]
    return dict(beans[0]) if beans else {}


def read_master_state(inventory: Inventory, node: NodeSpec) -> Master | None:
    """The state of the HBase master on a host, or None if it does not answer. In /jmx it may be ten seconds old."""
    names = ("server_num_region_servers", "assignment_manager_rit_count")
    text = read_pages(inventory, node, "hbase_master", *(f"prometheus?qry={name}" for name in names))
    servers, regions = (re.search(rf"^{name}\{{(.*)\}} (\S+)$", text, re.MULTILINE) for name in names)
    if not servers or not regions:
        return None
    return Master(
        is_active='isactivemaster="true"' in servers[1],
        regionservers=int(float(servers[2])),
        in_transition=int(float(regions[2])),
    )


def read_pages(inventory: Inventory, node: NodeSpec, group: str, *pages: str) -> str:
    """Pages of a daemon's web server; empty if it does not answer.

    The query runs on the daemon's host, because this machine may reach hosts only by SSH.
    """
    address = inventory.located[node.name].address
    port = dict(inventory.every_endpoint(group, "http"))[address]
    urls = [f"http://{address}:{port}/{page}" for page in pages]
    try:
        return inventory.host(node.name).run(shlex.join(["python3", "-c", FETCH % stretch(RESPONSE_S), *urls]))
    except PrimetimeError:
        return ""


def _check_services(inventory: Inventory, node: NodeSpec) -> Iterator[str]:
    # sshd answers this check, and a server's owner may start it by a socket.
    services = [service for service in list_services(node.groups) if service != "ssh"]
    try:
        units = ask.read(inventory.host(node.name).run, services)
    except PrimetimeError as error:
        yield str(error)
        return
    yield from (_with_remedy(inventory, node, unit) for unit in units if not unit.works)


def _with_remedy(inventory: Inventory, node: NodeSpec, unit: Unit) -> str:
    """The unit's problem, with the step without which it will never start, unless it may still start by itself."""
    topology = inventory.topology
    problem = f"{node.name}: {unit.name} is {unit.why}"
    if unit.state not in ("absent", "down") or node.name in inventory.members:  # an instance installs units as it boots
        return problem
    try:
        system = inventory.host(node.name).run("systemctl is-system-running || true")
    except PrimetimeError:
        return problem
    if system not in ("running", "degraded"):
        return problem
    if unit.state == "absent":
        return NeedsConverge(f"{problem} (run {topology.command('converge')})")
    if not unit.is_enabled:
        return NeedsConverge(f"{problem} (it is not enabled: run {topology.command('converge')})")
    start = f"{topology.command('ssh', node.name)} -- systemctl start {unit.name}"
    return LastingProblem(f"{problem} (start it with {start})")


def _ask_roles(inventory: Inventory) -> Iterator[str]:
    """The problems that `before_next_host` in each role's health.py yields. It takes `hosts` or `inventory`."""
    groups = inventory.topology.all_groups()
    for name in dict.fromkeys(role(group) for group in [*settings_classes(), *groups] if group in groups):
        if not any((place / "roles" / name / "health.py").is_file() for place in search_path()):
            continue
        function = getattr(importlib.import_module(f"roles.{name}.health"), "before_next_host", lambda: ())
        given: dict[str, Any] = dict.fromkeys(inspect.signature(function).parameters, inventory)
        if "hosts" in given:
            nodes = [node for node in inventory.topology.nodes if name in map(role, node.groups)]
            given["hosts"] = {node.name: inventory.host(node.name) for node in nodes}
        try:
            yield from function(**given) or ()
        except PrimetimeError as error:  # a command has failed, perhaps because its service is starting
            yield error.message
