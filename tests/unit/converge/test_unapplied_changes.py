"""`plan` names the settings and files that differ from the last converge, by the cluster's record."""

from dataclasses import replace

import pytest

from primetime.cli import markdown
from primetime.converge.engine.recording import Recording
from primetime.converge.engine.report import ConvergeReport, Failure
from primetime.inventory import standing_notes
from primetime.inventory.records import converge_record, datanode_removal
from primetime.project.project_checks import declarations
from primetime.providers.base import Plan, provider_for
from primetime.providers.local import state as local_state
from primetime.providers.plan_warnings import plan_warnings
from primetime.workflows.credentials.secrets import set_secret
from primetime.workflows.lifecycle.converge import _list_new_notes
from primetime.workflows.lifecycle.unapplied_changes import with_unapplied_changes
from tests.support.settings_files import declare

GROUPS = {"cache": "redis", "edge": "collector"}


@pytest.fixture
def state(tmp_path, monkeypatch):
    """The folder of an existing local cluster."""
    monkeypatch.setattr(local_state, "state_folder", lambda _: tmp_path / "state")
    (tmp_path / "state").mkdir()
    return tmp_path / "state"


def converge(topology, limit=(), failed=()):
    recording = Recording(topology, limit)
    recording.begin()
    recording.end(ConvergeReport(0, 0, (), tuple(Failure(host, "Redis | Start", "") for host in failed)))


def plan(topology):
    return with_unapplied_changes(Plan(steps=[], lines=["no changes"]), provider_for(topology))


def test_settings_keys_and_files_are_named_until_they_are_converged(project, state):
    project.write("templates/redis/redis.conf.j2", "old")
    converge(declare(project, GROUPS, {"all": {"colours": {"red", "blue"}}}, settings={"base_journal_burst": 5}))
    project.write("templates/redis/redis.conf.j2", "new")
    project.write("README.md", "no input")
    files = {"cache": {"redis_maxmemory_mb": 48, "db_password": "hunter2"}}
    edited = declare(project, GROUPS, files, settings={"base_journal_burst": 6}, shows=["a", "b"])
    planned = plan(edited)
    *lines, advice = planned.lines
    assert lines == [
        "no hosts to change",
        "these differ from the last converge:",
        "  setting base_journal_burst: 5 -> 6",
        "  setting db_password: added (on cache-1)",
        "  setting redis_maxmemory_mb: default -> 48",
        "  key shows: changed",
        "  file group_data/cache.py: added",
        "  file templates/redis/redis.conf.j2: changed",
    ]
    assert advice.endswith("--dry-run") and not (planned.steps or planned.is_blocked)
    assert "no hosts to change" in markdown.report("Plan", 0, [], planned.details)
    converge(edited)
    assert plan(edited).lines == ["no changes"]
    assert "hunter2" not in str(converge_record.read(edited))


def test_a_new_secret_is_named_until_its_hosts_are_converged(project, state):
    converge(topology := declare(project, GROUPS, {}))
    set_secret(topology, "redis_controller", "a-new-password")
    assert "  secret redis_controller: changed (on cache-1)" in plan(topology).lines
    converge(topology)
    assert plan(topology).lines == ["no changes"]


@pytest.mark.parametrize(("role", "is_named"), [("monitoring", True), ("redis", False)])
def test_a_folder_with_only_alerts_is_named_if_the_cluster_has_monitoring(project, state, role, is_named):
    project.write("roles/trial/alerts.py", "ALERTS = ()")
    converge(topology := declare(project, {"watch": role}, {}))
    project.write("roles/trial/alerts.py", "ALERTS = []")
    assert ("  file roles/trial/alerts.py: changed" in plan(topology).lines) == is_named


def test_a_second_converge_does_not_write_the_record(project, state, monkeypatch):
    converge(topology := declare(project, GROUPS, {}))
    written = []
    monkeypatch.setattr(local_state.LocalState, "write", lambda *call: written.append(call))
    converge(topology)
    assert written == []


@pytest.mark.parametrize("options", [{"limit": ["cache-1"]}, {"failed": ["edge-1"]}])
def test_a_host_that_was_left_out_or_has_failed_still_differs(project, state, options):
    converge(declare(project, GROUPS, {}))
    converge(edited := declare(project, GROUPS, {}, settings={"base_journal_burst": 6}), **options)
    assert "  setting base_journal_burst: default -> 6 (on edge-1)" in plan(edited).lines


def test_an_interrupted_converge_is_named_also_after_the_edit_is_undone(project, state):
    converge(original := declare(project, GROUPS, {}))
    Recording(declare(project, GROUPS, {}, settings={"base_journal_burst": 6}), ()).begin()
    assert "the last converge did not finish on cache-1, edge-1" in plan(original).lines
    converge(original)
    assert plan(original).lines == ["no changes"]


def test_an_open_step_is_named_also_after_its_edit_is_undone(project, state):
    store = {"store": "zookeeper hdfs/namenode hdfs/datanode", "extra": "hdfs/datanode"}
    converge(topology := declare(project, store, {}))
    datanode_removal.begin(topology, "extra-1")
    verdict, warning = plan(topology).lines
    assert verdict == "no hosts to change"
    assert warning.startswith("warning: a step is open: hdfs/datanode leaves extra-1")
    datanode_removal.end(topology)
    assert plan(topology).lines == ["no changes"]


@pytest.mark.parametrize("record", ["", "{", '{"format": 1, "inputs": "AAAA"}', '{"format": 2}'])
def test_without_a_readable_record_nothing_is_called_unchanged(project, state, record):
    (state / "records").mkdir()
    (state / "records" / converge_record.NAME).write_text(record)
    planned = plan(declare(project, GROUPS, {}))
    assert planned.lines[0] == "no hosts to change" and "settings and files were not compared" in planned.lines[1]
    assert planned.details["unapplied"]["not_compared"] == ["cache-1", "edge-1"]


def test_a_cluster_that_does_not_exist_has_nothing_to_compare(project, state):
    state.rmdir()
    assert plan(declare(project, GROUPS, {})).lines == ["no changes"]


def test_a_standing_note_is_printed_until_a_converge_has_had_it_and_always_by_check(project, state, monkeypatch):
    monkeypatch.setattr(standing_notes, "may_serve_audience", lambda _: True)

    def printed_notes(topology):
        planned = with_unapplied_changes(Plan(steps=[], lines=plan_warnings(topology)), provider_for(topology))
        notes = [line for line in planned.lines if line in standing_notes.list_notes(topology)]
        assert notes == list(_list_new_notes(topology))
        return notes

    topology = declare(project, GROUPS, {})
    weak, no_https = printed_notes(topology)
    converge(topology)
    assert "cannot lose a host" in weak and no_https.startswith("no HTTPS")
    assert printed_notes(topology) == []
    assert [note for note in declarations.read(topology.file).notes if note.endswith(weak)]

    with_redis = {**GROUPS, "more": "redis"}
    [changed] = printed_notes(declare(project, with_redis, {}))
    assert "cannot lose a host" in changed


def test_a_cluster_on_this_machine_needs_neither_spare_hosts_nor_https(project):
    topology = declare(project, GROUPS, {})
    assert standing_notes.list_notes(topology) == [] and declarations.read(topology.file).notes == []
    assert len(standing_notes.list_notes(replace(topology, provider="ssh"))) == 2


def test_a_note_is_known_by_whichever_name_an_operator_calls_the_program():
    keys = {standing_notes._key(f"no HTTPS ({name} help run/https.md)") for name in ("primetime", "'/a b/primetime'")}
    assert len(keys) == 1 and standing_notes._key("no spare (primetime help run/https.md)") not in keys
