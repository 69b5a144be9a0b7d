"""Which checkouts may take back a revocation or a protection. Git and the guard are real, and there are no hosts."""

import json
import shutil
import subprocess
from contextlib import suppress
from types import SimpleNamespace

import pytest
import yaml

from primetime.core import notices
from primetime.core.errors import NotAsDeclared, PrimetimeError
from primetime.core.guards import confirmation, interruptions
from primetime.core.guards.refusals import CheckoutBehind, NotConfirmed
from primetime.core.messages.progress import SILENT
from primetime.drivers.ssh import site
from primetime.inventory import host_data
from primetime.inventory.records import cluster_record, guard_record, history, revocations
from primetime.providers.base import provider_for
from primetime.topology import parse
from primetime.workflows.credentials import certificate
from primetime.workflows.data import restored_keys
from primetime.workflows.guards.change import Change
from primetime.workflows.guards.changing import Terms, changing
from primetime.workflows.guards.policy import Overrides
from roles.base.operators import updated_keys_file
from tests.support.clones import BOTH, ONE, OTHER, READMITS, REVOKED, first_clone
from tests.support.guarded_cluster import KEY, declaration
from tests.support.team import commit, git

pytestmark = pytest.mark.release

START_PROCESS = subprocess.Popen._execute_child  # GuardedCluster starts only git


@pytest.fixture
def own(tmp_path, monkeypatch, capsys, no_local_hosts):
    yield from first_clone(tmp_path, monkeypatch, capsys)


@pytest.mark.parametrize("is_committed_first", [False, True])
@pytest.mark.parametrize("action", ["up", "converge"])
def test_a_colleague_must_pull_before_taking_a_change_back(own, action, is_committed_first):
    colleague = own.clone()
    own.declare(protect_data=True)
    if is_committed_first:
        commit(own.folder)
    own.apply(action)
    applied = own.record
    colleague.declare(BOTH, settings={"redis_maxmemory_mb": 100})
    for _ in range(2):
        for attempt in ("up", "converge"):
            with pytest.raises(CheckoutBehind):
                colleague.apply(attempt)
        commit(colleague.folder)
    assert own.record == applied and applied.revoked == REVOKED
    commit(own.folder)
    git(colleague.folder, "pull", "--rebase", "-Xours")
    colleague.declare(BOTH)
    warnings = colleague.apply()
    assert "key of second is admitted" in warnings and warnings.count("is now off") == 1
    assert not (own.record.revoked or own.record.protect_data)


@pytest.mark.parametrize("is_committed", [False, True])
def test_a_key_that_was_revoked_with_allow_behind_stays_revoked(own, is_committed):
    colleague = own.clone()
    colleague.declare(BOTH | {"third": KEY[:-1] + "C"})
    if is_committed:
        commit(colleague.folder)
    colleague.apply()
    own.apply(allow_behind=True)
    assert own.apply() == ""
    with pytest.raises(CheckoutBehind, match="admit the revoked key of third"):
        colleague.apply()
    assert "key of third is admitted" in colleague.apply(allow_behind=True)


def test_allow_behind_admits_the_key_and_prints_that(own):
    colleague = own.clone()
    own.declare()
    own.apply()
    notices.listen((warnings := []).append)
    with changing(colleague.topology, "converge", dry=True):
        assert "this is refused" in warnings[0] and READMITS in warnings[0]
    assert "key of second is admitted" in colleague.apply(allow_behind=True)


@pytest.mark.parametrize("steps", ["stash", "restore .", "reset --hard", "commit -am Revoke; checkout HEAD~1"])
def test_a_clone_from_which_git_has_taken_the_edit_is_behind(own, steps):
    own.declare()
    own.apply()
    for step in steps.split(";"):
        git(own.folder, *step.split())
    with pytest.raises(CheckoutBehind, match=READMITS):
        own.apply()


@pytest.mark.parametrize("past", ["uncommitted", "other commit", "untracked", "no git"])
def test_an_operator_takes_back_their_own_edit(own, past):
    if past == "no git":
        shutil.rmtree(own.folder / ".git")
        guard_record.update(own.topology, own.record, checkout={})
    if past == "untracked":
        git(own.folder, "rm", "--cached", "cluster.yml")
        git(own.folder, "commit", "-m", "Generate the file")
    own.declare(protect_data=True)
    own.apply(allow_behind=True)
    if past == "other commit":
        git(own.folder, "commit", "--allow-empty", "-m", "Another file")
    own.declare(BOTH)
    confirmation.ask_with(lambda _: "yes")
    assert "key of second is admitted" in own.apply() and not own.record.protect_data


def test_a_version_from_before_the_key_was_added_is_no_knowledge_of_its_revocation(own):
    for operators in (ONE, BOTH):
        own.declare(operators)
        commit(own.folder)
        own.apply()
    colleague = own.clone()
    own.declare()
    own.apply()
    with pytest.raises(CheckoutBehind, match=READMITS):
        colleague.apply()


def test_a_squashed_change_counts_as_had(own):
    git(own.folder, "checkout", "-b", "revoke")
    own.declare()
    commit(own.folder)
    own.apply("up")
    git(own.folder, "checkout", "main")
    git(own.folder, "merge", "--squash", "revoke")
    git(own.folder, "commit", "-m", "Squashed")
    colleague = own.clone("--single-branch")
    colleague.declare(BOTH)
    assert "key of second is admitted" in colleague.apply()


def test_a_cluster_that_was_created_from_a_squashed_branch_needs_no_option(own, tmp_path):
    shutil.rmtree(tmp_path / "records")
    commit(own.folder)
    own.apply()
    git(own.folder, "commit", "--amend", "--allow-empty", "-m", "Squashed")
    own.declare(shows=["final"])
    assert own.apply() == "" and (own.record.revoked, own.record.shows) == (REVOKED, ("final",))


def test_a_change_of_an_extended_file_counts(own):
    own.file.write_text(f"extends: base\nname: {own.topology.name}\n")
    own.file = own.folder / "base.yml"
    own.declare(BOTH, name="base")
    commit(own.folder)
    colleague = own.clone()
    colleague.file = colleague.folder / "base.yml"
    assert own.apply() == colleague.apply() == ""
    own.declare(name="base")
    own.apply()
    with pytest.raises(CheckoutBehind, match=READMITS):
        colleague.apply()
    commit(own.folder)
    git(colleague.folder, "pull")
    colleague.declare(BOTH, name="base")
    assert "key of second is admitted" in colleague.apply()


@pytest.mark.parametrize(
    ("keys", "effect"),
    [
        ({"operators": BOTH | {"third": KEY[:-1] + "C"}}, "revoke the key of third"),
        ({"shows": ["quiz", "final"]}, "remove the show final"),
        ({"protect_data": True}, "turn off protect_data"),
    ],
)
def test_the_refusal_names_what_would_be_undone(own, keys, effect):
    colleague = own.clone()
    own.declare(**{"operators": BOTH} | keys)
    own.apply()
    with pytest.raises(CheckoutBehind, match=f"so it would {effect}: "):
        colleague.apply()


def test_another_uncommitted_edit_is_a_warning(own):
    colleague = own.clone()
    for megabytes in (100, 200):
        own.declare(BOTH, settings={"redis_maxmemory_mb": megabytes})
        assert own.apply() == ""
    assert "would remove settings.redis_maxmemory_mb" in colleague.apply()


def test_a_failed_command_records_a_revocation_but_a_refused_plan_no_admission(own):
    for operators, has_plan in ((ONE, False), (BOTH, True)):
        own.declare(operators)
        with suppress(NotAsDeclared), changing(own.topology, "up") as up, up.applying(has_saved_plan=has_plan):
            if not has_plan:
                interruptions.announce_first_change(own.topology.name)
            raise NotAsDeclared("it has failed")
        assert own.record.revoked == REVOKED


def host_with(authorized_keys):
    return SimpleNamespace(run=lambda _: authorized_keys)


@pytest.mark.parametrize("record", ["of 0.5.0", "{", ""])
def test_without_a_list_the_hosts_tell_the_revoked_keys(own, monkeypatch, record):
    colleague = own.clone()
    own.declare()
    own.apply()
    stored = json.loads(cluster_record.read(own.topology, "guards"))
    old = {key: stored[key] for key in stored.keys() - {"operators", "revoked", "knows_keys", "origins", "text"}}
    cluster_record.write(own.topology, "guards", json.dumps(old) if record == "of 0.5.0" else record)
    hosts = [None, host_with("")]
    monkeypatch.setattr("primetime.inventory.records.record_review._find_logins", lambda *_: hosts)
    assert "has told which keys are revoked" in colleague.apply("up")
    hosts[0] = host_with(updated_keys_file("", own.topology.operators, "", REVOKED))
    with pytest.raises(CheckoutBehind, match=READMITS):
        colleague.apply()
    own.apply()
    assert own.record.knows_keys and own.record.revoked == REVOKED


def test_no_key_is_written_while_the_record_is_unreadable(own):
    cluster_record.write(own.topology, "guards", '{"format": 2}')
    with pytest.raises(PrimetimeError, match="a newer primetime wrote the guard record"):
        own.apply()
    with pytest.raises(PrimetimeError, match="guard record"):
        revocations.keys_for_hosts(own.topology, [])


def test_a_damaged_record_is_replaced_only_after_a_question(own):
    cluster_record.write(own.topology, "guards", "{")
    with pytest.raises(NotConfirmed, match="nothing shows whether this checkout is behind"):
        own.apply("up", yes=False)
    own.apply("up")
    assert own.record


def test_hosts_get_the_same_keys_in_a_dry_run_and_from_an_old_bundle(own):
    bundled = own.topology
    own.declare()
    planned = revocations.keys_for_hosts(own.topology, [host_with("")])
    own.apply()
    assert planned == revocations.keys_for_hosts(own.topology, [host_with("")]) == ({"first": (KEY,)}, REVOKED)
    member = revocations.keys_for_hosts(bundled, [])
    assert updated_keys_file("", member.admitted, "", member.revoked) == updated_keys_file("", planned[0], "", REVOKED)


def test_neither_plain_pyinfra_nor_a_second_file_admits_a_revoked_key(own, monkeypatch, tmp_path):
    own.declare()
    own.apply()
    own.declare(BOTH)
    monkeypatch.setattr(host_data.plain_pyinfra, "prepare", lambda: None)
    monkeypatch.setattr(host_data, "live", lambda _: SimpleNamespace(logins=[]))
    with pytest.raises(PrimetimeError, match="lists the revoked key of second"):
        host_data.pyinfra_groups(str(own.file))
    (tmp_path / "made-from.json").write_text(json.dumps({"file": __file__}))
    with pytest.raises(PrimetimeError, match="only the cluster's own file"):
        own.apply(allow_behind=True)


def test_a_restore_brings_the_revocations_of_a_lost_cluster(own, monkeypatch, tmp_path):
    def run(command):
        stand_ins = f"SUDO_USER=; getent() {{ echo root:x:0:0::{tmp_path}:; }}; sshd() {{ :; }}"
        return subprocess.check_output(["sh", "-c", f"{stand_ins}; {command}"], text=True)

    def create_again(operators):
        shutil.rmtree(tmp_path / "records")
        (tmp_path / "history").unlink()
        own.declare(operators)
        own.apply()
        return SimpleNamespace(topology=own.topology, logins=[SimpleNamespace(name="cache-1", run=run), None])

    monkeypatch.setattr(subprocess.Popen, "_execute_child", START_PROCESS)
    own.declare()
    own.apply()
    entries = history.read(own.topology)
    assert entries[-1].command == f"converge (Python)  # revoked second {next(iter(REVOKED))}"
    monkeypatch.setattr(restored_keys.copied_history, "read", lambda *_: entries)
    with pytest.raises(NotAsDeclared, match="had revoked the key of second"):
        restored_keys.require_revoked(create_again(BOTH), None, "tv")
    inventory, keys = create_again(ONE), tmp_path / ".ssh/authorized_keys"
    keys.parent.mkdir()
    keys.write_text(f"{OTHER} in the image\n")
    for _ in range(2):
        with pytest.raises(NotAsDeclared, match="cache-1: second can still log in as root"):
            restored_keys.require_revoked(inventory, None, "tv")
    assert own.record.revoked == REVOKED
    own.declare(BOTH)
    own.apply(allow_behind=True)
    restored_keys.require_revoked(inventory, None, "tv")
    assert not own.record.revoked


def test_servers_that_do_not_answer_are_no_cluster_without_a_record(monkeypatch):
    topology, states = parse(yaml.safe_dump(declaration("ssh")), "servers.yml"), [site.FREE, site.FREE]
    monkeypatch.setattr(
        site.Site, "survey", lambda self: list(map(site.ReachedServer, self.servers, ("", ""), states, strict=True))
    )
    assert guard_record.read(topology) is None
    assert Change(provider_for(topology), "up", Overrides()).find_objections() == []  # nobody has claimed them yet
    states[1] = site.UNREACHABLE
    with pytest.raises(NotAsDeclared, match="cannot be read: no claimed server answers, and cache-2"):
        guard_record.read(topology)


def set_up_https(clone, monkeypatch):
    """The converge of a collector within `certificate renew`."""
    monkeypatch.setattr(certificate, "converge", lambda *_, **__: SimpleNamespace(failures=()))
    monkeypatch.setattr(certificate, "_make_ticket_key", lambda _: None)
    with changing(clone.topology, "certificate renew", terms=Terms(checks_commit=False)) as change:
        return certificate._set_up_https(change, SILENT, "edge-1")


def test_a_renewal_records_the_revocation_that_it_applies(own, monkeypatch):
    colleague = own.clone()
    own.declare()
    assert set_up_https(own, monkeypatch) is None
    with pytest.raises(CheckoutBehind, match=READMITS):
        colleague.apply()


def test_a_renewal_writes_no_key_while_the_record_is_unreadable(own, monkeypatch):
    cluster_record.write(own.topology, "guards", '{"format": 2}')
    with pytest.raises(PrimetimeError, match="a newer primetime wrote the guard record"):
        set_up_https(own, monkeypatch)
