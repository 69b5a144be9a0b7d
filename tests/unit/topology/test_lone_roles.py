"""A role that lacks another on its host still loads, is warned of, and prevents each verdict that it makes untrue."""

from argparse import ArgumentParser
from contextlib import nullcontext
from unittest.mock import Mock

import pytest

from primetime.cli import converge, up
from primetime.converge import ConvergeReport
from primetime.core.terminal.console import Console
from primetime.inventory.selection import Selection
from primetime.inventory.service_health import Health
from primetime.providers.base import Created, PlanOptions, provider_for
from primetime.providers.plan_warnings import plan_warnings
from primetime.shows.flow import vote_flow
from primetime.shows.rehearsal.probe import shipper_problems
from primetime.topology import as_processes, load, parse
from primetime.verify.lone_collectors import with_lone_collectors
from primetime.verify.result import Result
from primetime.verify.run import summarise
from primetime.workflows.data import forget
from primetime.workflows.lifecycle import verify
from tests.support.aws.valid_topology import GOOD as ON_EC2

TOPOLOGY = """\
name: lone
provider: nspawn
image: bookworm
shows: [quiz]
groups:
  edge: {roles: [collector, shipper], count: 1, memory_mb: 384}
  extra: {roles: [%s], count: 1, memory_mb: 384}
  store:
    roles: [zookeeper, hdfs/namenode, hdfs/datanode, hbase/master, hbase/regionserver, hbase/thrift, redis]
    count: 1
    memory_mb: 4096
"""
LONE = TOPOLOGY % "collector"
PASSED = summarise([Result("extra-1", "collector", "is running", True)])


@pytest.mark.parametrize(
    ("roles", "expected"),
    [
        ("collector, shipper, guard, stream", {}),
        ("collector", {"collector without shipper": True}),
        ("shipper", {"shipper without collector": False}),
        ("guard", {"guard without collector and shipper": False}),
        ("stream", {"stream without collector": False}),
        ("collector, guard", {"collector without shipper": True, "guard without shipper": False}),
    ],
)
def test_a_group_is_named_with_its_line_and_what_it_lacks(roles, expected):
    lone = parse(TOPOLOGY % roles, "t.yml").lone_roles
    beginnings = {role.problem.message.partition(", so ")[0]: role.strands_events for role in lone}
    assert beginnings == {f"t.yml:7:18: group extra has {text}": strands for text, strands in expected.items()}
    assert parse(TOPOLOGY % roles + "partial: true\n", "t.yml").lone_roles == ()


def test_a_store_in_an_optional_group_is_missing_until_it_is_chosen():
    text = TOPOLOGY % "redis" + "    optional: true\n"
    [lone] = parse(text, "t.yml").lone_roles
    assert "shipper needs hbase/master, hbase/regionserver, hbase/thrift, which only an optional" in lone.warning
    assert parse(text, "t.yml", with_groups=["store"]).lone_roles == ()


@pytest.mark.parametrize("name", ["demo", "ha", "production"])
def test_a_built_in_topology_has_no_lone_role(name):
    assert load(name).lone_roles == ()


def test_plan_warns():
    topology = parse(LONE, "t.yml")
    for lines in (plan_warnings(topology), provider_for(as_processes(topology)).plan(PlanOptions()).lines):
        assert [line for line in lines if "has collector without shipper" in line]


@pytest.mark.parametrize("command", [up, converge])
def test_up_and_converge_warn_and_go_on(command, tmp_path, monkeypatch, capsys):
    (tmp_path / "lone.yml").write_text(LONE)
    converged = converge.Converged(ConvergeReport(0, 1, (), ()), undeclared=[], lacks_commit="")
    monkeypatch.setattr(up, "up", lambda *_, **__: Created())
    monkeypatch.setattr(converge, "converge", lambda *_, **__: converged)
    command.add(parser := ArgumentParser())
    assert command.run(parser.parse_args(["-t", str(tmp_path / "lone.yml")]), Console(False)) == 0
    assert "group extra has collector without shipper" in capsys.readouterr().out


@pytest.mark.usefixtures("no_local_hosts")
def test_verify_fails_for_a_collector_without_a_shipper(monkeypatch):
    topology = parse(LONE, "t.yml")
    monkeypatch.setattr(verify, "live", lambda _: Mock(topology=topology))
    monkeypatch.setattr(verify, "locator_of", lambda _: Mock(mark_silent_hosts=lambda inventory: inventory))
    monkeypatch.setattr(verify, "changing", lambda *_: nullcontext())
    monkeypatch.setattr(verify, "run_checks", lambda *_, **__: PASSED)
    for selection in (None, Selection(roles=("collector",))):
        [finding] = verify.verify(topology, selection).failed
        assert (finding.node, finding.check) == ("extra-1", "has a shipper on its host")
    assert verify.verify(topology, Selection(roles=("redis",))) == PASSED
    assert with_lone_collectors(PASSED, topology, ["edge-1"]) == PASSED


def test_verify_fails_for_a_scaling_group_before_it_has_a_member():
    topology = parse(ON_EC2.replace("partial: true\n", ""), "t.yml")
    assert [finding.node for finding in with_lone_collectors(PASSED, topology).failed] == ["collector"]


def test_verify_of_a_partial_topology_with_a_store_passes_with_a_note():
    report = with_lone_collectors(PASSED, parse(LONE + "partial: true\n", "t.yml"))
    assert report.verdict.is_proved
    assert report.notes[0].startswith("extra-1 has a collector without a shipper")


@pytest.mark.parametrize(("edge", "state"), [("collector, shipper", "partly"), ("collector", "no")])
def test_status_names_the_host_whose_votes_are_neither_stored_nor_counted(edge, state):
    topology = parse(LONE.replace("collector, shipper", edge), "t.yml")
    metrics = "".join(f'primetime_shipper_lag_seconds{{sink="{sink}"}} 0\n' for sink in ("hbase", "redis"))
    nodes = [Health(node, pages={vote_flow.SHIPPER: metrics}) for node in topology.nodes]
    steps = vote_flow.judge(nodes, topology.all_groups())
    for step in (steps["stored"], steps["counted"]):
        assert step.state == state
        assert "extra-1 has a collector without a shipper" in step.detail


def test_a_probe_that_is_not_stored_names_the_host():
    inventory = Mock(topology=parse(LONE, "t.yml"), down={"edge-1": "is stopped"})
    assert shipper_problems(inventory)[0].startswith("extra-1 has a collector without a shipper")


def test_forget_is_not_proved_while_a_spool_has_no_shipper():
    [verdict] = forget.judge_unshipped_spools(parse(LONE, "t.yml"))
    assert verdict.sentence("forgotten").startswith("not proved: extra-1 has a collector without a shipper")
