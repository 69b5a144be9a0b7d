"""The guards compare what reaches the cluster: files that a converge reads, polls and the app's source."""

import shutil
import threading
from contextlib import nullcontext
from dataclasses import replace
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from primetime.core import notices
from primetime.core.guards import confirmation
from primetime.core.guards.refusals import CheckoutBehind, NotConfirmed
from primetime.inventory.records import applied_polls, cluster_record, guard_record
from primetime.inventory.records.app_release import Deployed, History
from primetime.inventory.records.checkout import Checkout
from primetime.inventory.records.converge_inputs import list_inputs
from primetime.providers.base import Created
from primetime.providers.processes.provider import ProcessesProvider
from primetime.shows.polls.actions.poll_target import PollTarget
from primetime.topology import load
from primetime.workflows.app.source_guard import guarding_source, require_no_replaced_release
from primetime.workflows.data import backup_retention
from primetime.workflows.guards.changing import Terms, changing
from primetime.workflows.guards.policy import Overrides
from primetime.workflows.lifecycle.up import up
from tests.support.clones import BOTH, first_clone
from tests.support.team import commit, git

pytestmark = pytest.mark.merge

LOCAL = ("-c", "protocol.file.allow=always")


@pytest.fixture
def own(tmp_path, monkeypatch, capsys, no_local_hosts):
    for clone in first_clone(tmp_path, monkeypatch, capsys):
        write(clone.folder, "primetime.toml", "")
        yield clone


def write(folder, name, text):
    (folder / name).parent.mkdir(parents=True, exist_ok=True)
    (folder / name).write_text(text)
    commit(folder)


def deploy(clone, source="app", **options):
    notices.listen((warnings := []).append)
    guard = changing(clone.topology, "app deploy", Overrides(**options), Terms(checks_commit=True))
    with guard as change, guarding_source(change, clone.folder / source):
        return "".join(warnings)


@pytest.mark.parametrize(
    ("source", "file", "is_read"),
    [("StringIO('a')", "scripts/a.sh", False), ("choose()", "scripts/a.sh", True), ("'docs/motd'", "docs/motd", True)],
)
def test_a_file_counts_if_the_deploy_may_read_it(own, source, file, is_read):
    write(own.folder, "deploy.py", f"files.put(src={source}, dest='/etc/motd')")
    colleague = own.clone()
    write(own.folder, file, "new")
    own.apply()
    assert (file in colleague.apply(allow_behind=True)) == is_read


def test_the_code_of_a_role_in_use_counts_but_not_its_tests(own):
    write(own.folder, "roles/motd/deploy.py", "def motd(): pass")
    own.declare(BOTH, groups={"cache": {"roles": ["redis", "motd"], "count": 1, "memory_mb": 256}})
    write(own.folder, "roles/motd/tests/test_motd.py", "")
    checkout = Checkout(own.topology)
    assert {name for name in checkout.values.keys() - checkout.unread if "roles/" in name} == {
        "file roles/motd/deploy.py"
    }


def test_the_checks_of_a_role_count_on_ec2(tmp_path):
    tracked = ["roles/motd/verify.py", "roles/motd/README.md"]
    assert list_inputs(load("production"), tmp_path, tracked) == {"roles/motd/verify.py"}


def test_the_packages_of_roles_count(own):
    topology = own.topology
    write(own.folder, "roles/requirements.txt", "-r ../pins.txt")
    write(own.folder, "pins.txt", "./vendor/deploys")
    write(own.folder, "vendor/deploys/setup.py", "")
    checkout = Checkout(topology)
    assert checkout.values.keys() - checkout.unread >= {"file pins.txt", "file vendor/deploys/setup.py"}


@pytest.mark.parametrize("reviewed", ["# Why.\nbase_journal_max_mb = 123\n", "base_journal_max_mb = 124\n"])
def test_a_reviewed_new_file_passes_or_gets_advice_that_works(own, reviewed):
    git(own.folder, "checkout", "-b", "change")
    write(own.folder, "group_data/base.py", "base_journal_max_mb = 123\n")
    own.apply()
    git(own.folder, "checkout", "main")
    write(own.folder, "group_data/base.py", reviewed)
    colleague = own.clone("--single-branch")
    if "124" in reviewed:
        with pytest.raises(CheckoutBehind, match="can delete the branch and converge on a terminal"):
            colleague.apply()
        git(own.folder, "branch", "-D", "change")
        confirmation.ask_with(pytest.fail)
        own.apply()
    assert colleague.apply() == ""


def test_a_plain_pull_leaves_a_submodule_behind(own, tmp_path):
    git(tmp_path, "init", "-b", "main", "library")
    write(tmp_path / "library", "a.j2", "old")
    git(own.folder, *LOCAL, "submodule", "add", str(tmp_path / "library"), "templates/library")
    commit(own.folder)
    colleague = own.clone()
    git(colleague.folder, *LOCAL, "submodule", "update", "--init")
    write(tmp_path / "library", "a.j2", "new")
    git(own.folder / "templates/library", "pull")
    commit(own.folder)
    own.apply()
    git(colleague.folder, *LOCAL, "pull")
    with pytest.raises(CheckoutBehind, match="templates/library: run git submodule update"):
        colleague.apply()
    git(colleague.folder, *LOCAL, "submodule", "update")
    assert colleague.apply() == ""


def test_up_of_processes_records_its_polls_unless_its_checkout_is_behind(own, monkeypatch):
    monkeypatch.setattr(applied_polls, "WAIT_S", 600)
    monkeypatch.setattr("primetime.workflows.lifecycle.up.changing", changing)
    for work in ("check_up", "require_own_name", "up"):
        monkeypatch.setattr(ProcessesProvider, work, lambda *_: Created())
    own.declare(BOTH, provider="processes", polls={"final": ["a", "b"]})
    commit(own.folder)
    colleague = own.clone()
    own.declare(BOTH, provider="processes", polls={"final": ["a", "b", "c"]})
    commit(own.folder)
    up(own.topology)
    with pytest.raises(CheckoutBehind, match="so it would change polls"):
        up(colleague.topology)
    assert "c" in applied_polls.find_newer_spec(colleague.topology, "final").choices
    own.declare(provider="processes")
    commit(own.folder)
    own.apply("demo")
    with pytest.raises(CheckoutBehind, match=r"admit the revoked key.* use up --hotfix"):
        colleague.apply("demo")


def test_a_poll_opens_as_it_was_applied_and_no_record_holds_it_up(own, monkeypatch):
    def new_round(clone):
        notices.listen((warnings := []).append)
        target = PollTarget(lambda: SimpleNamespace(topology=clone.topology), "quiz", "final", None, None)
        return "".join(target.spec.choices), len(warnings)

    monkeypatch.setattr(applied_polls, "WAIT_S", 600)
    own.declare(BOTH, polls={"final": ["a", "b"]})
    commit(own.folder)
    colleague = own.clone()
    own.declare(BOTH, polls={"final": {"choices": ["a", "b", "c"], "votes_per_viewer": 3}})
    commit(own.folder)
    own.apply()
    own.declare(BOTH, polls={"final": ["a", "d"]})
    assert [new_round(colleague), new_round(own)] == [("abc", 1), ("ad", 0)]
    monkeypatch.setattr(applied_polls, "Review", Mock(side_effect=OSError("git has failed")))
    notices.listen((warnings := []).append)
    assert "c" in applied_polls.find_newer_spec(own.topology, "final").choices
    assert "git has failed" in warnings[0] and "git pull" not in warnings[0]
    cluster_record.write(own.topology, "guards", "{")
    assert new_round(colleague) == ("ab", 1)
    end = threading.Event()
    monkeypatch.setattr(applied_polls, "WAIT_S", 0.01)
    monkeypatch.setattr(guard_record, "read", lambda _: end.wait() and None)
    assert new_round(colleague) == ("ab", 1)
    end.set()


def test_a_deploy_that_would_undo_the_deployed_source_needs_hotfix(own):
    write(own.folder, "app/page.html", "last week")
    colleague = own.clone()
    write(own.folder, "app/page.html", "this week")
    assert deploy(colleague) == deploy(own) == ""
    with pytest.raises(CheckoutBehind, match=r"undo it in app/page\.html: run git pull, or add --hotfix"):
        deploy(colleague)
    assert "would undo it" in deploy(colleague, hotfix=True)
    assert deploy(own) == ""
    (own.folder / "app/page.html").write_text("a trial")
    deploy(own)
    git(colleague.folder, "pull")
    with pytest.raises(NotConfirmed, match="or add --hotfix"):
        deploy(colleague)


@pytest.mark.parametrize(("repository", "source"), [("../app", "../app"), ("app", "app"), ("../app", "../app/dist")])
def test_the_apps_own_repository_counts(own, repository, source):
    write(own.folder, ".gitignore", "app")
    git(own.folder, "init", "-b", "main", repository)
    app = own.folder / repository
    (app / "dist").mkdir()
    write(app, "page.html", "broken")
    write(app, "page.html", "fixed")
    assert deploy(own, source) == ""
    git(app, "checkout", "-b", "older", "HEAD~")
    write(app, "news.html", "news")
    with pytest.raises(CheckoutBehind, match=r"app lacks .* undo it in page\.html: run git pull, or add --hotfix"):
        deploy(own, source)
    git(app, "rebase", "main")
    write(app, "page.html", "fixed, and nicer")
    assert deploy(own, source) == ""
    shutil.rmtree(app / ".git")
    with pytest.raises(CheckoutBehind, match="is not in git"):
        deploy(own, source)


@pytest.mark.parametrize(
    ("version", "options", "is_refused"),
    [("v1", {}, True), ("v1", {"hotfix": True}, False), ("v2", {}, False), ("v3", {}, False), ("v4", {}, False)],
)
def test_a_built_release_that_later_ones_have_replaced_is_behind(own, version, options, is_refused):
    first, current, withdrawn = (Deployed(name, "", "") for name in ("v1", "v2", "v3"))
    history = History(current, (withdrawn, first), withdrawn=("v3",))
    outcome = pytest.raises(CheckoutBehind, match="app rollback v1") if is_refused else nullcontext()
    with outcome, changing(own.topology, "app deploy", Overrides(**options), Terms(checks_commit=True)) as change:
        require_no_replaced_release(change, history, version)


def test_an_app_can_move_to_its_own_repository_and_the_old_copy_is_then_behind(own, tmp_path):
    write(own.folder, "app/page.html", "first")
    colleague = own.clone()
    deploy(own)
    (own.folder / "app").rename(tmp_path / "app")
    commit(own.folder)
    git(tmp_path / "app", "init")
    write(tmp_path / "app", "page.html", "second")
    assert deploy(own, "../app") == ""
    with pytest.raises(CheckoutBehind):
        deploy(colleague)


@pytest.mark.parametrize("is_amended", [True, False])
def test_a_script_may_amend_its_applied_commit_but_not_reset_it(own, is_amended):
    write(own.folder, "group_data/base.py", "base_journal_max_mb = 123\n")
    own.apply()
    (own.folder / "group_data/base.py").write_text("base_journal_max_mb = 124\n")
    if is_amended:
        git(own.folder, "commit", "--all", "--amend", "-m", "Limit the journal")
        assert own.apply() == ""
    else:
        git(own.folder, "reset", "--soft", "HEAD~")
        commit(own.folder)
        with pytest.raises(CheckoutBehind):
            own.apply()


@pytest.mark.parametrize("evidence", ["the branch", "git's message", "GitHub's message", "none"])
def test_a_squash_is_not_behind_although_a_review_has_changed_the_applied_line(own, evidence):
    git(own.folder, "checkout", "-b", "change")
    write(own.folder, "group_data/base.py", "base_journal_max_mb = 123\n")
    git(own.folder, "commit", "--amend", "-m", "Limit the journal")
    own.apply()
    write(own.folder, "group_data/base.py", "base_journal_max_mb = 124\n")
    git(own.folder, "checkout", "main")
    git(own.folder, "merge", "--squash", "change")
    messages = {
        "git's message": ["--no-edit"],
        "GitHub's message": ["-m", "Journal\n\n* Limit the journal\n\n* Change"],
    }
    git(own.folder, "commit", *messages.get(evidence, ["-m", "Journal"]))
    colleague = own.clone() if evidence == "the branch" else own.clone("--single-branch")
    errors = {"none": CheckoutBehind, "GitHub's message": NotConfirmed}
    with pytest.raises(errors[evidence], match="cannot tell") if evidence in errors else nullcontext():
        assert colleague.apply(yes=False) == ""


def test_a_clone_that_lacks_the_applied_retention_deletes_no_backup(own):
    def kept_backups(clone):
        topology, place = clone.topology, "s3://bucket/tv"
        topology = replace(topology, settings={"backup_to": place, "backup_keep": 20})
        return backup_retention.find_retention(topology, place, None, None).count

    colleague = own.clone()
    write(own.folder, "group_data/all.py", "backup_keep = 20")
    own.apply()
    assert kept_backups(own) == 20
    assert kept_backups(colleague) > 1e9
