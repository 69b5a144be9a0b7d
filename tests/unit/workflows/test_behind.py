"""Refusals, their advice, hotfixes, plans, and records that 0.6.0 writes or reads."""

import json
import shutil
from contextlib import suppress
from dataclasses import replace

import pytest
import yaml

from primetime import cli
from primetime.core import notices
from primetime.core.errors import NotAsDeclared
from primetime.core.guards import confirmation
from primetime.core.guards.refusals import CheckoutBehind, DataProtected, NotConfirmed
from primetime.core.terminal.console import Console
from primetime.inventory.records import cluster_record, converge_record, guard_record, history
from primetime.inventory.records.cluster_state import state_of
from primetime.providers.base import Plan, provider_for
from primetime.topology.secrets import topology as secrets
from primetime.workflows.guards.changing import changing
from primetime.workflows.lifecycle.plan import plan
from tests.support.clones import BOTH, ONE, READMITS, REVOKED, first_clone
from tests.support.guarded_cluster import declaration
from tests.support.team import commit, git

pytestmark = pytest.mark.merge


@pytest.fixture
def own(tmp_path, monkeypatch, capsys, no_local_hosts):
    yield from first_clone(tmp_path, monkeypatch, capsys)


def commit_file(clone, text, name="site.conf"):
    (clone.folder / name).write_text(text)
    return commit(clone.folder)


def rewrite_as_0_6(clone):
    """That version drops the keys and names that it does not know."""
    guards = json.loads(cluster_record.read(clone.topology, "guards"))
    applied = guards.pop("checkout")
    del guards["text"], guards["keep_days"], applied["origins"]
    known = ("value", "commit", "by", "at", "is_forced")
    origins = {}
    for name, origin in guards["origins"].items():
        if ": " not in name:
            origins[name] = {key: origin[key] for key in known}
    cluster_record.write(clone.topology, "guards", json.dumps(guards | {"origins": origins}))
    cluster_record.write(clone.topology, "applied", json.dumps(applied))


def test_a_checkout_that_is_behind_is_refused_without_any_key(own):
    data = {key: value for key, value in declaration("nspawn").items() if key != "operators"}
    commit_file(own, yaml.safe_dump(data), own.file.name)
    colleague = own.clone()
    applied = commit_file(own, "new")
    own.apply()
    with changing(colleague.topology, "converge", dry=True) as change:
        assert change.lacks_commit == applied and not own.record.has_operators
    with pytest.raises(CheckoutBehind, match=applied[:12]):
        colleague.apply()
    assert "would remove site.conf" in colleague.apply(hotfix=True)


def test_a_copy_without_git_is_refused_unless_allowed(own):
    shutil.rmtree(own.folder / ".git")
    with pytest.raises(CheckoutBehind, match="is not a git checkout"):
        own.apply()
    assert "would undo commit" in own.apply(allow_behind=True)


def test_a_document_or_a_comment_is_no_applied_change(own):
    colleague = own.clone()
    commit_file(own, "new", "README.md")
    commit_file(own, f"# a comment\n{own.file.read_text()}", own.file.name)
    assert own.apply() == colleague.apply() == ""


def test_an_uncommitted_edit_does_not_hide_the_commit_below_it(own):
    colleague = own.clone()
    commit_file(own, "committed")
    (own.folder / "site.conf").write_text("edited")
    own.apply()
    with pytest.raises(CheckoutBehind):
        colleague.apply()
    git(colleague.folder, "pull")
    assert "would change site.conf" in colleague.apply()


def test_a_refusal_says_where_the_contents_cannot_tell(own):
    colleague = own.clone()
    commit_file(own, "one way")
    own.apply()
    commit_file(colleague, "another way")
    with pytest.raises(CheckoutBehind, match=r"cannot tell.*site\.conf"):
        colleague.apply()


@pytest.mark.parametrize(("text", "is_merged"), [("[a]\ntls\n[b]\nport", True), ("[a]\n[b]\ntls", False)])
def test_a_merged_line_counts_only_in_its_own_section(own, text, is_merged):
    commit_file(own, "[a]\n[b]")
    colleague = own.clone()
    commit_file(own, "[a]\ntls\n[b]")
    own.apply()
    commit_file(colleague, text)
    assert (colleague.apply(allow_behind=True) == "") == is_merged


def test_only_a_person_can_throw_away_an_applied_commit(own):
    commit_file(own, "new")
    own.apply()
    git(own.folder, "reset", "--hard", "HEAD~1")
    with pytest.raises(CheckoutBehind):
        own.apply()
    confirmation.ask_with(pytest.fail)
    assert own.apply() == ""


def test_a_script_readmits_after_a_squashed_revocation_but_not_from_a_branch_that_looks_alike(own):
    colleague = own.clone()
    own.declare()
    commit(own.folder)
    own.apply()
    git(own.folder, "commit", "--amend", "-m", "Squashed")
    own.apply()
    for clone, operators in ((colleague, ONE), (colleague, BOTH), (own, BOTH)):
        clone.declare(operators)
        commit(clone.folder)
    with pytest.raises(CheckoutBehind, match=READMITS):
        colleague.apply()
    assert "key of second is admitted" in own.apply()


def test_a_refusal_names_everything_and_its_advice_keeps_what_is_guarded(own):
    git(own.folder, "tag", "v1")
    own.declare(protect_data=True, shows=["quiz", "final"], keep_days=30)
    commit_file(own, "new")
    own.apply()
    applied = own.record
    git(own.folder, "checkout", "-b", "hotfix", "v1")
    commit_file(own, "fix", "fix.conf")
    effects = f"{READMITS}, turn off protect_data, remove the show final, remove keep_days and remove site.conf"
    with pytest.raises(CheckoutBehind, match=f"{effects}: pull or merge commit .*, or add --hotfix"):
        own.apply()
    assert "keeps the applied operators, protect_data, shows, keep_days" in own.apply(hotfix=True)
    assert not own.record.differences(applied)
    with pytest.raises(CheckoutBehind, match=READMITS):
        own.apply()


@pytest.mark.parametrize("action", ["up", "converge"])
def test_a_terminal_asks_before_a_readmission_despite_yes_and_allow_behind(own, action):
    own.declare()
    own.apply()
    git(own.folder, "restore", ".")
    confirmation.ask_with(lambda _: "")
    for allow_behind in (False, True):
        with pytest.raises(NotConfirmed, match="admit the revoked key of second"):
            own.apply(action, allow_behind=allow_behind, accept=())
    assert own.record.revoked == REVOKED


def test_a_command_that_reaches_no_host_can_only_end_protect_data(own):
    own.declare(BOTH, protect_data=True)
    own.apply()
    before = own.record
    own.declare(shows=["quiz", "final"], protect_shows=False)
    with suppress(NotAsDeclared), changing(own.topology, "converge") as change, change.applying():
        raise NotAsDeclared("nothing was touched")
    assert own.record.differences(before) == ["protect_data"]
    assert "revoked" not in history.read(own.topology)[-1].command
    git(own.folder, "reset", "--hard")
    assert own.apply() == ""


def test_with_a_record_of_0_6_a_hotfix_must_bring_the_keys_itself(own):
    colleague = own.clone()
    own.declare()
    commit(own.folder)
    own.apply()
    rewrite_as_0_6(own)
    for hotfix in (False, True):
        with pytest.raises(CheckoutBehind, match=f"{READMITS} and undo commit.*copy the applied operators"):
            colleague.apply(hotfix=hotfix)
    colleague.declare()
    colleague.apply(hotfix=True)
    git(colleague.folder, "restore", ".")
    with pytest.raises(CheckoutBehind, match=READMITS):
        colleague.apply()


def test_a_hotfix_does_not_drop_a_show_that_has_no_origin(own):
    colleague = own.clone()
    own.declare(BOTH, shows=["quiz", "final"])
    commit(own.folder)
    own.apply()
    guard_record.write(state_of(own.topology), replace(own.record, origins={}, text=""))
    with pytest.raises(CheckoutBehind, match="copy the applied shows"):
        colleague.apply(hotfix=True)


def test_with_a_record_of_0_6_a_rewritten_commit_is_compared_if_git_has_it(own):
    own.declare()
    commit_file(own, "new")
    own.apply()
    rewrite_as_0_6(own)
    git(own.folder, "commit", "--amend", "-m", "Squashed")
    assert own.apply() == "" and all(origin.trail for origin in own.record.origins.values())


def test_the_record_has_the_names_and_digests_that_0_6_reads(own):
    own.declare(keep_shows=3, protect_shows=True)
    own.apply()
    values = {name: origin.value for name, origin in own.record.origins.items()}
    expected = {
        "show quiz": "b110e4c56e3e",
        "keep_shows": "4e07408562be",
        "protect_shows": "on",
        f"key {next(iter(REVOKED))}": "",
    }
    assert expected.items() <= values.items()


@pytest.fixture
def unchanged_hosts(own, monkeypatch):
    provider = type(provider_for(own.topology))
    monkeypatch.setattr(provider, "plan", lambda *_: Plan(steps=[], lines=["no changes"]))
    monkeypatch.setattr(provider, "releases", lambda _: {})


def test_a_plan_lists_new_secrets_and_revocations(own, unchanged_hosts):
    steps = plan(own.topology).steps
    assert steps and steps == [f"generate the secret {name}" for name in secrets.make_missing(own.topology)]
    converge_record.note_converged(own.topology, converge_record.declared(own.topology))
    assert plan(own.topology).lines == ["no changes"]
    own.declare()
    revocation, _, difference, _ = plan(own.topology).lines
    assert (revocation, difference) == ("this checkout will revoke the key of second", "  key operators: changed")


def test_a_plan_says_that_it_would_be_refused(own, unchanged_hosts, tmp_path, capsys):
    colleague = own.clone()
    own.declare()
    own.apply()
    assert cli._run(["plan", "-t", str(colleague.file), "--markdown", "plan.md"], Console(as_json=True)) == 0
    assert json.loads(capsys.readouterr().out)["checkout_behind"] is True
    heading, _, text = (tmp_path / "plan.md").read_text().partition("\n")
    assert heading.endswith("would be refused") and READMITS in text


def test_several_lacking_commits_are_one_step_and_down_advises_to_pull(own):
    colleague = own.clone()
    own.declare(BOTH, protect_data=True)
    for name in ("a.conf", "b.conf"):
        commit_file(own, "new", name)
        own.apply()
    with pytest.raises(CheckoutBehind, match=r": pull or merge commits \w+, \w+ \(or their squashes\), or add"):
        colleague.apply()
    with pytest.raises(DataProtected, match="is behind, first pull"):
        colleague.apply("down")


def test_previews_say_what_a_second_file_would_meet(own, unchanged_hosts, tmp_path):
    (tmp_path / "made-from.json").write_text(json.dumps({"file": __file__}))
    notices.listen((warnings := []).append)
    with changing(own.topology, "converge", dry=True):
        [refusal] = plan(own.topology).refused
    assert "this is a question" in warnings[0] and "which has the same name" in refusal
