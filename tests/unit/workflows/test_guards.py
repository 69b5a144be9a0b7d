"""Walks the table of commands: every action, on each provider, against each guard."""

import json
from contextlib import nullcontext, suppress

import pytest

from primetime.cli import _parser
from primetime.core import notices
from primetime.core.errors import Interrupted, NotAsDeclared
from primetime.core.guards.refusals import EmptySelector, Refusal
from primetime.inventory.records import history
from primetime.inventory.selection import Selection
from primetime.topology import load
from primetime.workflows.commands import COMMANDS, NEEDS_HOSTS, POLICIES, action_of
from primetime.workflows.guards.changing import changing
from primetime.workflows.guards.policy import Effect, Lock
from primetime.workflows.lifecycle.converge import converge
from primetime.workflows.lifecycle.down import plan_down, remove_nodes
from primetime.workflows.lifecycle.up import creating
from tests.support.actions import ACTIONS, guards_of, with_each_selector, words_of
from tests.support.guarded_cluster import ADMITTED, NAME, GuardedCluster, admit
from tests.support.released_surface import parsers, subparsers

pytestmark = pytest.mark.merge

PROVIDERS = ("nspawn", "processes", "ssh", "ec2")
LOCAL = PROVIDERS[:2]
ONLY_ON = {"demo": LOCAL, "demo reset": LOCAL, "scale": ("ec2",), "converge --purge": ("nspawn", "ssh")}
ONLY_ON["down --keep-data"] = LOCAL
ONLY_ON["up --prepare"] = (*LOCAL, "ec2")  # for servers, it only fills this machine's cache
CHANGING = [action for action in ACTIONS if "reads" not in guards_of(action)]
# Values that choose nothing to change, or whose empty form means one default thing and never all.
NO_SELECTORS = {
    *("topology", "provider", "updates", "seed", "expires", "region", "size", "subnet", "markdown", "save", "junit"),
    *("command", "parallel", "port", "share", "public", "scale", "within", "batch", "connections", "wait", "runs"),
    *("generators", "check", "to", "source", "since", "sheet", "files", "tar", "version", "keep", "keep_days", "at"),
    *("members", "seconds", "reason", "poll", "grace", "timeout", "output", "ahead", "round"),
    *("demo also", "rehearse show", "rehearse choice", "archive show", "restore place", "restore of"),
    *("exec excepted", "patch excepted"),  # released as "leave none out", so it only warns
    *("audience file", "desk", "producer", "watcher", "withdraw"),
}


@pytest.fixture
def cluster(request, tmp_path, monkeypatch, capsys, no_local_hosts):
    yield GuardedCluster(getattr(request, "param", "nspawn"), tmp_path, monkeypatch, capsys)
    notices.listen(lambda _: None)


everywhere = pytest.mark.parametrize("cluster", PROVIDERS, indirect=True)


def possible_on(provider):
    actions = [action for action in POLICIES if provider in ONLY_ON.get(action, PROVIDERS)]
    return [action for action in actions if provider != "processes" or action not in NEEDS_HOSTS]


def attempt(cluster, action):
    """An action with a lock runs as its command. For the others the guard is asked, since nothing else can lock."""
    if "lock" in guards_of(action):
        return cluster.run(words_of(action))
    try:
        with changing(cluster.topology, action):
            return ADMITTED
    except Refusal as refusal:
        return refusal.code


def not_admitted(cluster):
    outcomes = {action: attempt(cluster, action) for action in possible_on(cluster.provider)}
    return {action: outcome for action, outcome in outcomes.items() if outcome != ADMITTED}


def having(cluster, guards, outcome):
    return {action: outcome for action in possible_on(cluster.provider) if guards_of(action) & set(guards.split())}


def test_every_action_of_the_parser_has_a_policy():
    for words, parser in (pair for verb in COMMANDS for pair in parsers(verb)):
        if not (subparsers(parser) and subparsers(parser).required):
            positionals = [action for action in parser._actions if action.dest == "what" and action.choices]
            assert {f"{words} {choice}" for action in positionals for choice in action.choices} <= POLICIES.keys()
            assert words in POLICIES or positionals, f"add {words} to workflows/commands.py"


@pytest.mark.parametrize("action", POLICIES)
def test_the_table_states_the_effect_of_each_action(action):
    [effect] = guards_of(action) & {"reads", "destroys"} or ["changes"]
    assert POLICIES[action].effect is Effect(effect), "describe it in tests/support/actions.py"
    if action in ACTIONS:
        assert action_of(_parser(words_of(action)).parse_args(words_of(action))) == action


@everywhere
def test_with_the_lock_held(cluster):
    expected = having(cluster, "lock", "locked")
    if cluster.provider == "ec2":
        del expected["rehearse"]
    with cluster.lock("converge"):
        assert not_admitted(cluster) == expected


def test_nothing_that_only_reads_takes_a_lock():
    assert {policy.lock for policy in POLICIES.values() if policy.effect is Effect.READS} == {Lock.NONE}


@everywhere
def test_a_dry_run_does_not_block_a_repair(cluster):
    with changing(cluster.topology, "up", dry=True), cluster.lock("up"):
        pass


@everywhere
def test_on_air_without_any_key(cluster):
    cluster.declare(on_air=True)
    refused = having(cluster, "stops", "on_air")
    assert not_admitted(cluster) == refused
    assert [action for action in refused if cluster.run([*words_of(action), "--during-show"]) != ADMITTED] == []


@pytest.mark.parametrize("on_air", [False, True])
@pytest.mark.parametrize("options", [[], ["--apply"]])
def test_a_recount_warns_on_air_that_it_pauses_the_counts(cluster, monkeypatch, on_air, options):
    monkeypatch.setattr("primetime.workflows.data.ledger.live", admit)
    cluster.declare(on_air=on_air)
    assert cluster.run(["ledger", "reconcile", *options]) == ADMITTED
    assert ("live counts stand still" in cluster.stderr) == on_air


@everywhere
def test_a_file_that_lacks_the_recorded_show_is_refused_too(cluster):
    cluster.declare(on_air=True)
    cluster.apply()
    cluster.declare()
    ending_the_show = {
        action: "on_air" for action in possible_on(cluster.provider) if POLICIES[action].applies_checkout
    }
    assert not_admitted(cluster) == having(cluster, "stops", "on_air") | ending_the_show


@everywhere
def test_protected_data_stays_until_a_topology_without_the_key_is_applied(cluster):
    refused = having(cluster, "data", "data_protected")
    cluster.declare(protect_data=True)
    assert {action: attempt(cluster, action) for action in refused} == refused
    cluster.apply()
    cluster.declare()
    assert not_admitted(cluster) == refused
    assert (
        cluster.run(["down", "--yes", "--purge", "--take-over", "--during-show", "--leave-spools"]) == "data_protected"
    )
    cluster.apply()
    assert {attempt(cluster, action) for action in refused} == {ADMITTED}


def test_a_second_file_of_the_same_name_destroys_nothing(cluster):
    cluster.file.with_name("made-from.json").write_text(json.dumps({"file": __file__}))
    creating = dict.fromkeys(("up", "up --prepare", "demo", "down --keep-data"), "other_cluster")
    refused = having(cluster, "lock", "not_confirmed") | having(cluster, "destroys", "other_cluster") | creating
    assert not_admitted(cluster) == refused
    assert cluster.run(["converge", "--yes"]) == "not_confirmed" and "--accept other-file" in cluster.stderr
    assert cluster.run(["converge", "--accept", "other-file"]) == ADMITTED and "the same name" in cluster.stderr


@pytest.mark.parametrize("cluster", ["ec2"], indirect=True)
def test_under_a_freeze(cluster):
    cluster.frozen.append(f"{NAME}-collector")
    assert not_admitted(cluster) == having(cluster, "stops", "frozen")


@everywhere
def test_from_an_old_checkout(cluster):
    cluster.apply_another_commit()
    refused = having(cluster, "commit", "checkout_behind")
    assert not_admitted(cluster) == refused
    for action in refused:
        option = "--hotfix" if action.split()[0] in ("up", "converge", "roll", "app") else "--allow-behind"
        assert cluster.run([*words_of(action), option]) == ADMITTED, action


@pytest.mark.parametrize("cluster", LOCAL, indirect=True)
def test_a_demo_is_exempt(cluster):
    cluster.apply("demo")
    cluster.apply_another_commit()
    assert not_admitted(cluster) == {}


@pytest.mark.parametrize("value", ["", " \t", ","])
def test_an_empty_selector_is_refused_before_the_command_runs(cluster, value, monkeypatch):
    for action in CHANGING:
        monkeypatch.setattr(f"primetime.cli.{action.split()[0]}.run", admit)
        lines = list(with_each_selector(action, value))
        assert len(lines) == len(POLICIES[action].selectors), action
        for words in lines:
            assert (cluster.run(words), cluster.exit_code) == ("empty_selector", 2), words
    for option in (f"--node={value}", f"--no={value}"):
        assert cluster.run(["down", option, "--yes"]) == "empty_selector"


def test_no_value_of_a_changing_action_is_overlooked():
    overlooked = set()
    for action in CHANGING:
        verb = action.split()[0]
        selectors = {name for policy in COMMANDS[verb].actions.values() for name in policy.selectors}
        for parser in (parser for words, parser in parsers(verb) if action.startswith(words)):
            values = {option.dest for option in parser._actions if option.nargs != 0 and not option.choices}
            overlooked |= {f"{verb} {name}" for name in values - selectors - NO_SELECTORS}
    assert overlooked - NO_SELECTORS == set()


def test_an_empty_topology_is_not_the_default_one(cluster, monkeypatch):
    monkeypatch.setattr("primetime.drivers.nspawn.leftovers.networks", lambda: ["demo"])
    monkeypatch.setattr("primetime.drivers.vagrant.containers.topologies", list)
    assert cluster.run(["down", "--yes", "-t", ""]) != ADMITTED and cluster.exit_code == 2


@pytest.mark.parametrize("nodes", [[], [""], ["cache-1", " "], ""])
def test_a_program_cannot_select_nothing_either(cluster, nodes):
    for workflow, selection in ((remove_nodes, nodes), (plan_down, nodes), (converge, Selection(tuple(nodes)))):
        with pytest.raises(EmptySelector):
            workflow(cluster.topology, selection)


def test_every_change_is_in_the_history_and_no_dry_run_is(cluster, monkeypatch):
    monkeypatch.setattr("primetime.workflows.guards.history_entry.SEND_TIMEOUT_S", 600)
    for action in CHANGING:
        monkeypatch.setattr(f"primetime.cli.{action.split()[0]}.run", lambda _, console: console.print("done") or 0)
        before = len(history.read(cluster.topology))
        if "destroys" in guards_of(action):
            assert cluster.run([*words_of(action), "--dry-run"]) == ADMITTED, action
        assert cluster.run(words_of(action)) == ADMITTED
        assert len(history.read(cluster.topology)) - before == ("untraced" not in guards_of(action)), action


def test_a_workflow_can_call_another_and_leaves_one_entry(cluster, monkeypatch):
    monkeypatch.setattr("primetime.workflows.guards.history_entry.SEND_TIMEOUT_S", 600)
    with suppress(NotAsDeclared), changing(cluster.topology, "demo"), changing(cluster.topology, "converge"):
        raise NotAsDeclared("a check has failed")
    assert [(entry.command, entry.exit_code) for entry in history.read(cluster.topology)] == [("demo (Python)", 3)]


@pytest.mark.parametrize("parent", ["drill", "stage", "validate", "restore --drill", "backup"])
def test_the_lock_stays_free_for_child_commands(cluster, parent):
    with changing(cluster.topology, parent):
        assert not (cluster.file.parent / "lock").exists()


@pytest.mark.parametrize(
    ("verb", "hint"),
    [
        ("status", ""),
        ("converge", ": run the same command again to continue"),
        ("up", "to delete the unfinished cluster"),
    ],
)
def test_ctrl_c_offers_down_only_for_an_unfinished_first_creation(cluster, verb, hint, monkeypatch):
    def raise_interrupt(*_):
        with creating(cluster.topology) if verb == "up" else nullcontext():
            raise KeyboardInterrupt

    monkeypatch.setattr(f"primetime.cli.{verb}.run", raise_interrupt)
    assert (cluster.run([verb]), cluster.exit_code) == ("interrupted", 130)
    assert cluster.stderr.endswith(f"{hint or 'interrupted'}\n") and "--yes" not in cluster.stderr
    monkeypatch.setattr("primetime.providers.driver_provider.remembered", lambda _: "nspawn")
    cluster.run([verb])
    assert " down " not in cluster.stderr


def test_ctrl_c_advises_no_repetition_if_the_change_has_its_own_next_step(cluster, monkeypatch):
    def raise_interrupt(*_):
        raise Interrupted("continue with --resume")

    monkeypatch.setattr("primetime.cli.converge.run", raise_interrupt)
    assert (cluster.run(["converge"]), cluster.exit_code) == ("interrupted", 130)
    assert cluster.stderr.endswith("interrupted: continue with --resume\n")


def test_an_optional_group_is_added_only_after_the_guard(cluster):
    cache = {"roles": ["redis"], "memory_mb": 1024, "count": 1}
    cluster.declare(groups={"cache": cache, "extra": {**cache, "optional": True}})
    with cluster.lock("converge"):
        assert [cluster.run([verb, "--with", "extra"]) for verb in ("up", "demo")] == ["locked", "locked"]
    assert len(load(str(cluster.file)).nodes) == 1
    assert cluster.run(["up", "--with", "extra"]) == ADMITTED
    assert len(load(str(cluster.file)).nodes) == 2
