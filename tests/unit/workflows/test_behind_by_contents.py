"""Contents decide whether a checkout has had an applied change, at the same cost in a project of any age."""

import json
import subprocess

import pytest
import yaml

from primetime.core.guards.refusals import CheckoutBehind, NotConfirmed, OtherCluster
from primetime.core.project_folder import git_checkout
from primetime.inventory.records import checkout, contents
from primetime.providers.local import ownership
from tests.support.clones import BOTH, ONE, READMITS, Clone, first_clone
from tests.support.guarded_cluster import declaration
from tests.support.team import commit, git

pytestmark = pytest.mark.merge

SITE = "a {\n  one\n  two\n  three\n  four\n}\n"


@pytest.fixture
def own(tmp_path, monkeypatch, capsys, no_local_hosts):
    yield from first_clone(tmp_path, monkeypatch, capsys)


def commit_site(clone, text, message="Change"):
    """An empty text deletes the file."""
    (file := clone.folder / "site.conf").write_text(text)
    if not text:
        file.unlink()
    git(clone.folder, "add", "--all")
    later = f"{int(git(clone.folder, 'log', '-1', '--format=%ct')) + 1} +0000"
    git(clone.folder, "commit", "-m", message, GIT_COMMITTER_DATE=later)


@pytest.mark.parametrize("knows_commit", [False, True])
@pytest.mark.parametrize(
    ("fix", "squash", "outcome"),
    [
        (("one", "ONE"), ("four", "FOUR"), CheckoutBehind),
        (("one", "one\n  new"), ("four", "four\n  other"), CheckoutBehind),
        (("one", "ONE"), ("one", "One"), NotConfirmed),
        (("one", "one\n  new"), ("one", "one\n  newer"), NotConfirmed),
    ],
)
def test_a_subject_proves_nothing(own, knows_commit, fix, squash, outcome):
    commit_site(own, SITE)
    colleague = own.clone()
    commit_site(own, SITE.replace(*fix), "Update site.conf")
    own.apply()
    commit_site(colleague, SITE.replace(*squash), "Another branch (#12)\n\n* Update site.conf")
    if knows_commit:
        git(colleague.folder, "fetch")
    with pytest.raises(outcome, match=r"would change site\.conf"):
        colleague.apply(yes=False)


def test_git_merges_a_file_whose_lines_are_too_many_to_record(own):
    large = SITE + "# a comment\n" * 5000
    commit_site(own, large)
    colleague = own.clone()
    commit_site(own, large.replace("one", "ONE"))
    own.apply()
    commit_site(colleague, large.replace("four", "FOUR"))
    git(colleague.folder, "fetch")
    with pytest.raises(CheckoutBehind):
        colleague.apply()
    git(colleague.folder, "cherry-pick", "origin/main")
    assert colleague.apply(yes=False) == ""


def test_the_applied_line_in_another_place_is_a_question(own):
    commit_site(own, SITE)
    colleague = own.clone()
    commit_site(own, SITE.replace("one", "one\n  deny all"))
    own.apply()
    commit_site(colleague, SITE.replace("four", "four\n  deny all"))
    git(colleague.folder, "fetch")
    with pytest.raises(NotConfirmed, match="cannot tell"):
        colleague.apply(yes=False)


def test_a_cherry_pick_lacks_what_its_branch_has_taken_back_since(own):
    """`git merge-tree` finds nothing to merge here."""
    commit_site(own, SITE)
    colleague = own.clone()
    commit_site(own, SITE.replace("one", "ONE").replace("four", "FOUR"))
    commit_site(own, SITE.replace("one", "ONE"))
    own.apply()
    git(colleague.folder, "fetch")
    git(colleague.folder, "cherry-pick", "-x", "origin/main~")
    with pytest.raises(CheckoutBehind, match=r"site\.conf"):
        colleague.apply()


def add_commits(clone, sizes, operators=BOTH):
    """A commit for each size of Redis, a minute apart."""
    seconds = int(git(clone.folder, "log", "-1", "--format=%ct"))
    stream = f"reset refs/heads/main\nfrom {git(clone.folder, 'rev-parse', 'HEAD')}\n"
    for size in sizes:
        seconds += 60
        data = declaration("nspawn") | {"operators": operators, "settings": {"redis_maxmemory_mb": size}}
        text = yaml.safe_dump(data)
        stream += f"commit refs/heads/main\ncommitter test <test@example.org> {seconds} +0000\ndata 6\nResize\n"
        stream += f"M 100644 inline cluster.yml\ndata {len(text)}\n{text}\n"
    subprocess.run(["git", "-C", clone.folder, "fast-import", "--quiet"], input=stream, text=True, check=True)
    git(clone.folder, "reset", "--hard")


def test_the_work_and_the_record_do_not_grow_with_the_projects_age(own, monkeypatch):
    def counting(function):
        return lambda *arguments, **options: calls.append(function) or function(*arguments, **options)

    monkeypatch.setattr(git_checkout, "_run", counting(git_checkout._run))
    monkeypatch.setattr(contents, "topology_values", counting(contents.topology_values))
    costs = []
    for sizes in (range(16, 140), range(140, 264), range(264, 700)):
        add_commits(own, sizes)
        calls = []
        assert own.apply() == ""
        origin = checkout.unpack_origins(own.record.checkout["origins"])["settings: redis_maxmemory_mb"]
        costs.append((len(calls), len(origin.trail)))
    assert costs[1] == costs[2]


@pytest.fixture
def old(own, monkeypatch):
    """A project whose trails begin long after its first commit."""
    monkeypatch.setattr(checkout, "RECENT_COMMITS", 3)
    add_commits(own, [20, 40] * 4)
    own.apply()
    return own


@pytest.mark.parametrize("options", [(), ("--depth=2",)])
@pytest.mark.parametrize("later", [[20], [20, 40, 20], [*range(50, 60), 20]])
def test_an_old_project_knows_a_value_that_has_returned_from_its_earlier_time(old, later, options):
    colleague = old.clone(*options)
    add_commits(old, later)
    old.apply()
    with pytest.raises(CheckoutBehind, match="redis_maxmemory_mb"):
        colleague.apply()
    git(colleague.folder, "pull")
    add_commits(colleague, [40])
    assert colleague.apply() == ""


@pytest.mark.parametrize("commits_since", [0, 10])
@pytest.mark.parametrize("last", ["", "a {\n  one\n}\n"])
def test_a_clone_from_before_the_recent_history_brings_back_no_file_and_no_line(old, last, commits_since):
    commit_site(old, SITE)
    old.apply()
    colleague = old.clone()
    commit_site(old, SITE.replace("four", "FOUR"))
    add_commits(old, [20, 40] * 5)
    commit_site(old, last)
    add_commits(old, [20, 40] * commits_since)
    old.apply()
    with pytest.raises(CheckoutBehind, match=r"would change site\.conf"):
        colleague.apply()


@pytest.mark.parametrize("sizes", [[50], range(50, 60)])
def test_an_old_project_knows_the_squash_of_a_short_or_long_branch(old, sizes):
    colleague = old.clone()
    add_commits(old, sizes)
    old.apply()
    add_commits(colleague, [41] * 10 + [sizes[-1], 70])
    assert colleague.apply() == ""


def test_a_revocation_that_was_committed_long_before_its_converge_can_be_taken_back(old):
    colleague = old.clone()
    add_commits(old, range(50, 60), ONE)
    old.apply()
    with pytest.raises(CheckoutBehind, match=READMITS):
        colleague.apply()
    add_commits(old, [59], BOTH)
    assert "key of second is admitted" in old.apply()


@pytest.mark.parametrize("options", [(), ("--depth=1",)])
def test_a_second_clone_is_the_same_project(own, tmp_path, options):
    git(tmp_path, "clone", "--bare", "own", "hub")
    git(own.folder, "remote", "add", "origin", (tmp_path / "hub").as_uri())
    (note := tmp_path / "made-from.json").write_text(json.dumps({"file": str(own.file)}))
    git(tmp_path, "clone", "hub", "third")
    commit(tmp_path / "third")
    git(tmp_path / "third", "push")
    git(tmp_path, "clone", *options, (tmp_path / "hub").as_uri(), "colleague")
    colleague = Clone(tmp_path / "colleague")
    assert colleague.apply(yes=False) == colleague.apply("up", yes=False) == ""
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(ownership, "state_folder", lambda _: tmp_path / "records")
        with ownership.claim_hosts(colleague.topology, "up", take_over=False):
            pass
    assert json.loads(note.read_text())["file"] == str(own.file)


@pytest.mark.parametrize("owner", ["own/copy/cluster.yml", "stranger/cluster.yml"])
def test_another_path_or_repository_is_another_project(own, tmp_path, owner):
    git(tmp_path, "init", "stranger")
    (file := tmp_path / owner).parent.mkdir(exist_ok=True)
    file.write_text(f"# another\n{own.file.read_text()}")
    commit(file.parent)
    (tmp_path / "made-from.json").write_text(json.dumps({"file": str(file)}))
    with pytest.raises(OtherCluster):
        own.apply("up")
