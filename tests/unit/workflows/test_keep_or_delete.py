"""Options that decide between keeping and deleting, from the command line to what reaches the hosts."""

import json
from contextlib import nullcontext
from types import SimpleNamespace

import pytest

from primetime.cli import _parser, signal
from primetime.converge.engine import run as engine
from primetime.core.errors import UsageError
from primetime.core.terminal.console import Console
from primetime.drivers.aws.ebs_volumes import Volume
from primetime.drivers.aws.tags import SHIPPED
from primetime.drivers.ssh.site import FOREIGN, FREE, OURS, RELEASED, UNREACHABLE, ReachedServer, Site
from primetime.inventory import backup_keys
from primetime.project.role_matrix import case
from primetime.project.role_matrix.steps import FAILED, OK
from primetime.providers import decommission
from primetime.providers.ec2 import undeclared, up_down
from primetime.providers.ec2.resources.existing import ExistingResource
from primetime.providers.ec2.scaling import orphaned_spools
from primetime.workflows.guards.changing import changing
from tests.support.aws.answers import Answers, services
from tests.support.guarded_cluster import ADMITTED, GuardedCluster, WorkBegins, admit, declaration

with_and_without = pytest.mark.parametrize("is_given", [False, True])


@pytest.fixture
def cluster_on(tmp_path, monkeypatch, capsys, no_local_hosts):
    """Its commands go on behind the guard. `calls` has what servers with these `states` were asked to do."""

    def create(provider, *states):
        cluster = GuardedCluster(provider, tmp_path, monkeypatch, capsys)
        cluster.calls = []

        def call(server, _, function, topology, node, built_in=(), dry=False, **options):
            assert (topology, node) == (cluster.topology.name, server.server.name)
            if not dry:
                cluster.calls.append((function, node, *options.values()))
            return {"deleted": [], "kept": {}, "data": []}

        def survey(site):
            return [
                ReachedServer(server, "", state)
                for server, state in zip(site.servers, states or [OURS] * 2, strict=True)
            ]

        for workflow in ("up", "down", "converge"):
            monkeypatch.setattr(f"primetime.workflows.lifecycle.{workflow}.changing", changing)
        monkeypatch.setattr(Site, "survey", survey)
        monkeypatch.setattr(ReachedServer, "call", call)
        monkeypatch.setattr(backup_keys, "keep_copy", lambda _: cluster.calls.append("save the key of the backups"))
        return cluster

    return create


@with_and_without
@pytest.mark.parametrize(("other", "code"), [(FREE, 0), (FOREIGN, 3), (UNREACHABLE, 3)])
def test_down_tells_only_its_own_servers_whether_to_purge(cluster_on, is_given, other, code):
    cluster = cluster_on("ssh", OURS, other)
    cluster.run(["down", "--yes", *["--purge"] * is_given])
    steps = [*["save the key of the backups"] * is_given, ("stop_clients", "cache-1"), ("release", "cache-1", is_given)]
    assert (cluster.calls, cluster.exit_code) == (steps, code)


@with_and_without
def test_only_purge_reaches_the_data_of_a_released_server_and_only_of_the_named_one(cluster_on, is_given):
    cluster, words = cluster_on("ssh", RELEASED, RELEASED), ["down", "--yes", "--node=cache-2", *["--purge"] * is_given]
    assert len(cluster.run([*words, "--dry-run"])["would_remove"]) == is_given
    cluster.run(words)
    assert cluster.calls == [("stop_clients", "cache-2"), ("release", "cache-2", True)] * is_given


@with_and_without
@pytest.mark.parametrize("provider", ["nspawn", "ssh", "ec2"])
def test_each_provider_gives_up_a_last_copy_only_with_purge(cluster_on, monkeypatch, provider, is_given):
    def leave(_, names, progress, purge=False):
        admit(cluster.calls.append((list(names), purge)))

    cluster = cluster_on(provider)
    monkeypatch.setattr(decommission, "leave", leave)
    monkeypatch.setattr(undeclared, "remove", lambda _, *arguments: leave(*arguments))
    cluster.run(["down", "--yes", "--node=cache-2", *["--purge"] * is_given])
    assert cluster.calls == [(["cache-2"], is_given)]


@pytest.mark.parametrize("options", [[], ["--purge"], ["--dry", "--purge"]])
def test_pyinfra_is_told_to_purge_or_to_change_nothing_only_on_request(cluster_on, monkeypatch, tmp_path, options):
    cluster, file = cluster_on("ssh"), tmp_path / "words"
    runner = SimpleNamespace(stdin=file.open("w"), stdout=iter(admit, None))
    monkeypatch.setattr(engine, "start_runner", lambda: nullcontext(engine.Runner(runner, None)))
    assert cluster.run(["converge", *options]) == ADMITTED
    assert [word for word in json.loads(file.read_text()) if word in ("--dry", "--purge")] == options


@with_and_without
@pytest.mark.parametrize("tags", [{}, {SHIPPED: "yes"}])
def test_down_on_ec2_passes_a_spool_with_events_only_with_leave_spools(cluster_on, monkeypatch, is_given, tags):
    cluster, members = cluster_on("ec2"), [SimpleNamespace(id="i-1", state="InService", protected=False)]
    groups = declaration("ec2")["groups"]
    groups["collector"]["roles"].append("guard")
    cluster.declare(groups=groups)
    group = ExistingResource(
        "group", "collector", "g", extra=SimpleNamespace(name="g", members=members, tags={}, desired=1, suspended=())
    )
    scaling = SimpleNamespace(update_auto_scale_group=Answers(None), list_auto_scale_group_members=Answers([]))
    aws = services(Answers({}), scaling=scaling)
    aws.ec2.region_name = "eu-central-1"
    monkeypatch.setattr(up_down, "services", lambda _: aws)
    monkeypatch.setattr(up_down.lock, "require_free", lambda *words: cluster.calls.append(words[-1]))
    monkeypatch.setattr(up_down, "find", lambda *_: {group.key: group})
    monkeypatch.setattr(orphaned_spools, "list_orphans", lambda *_: [Volume("vol-1", "a", "available", tags)])
    monkeypatch.setattr(up_down, "Remover", admit)
    outcome = cluster.run(["down", "--yes", "--purge", *["--leave-spools"] * is_given])
    assert outcome == ADMITTED if is_given or tags else "not stored yet (vol-1)" in outcome
    assert cluster.calls == ["save the key of the backups", "rehearsal"]
    assert bool(scaling.update_auto_scale_group.calls) == bool(tags and not is_given)  # the drain


@pytest.mark.parametrize("provider", ["nspawn", "processes"])
def test_up_takes_the_hosts_of_another_file_only_with_take_over(cluster_on, monkeypatch, tmp_path, provider):
    cluster = cluster_on(provider)
    for function in ("local.hosts.count_resizes", "local.hosts.up", "processes.nodes.up"):
        monkeypatch.setattr(f"primetime.providers.{function}", admit)
    (tmp_path / "made-from.json").write_text(json.dumps({"file": __file__}))
    assert [cluster.run(["up", *options]) for options in ([], ["--take-over"])] == ["other_cluster", ADMITTED]


@with_and_without
@pytest.mark.parametrize("has_failed", [False, True])
def test_validate_keeps_only_the_host_of_a_failed_role(monkeypatch, tmp_path, is_given, has_failed):
    monkeypatch.setattr(case.Case, "folder", tmp_path / "case")
    monkeypatch.setattr(case, "_STEPS", {"verify": Answers((FAILED if has_failed else OK, []))})
    monkeypatch.setattr(case, "destroy", destroy := Answers((OK, [])))
    outcome = case.run(case.Case("redis", "bookworm"), len, is_given, bool)
    assert outcome.kept == (not destroy.calls) == (is_given and has_failed)


@with_and_without
def test_signal_mark_replaces_a_file_only_with_overwrite_and_never_its_input(monkeypatch, tmp_path, is_given):
    monkeypatch.setattr("primetime.shows.signal.dependencies.ensure_ffmpeg", admit)
    monkeypatch.chdir(tmp_path)
    for target in ("in.wav", "out.wav"):
        (tmp_path / target).touch()
        words = ["signal", "mark", "quiz", "in.wav", target, *["--overwrite"] * is_given]
        with pytest.raises(WorkBegins if is_given and target == "out.wav" else UsageError):
            signal.run(_parser(words).parse_args(words), Console())
