"""Ordinary edits of a cluster are stopped at any moment, and then kept or undone. The printed advice leads on.

`EDITED_STORES=3000` tries more seeds.
"""

import os
import random
from contextlib import suppress
from copy import deepcopy

import pytest

from primetime.inventory.records import member_record, open_steps
from primetime.topology.membership import GROUPS
from tests.support import seeds
from tests.support.edited_store.commands import Commands
from tests.support.edited_store.converge import STARTED
from tests.support.edited_store.hosts import DATANODE
from tests.support.edited_store.operator import Interrupted, Operator

pytestmark = pytest.mark.merge

QUORUM = ["zookeeper", "hdfs/journalnode"]
MASTER = ["hdfs/namenode", "hbase/master"]
STORE = ["hdfs/datanode", "hbase/regionserver", "hbase/thrift"]
EDGE = ["collector", "shipper"]
SHAPES = {
    "apart": {"qa": QUORUM, "qb": QUORUM, "qc": QUORUM, "ma": MASTER, "mb": MASTER, "sa": STORE, "sb": STORE},
    "shared": {"sa": QUORUM + STORE, "sb": QUORUM + STORE, "sc": QUORUM + STORE, "ma": MASTER, "mb": MASTER},
    "five": {f"q{name}": QUORUM for name in "abcde"} | {"ma": MASTER, "mb": MASTER, "sa": STORE, "sb": STORE},
}
OTHERS = {"ea": EDGE, "eb": EDGE, "cache": ["redis"]}
MEMBERS = (*QUORUM, "hdfs/namenode")
FAULTS = ("is killed", "is killed", "install", "start")
CREATED = {}  # shape → its hosts after the first converge
SEEDS = int(os.environ.get("EDITED_STORES", 40))


def without(groups, *names):
    return {name: roles for name, roles in groups.items() if name not in names}


def list_edits(groups):
    """By kind, the declarations that add, remove or replace a host, or move its members to another."""
    edits = {"replace": [], "move": [], "add": [], "remove": []}
    quorum = [name for name, roles in groups.items() if "zookeeper" in roles]
    for name, roles in groups.items():
        edits["replace"].append(without(groups, name) | {"new": roles})
        members = [role for role in roles if role in MEMBERS]
        rest = [role for role in roles if role not in MEMBERS]
        if members:
            edits["move"].append(groups | {name: rest or ["base"], "new": members})
        if members and not set(members) & set(groups["ea"]):
            edits["move"].append(groups | {name: rest or ["base"], "ea": groups["ea"] + members})
        if rest:
            edits["add"].append(groups | {"new": rest})
    edits["add"].append(groups | {"new": QUORUM, "newer": QUORUM})
    edits["remove"].append(without(groups, "eb"))
    if len(quorum) > 3:
        edits["remove"].append(without(groups, *quorum[-2:]))
    if "sc" in groups:
        edits["remove"].append(without(groups, "sc") | {"ea": groups["ea"] + QUORUM})
    return edits


def count(commands, groups):
    commands.groups = groups
    return {group: len(commands.topology.in_group(group)) for group in (*GROUPS, DATANODE)}


def create(commands, operator, shape):
    groups = SHAPES[shape] | OTHERS
    if shape not in CREATED:
        operator.apply(groups)
        CREATED[shape] = commands.hosts
    commands.hosts = deepcopy(CREATED[shape])
    operator.roles_of = dict(groups)


def count_moments(commands, operator, edited):
    """The number of changes that the edit makes if nothing stops it."""
    saved, roles_of = deepcopy(commands.hosts), dict(operator.roles_of)
    operator.apply(edited)
    moments = commands.hosts.moments - saved.moments
    assert commands.hosts.violations == [], operator
    commands.hosts, operator.roles_of = saved, roles_of
    operator.typed.clear()
    return moments


def require_declared(commands, operator):
    topology = commands.topology
    assert commands.hosts.violations == [], operator
    assert (commands.undeclared, open_steps.describe(topology)) == ([], []), operator
    for group in STARTED:
        declared = {node.name for node in topology.in_group(group)}
        assert set(commands.hosts.working(group)) == declared, f"{group}\n{operator}"
        if group in GROUPS:
            assert set(member_record.read(topology).members[group]) == declared, operator
            assert all(set(commands.hosts.by_name[name].service(group).loaded) == declared for name in declared), (
                operator
            )
    assert (commands.run("converge"), commands.operations) == ((True, ""), 0), operator


@pytest.mark.parametrize("number", range(SEEDS))
def test_an_edit_that_is_stopped_anywhere_can_be_ended_or_undone(monkeypatch, number):
    chance = random.Random(f"{seeds.seed} {number}")
    shape = chance.choice(sorted(SHAPES))
    original = SHAPES[shape] | OTHERS
    edited = chance.choice(list_edits(original)[chance.choice(("replace", "replace", "move", "add", "remove"))])
    fault, is_undone = chance.choice(FAULTS), chance.random() < 0.5
    commands = Commands(monkeypatch)
    operator = Operator(commands)
    create(commands, operator, shape)
    before, after = count(commands, original), count(commands, edited)
    commands.hosts.fewest = {group: min(before[group], after[group]) - 1 for group in GROUPS}
    commands.hosts.fewest[DATANODE] = 2

    if fault == "is killed":
        moments = count_moments(commands, operator, edited)
        commands.hosts.moments_left = chance.randint(1, moments)
    else:
        commands.new_hosts_fail_to = fault
    operator.gives_up_at_a_failure = True
    with suppress(Interrupted):
        operator.apply(edited)

    commands.hosts.moments_left, commands.new_hosts_fail_to = None, ""
    operator.gives_up_at_a_failure = False
    if is_undone:
        operator.given_up = {name for name, host in commands.hosts.by_name.items() if host.fails_to}
    operator.apply(original if is_undone else edited)
    require_declared(commands, operator)
