"""The refusals, and the order of steps, that stand before the system of a host is deleted for a newer one."""

from dataclasses import dataclass, field, replace
from unittest.mock import Mock

import pytest

from primetime.converge.removal import record
from primetime.core.errors import NotAsDeclared, PrimetimeError
from primetime.inventory.model import Inventory
from primetime.inventory.only_copies import OnlyCopy, OnlyCopyAtRisk
from primetime.inventory.records import app_release
from primetime.maintenance import handover, health, maintain, replacement, silences
from primetime.topology import NodeSpec, Topology, load
from tests.support.steps import Refused, Steps

FIRST = NodeSpec("one-1", ("base", "collector", "shipper", "warehouse"), 512)
SECOND = replace(FIRST, name="one-2")
# A part of each script that a host runs → the name of its step.
SCRIPTS = {"pg_dumpall": "dump", "systemctl stop": "stop", "*.sealed": "look at the spool", "systemctl start": "start"}


@dataclass
class Machines:
    """Two hosts that are behind. `answers` has the output of a step's script."""

    steps: Steps
    topology: Topology
    behind: list[str] = field(default_factory=lambda: [FIRST.name, SECOND.name])
    turn: str = ""
    answers: dict[str, str] = field(default_factory=dict)
    unkept: tuple[OnlyCopy, ...] = ()
    problem: str = ""
    problem_of_new_host: str = ""

    def inventory(self) -> Inventory:
        return Inventory(self.topology, {}, "", ())

    def list_behind(self) -> list[str]:
        return list(self.behind)

    def read_turn(self) -> str:
        return self.turn

    def write_turn(self, node: NodeSpec, has_begun: bool) -> None:
        self.steps.note("begin turn" if has_begun else "end turn")
        self.turn = node.name if has_begun else ""

    def prepare(self, inventory: Inventory, node: NodeSpec, roles: record.Record) -> list[OnlyCopy]:
        self.steps.note("prepare")
        return list(self.unkept)

    def discard(self, node: NodeSpec) -> None:
        self.steps.note("discard")
        self.behind.remove(node.name)

    def complete(self, node: NodeSpec) -> None:
        self.steps.note("complete")
        self.problem = self.problem_of_new_host

    def run(self, script: str, *_: object) -> str:
        name = next((name for part, name in SCRIPTS.items() if part in script), "read")
        self.steps.note(name)
        return self.answers.get(name, "")

    def replace_all(self, purge: bool = False) -> list[str]:
        return replacement.replace_all(self, lambda _: None, self.steps.function("before_host"), purge)


@pytest.fixture
def machines(monkeypatch: pytest.MonkeyPatch) -> Machines:
    steps = Steps(monkeypatch)
    machines = Machines(steps, replace(load("demo"), nodes=(FIRST, SECOND)))
    monkeypatch.setattr(Inventory, "host", lambda *_: Mock(run=machines.run))
    monkeypatch.setattr(Inventory, "settings", lambda *_: {})
    monkeypatch.setattr(health, "find_problems", lambda _: iter([health.LastingProblem(machines.problem)]))
    steps.replace(handover, "find_leaders", [])
    steps.replace(silences, "silence", "")
    steps.replace(replacement, "drain")
    steps.replace(maintain, "hand_over_all")
    return machines


def test_a_host_is_discarded_after_all_its_steps_and_the_next_one_after_it_serves(machines: Machines) -> None:
    order = ["prepare", "before_host", "begin turn", "drain", "hand_over_all", "stop", "look at the spool", "dump"]
    order += ["discard", "complete", "end turn"]
    assert machines.replace_all() == [FIRST.name, SECOND.name]
    assert machines.steps.among(*order) == order * 2


@pytest.mark.parametrize("step", ["prepare", "before_host", "drain", "hand_over_all", "stop", "dump"])
def test_a_host_stays_if_a_step_fails(machines: Machines, step: str) -> None:
    machines.steps.refused = step
    with pytest.raises(Refused):
        machines.replace_all()
    assert (len(machines.behind), machines.turn) == (2, "")


def test_a_host_with_events_in_its_spool_serves_again(machines: Machines) -> None:
    machines.answers["look at the spool"] = "a.sealed"
    with pytest.raises(PrimetimeError, match="one-1 still has events"):
        machines.replace_all()
    assert machines.steps.among("discard", "start") == ["start"]


@pytest.mark.usefixtures("no_local_hosts")
@pytest.mark.parametrize("kind", ["files", "log lines"])
def test_a_host_with_an_only_copy_is_replaced_only_with_purge(machines: Machines, kind: str) -> None:
    machines.unkept = (OnlyCopy(kind),) * (kind == "files")
    machines.steps.replace(replacement.last_lines, "send", [OnlyCopy(kind)] * (kind == "log lines"))
    with pytest.raises(OnlyCopyAtRisk, match=f"replacing one-1 would delete the only copy of {kind}: add --purge"):
        machines.replace_all()
    assert machines.steps.among("stop", "discard") == []
    assert machines.replace_all(purge=True) == [FIRST.name, SECOND.name]


def test_a_host_with_an_undeclared_role_stays(machines: Machines) -> None:
    machines.answers["read"] = '{"format": 1, "roles": {"redis": {}}, "left": {}, "spool": ""}'
    with pytest.raises(NotAsDeclared, match="still has the role redis"):
        machines.replace_all()
    assert len(machines.behind) == 2


def test_a_host_of_the_app_stays_without_a_build_for_the_new_release(machines: Machines) -> None:
    machines.topology = replace(machines.topology, nodes=(FIRST, replace(SECOND, groups=("app",))))
    machines.steps.replace(app_release, "lacks_build", True)
    with pytest.raises(NotAsDeclared, match="no build"):
        machines.replace_all()
    assert len(machines.behind) == 2


def test_no_host_of_a_degraded_cluster_is_discarded(machines: Machines) -> None:
    machines.problem = "a block has one copy"
    with pytest.raises(PrimetimeError, match="no further host was replaced, and the cluster is degraded"):
        machines.replace_all()
    assert len(machines.behind) == 2


def test_the_turn_of_a_new_host_lasts_until_it_serves(machines: Machines) -> None:
    machines.problem_of_new_host = "it does not answer"
    with pytest.raises(PrimetimeError, match="degraded"):
        machines.replace_all()
    assert (machines.behind, machines.turn) == ([SECOND.name], FIRST.name)


@pytest.mark.parametrize(("behind", "first"), [(["one-1"], "complete"), (["one-1", "one-2"], "start")])
def test_an_interrupted_host_serves_before_another_one_stops(machines: Machines, behind: list[str], first: str) -> None:
    machines.turn = SECOND.name
    machines.behind = behind
    machines.replace_all()
    assert machines.steps.among(first, "drain")[0] == first
