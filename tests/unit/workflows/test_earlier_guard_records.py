"""The three records of 0.11.0 still protect a cluster."""

import json
from dataclasses import replace
from pathlib import Path

import pytest

from primetime.core import notices
from primetime.core.guards.refusals import CheckoutBehind
from primetime.core.project_folder.git_checkout import contains, head
from primetime.inventory.records import cluster_record
from primetime.workflows.app.source_guard import guarding_source
from primetime.workflows.guards.changing import Terms, changing
from tests.support.clones import Clone
from tests.support.guarded_cluster import NAME, GuardedCluster
from tests.support.team import git

pytestmark = pytest.mark.merge

RECORDED = Path(__file__).parents[1] / "recorded"
TOPOLOGY = f"""\
name: {NAME}
provider: nspawn
image: bookworm
partial: true
shows: [SHOWS]
groups: {{cache: {{roles: [redis], count: 1, memory_mb: 256}}}}
"""
_DATES = dict.fromkeys(("GIT_AUTHOR_DATE", "GIT_COMMITTER_DATE"), "2027-01-04T10:00:00Z")


def create_project(folder):
    """Two commits with fixed ids. The second adds a show, and changes a file of the hosts and one of the app."""
    git(folder.parent, "init", "-b", "main", folder.name)
    (folder / "app").mkdir()
    for shows, text in (("quiz", "first"), ("quiz, gala", "second")):
        (folder / "cluster.yml").write_text(TOPOLOGY.replace("SHOWS", shows))
        (folder / "site.conf").write_text(text)
        (folder / "app/page.html").write_text(text)
        git(folder, "add", "--all")
        git(folder, "commit", "-m", text, **_DATES)


def test_its_three_records_protect_before_and_after_they_become_one(tmp_path, monkeypatch, capsys, no_local_hosts):
    def deploy():
        guard = changing(clone.topology, "app deploy", terms=Terms(checks_commit=False))
        with guard as change:
            change.seen = replace(change.seen, checks_checkout=True)  # so that only the app's files are compared
            with guarding_source(change, clone.folder / "app"):
                pass

    GuardedCluster("nspawn", tmp_path, monkeypatch, capsys)
    for function in (head, contains):
        monkeypatch.setattr(f"primetime.core.project_folder.git_checkout.{function.__name__}", function)
    create_project(tmp_path / "own")
    clone = Clone(tmp_path / "own")
    records = json.loads((RECORDED / "guard_records_of_0.11.0.json").read_text())
    for name, text in records.items():
        cluster_record.write(clone.topology, name, text)
    first = clone.record
    assert first.protect_shows and first.shows == ("quiz", "gala")
    for _ in ("before", "after"):
        git(clone.folder, "checkout", "HEAD~1")
        with pytest.raises(CheckoutBehind, match=r"remove the show gala.*site\.conf"):
            clone.apply()
        with pytest.raises(CheckoutBehind, match=r"undo it in app/page\.html"):
            deploy()
        git(clone.folder, "checkout", "main")
        assert clone.apply() == ""
        deploy()
        for name in ("applied", "app-source"):
            cluster_record.write(clone.topology, name, "")
    notices.listen(lambda _: None)
    assert (clone.record.id, clone.record.differences(first)) == (first.id, [])
