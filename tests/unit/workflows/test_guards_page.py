"""The refusals that docs/guards.md shows are those of the commands."""

import pytest

from primetime.core import notices
from primetime.core.guards import interruptions
from primetime.core.guards.interruptions import Interruption
from primetime.core.guards.refusals import ShowOnAir
from primetime.core.project_folder.git_checkout import contains, head
from primetime.inventory.records import cluster_record
from primetime.workflows.guards.changing import changing
from tests.support.docs.shown_output import assert_shown
from tests.support.guarded_cluster import KEY, NAME, GuardedCluster
from tests.support.team import commit, git


def test_the_page_shows_the_real_refusals(tmp_path, monkeypatch, capsys, no_local_hosts):
    cluster, printed = GuardedCluster("nspawn", tmp_path, monkeypatch, capsys), []
    monkeypatch.setattr("primetime.core.records.identity.operator", lambda: "first@laptop")
    for function in (head, contains):
        monkeypatch.setattr(f"primetime.core.project_folder.git_checkout.{function.__name__}", function)

    def run(*words):
        cluster.run(words)
        printed.append(cluster.stderr)
        notices.listen(lambda text: printed.append(f"primetime: {text}\n"))

    cluster.declare(on_air=True, protect_data=True)
    restart = Interruption("restart primetime-redis on cache-1", "cache-1", "primetime-redis")
    with pytest.raises(ShowOnAir) as refusal, changing(cluster.topology, "converge"):
        interruptions.announce(NAME, [restart])
    printed.append(f"primetime: {refusal.value}\n")
    run("down", "--yes")
    cluster.apply()
    cluster.declare(operators={"first": KEY, "second": KEY[:-1] + "B"})
    cluster.apply()
    run("demo", "reset")

    git(tmp_path, "init")
    (tmp_path / ".gitignore").write_text(f"*\n!{cluster.file.name}\n")
    commit(tmp_path)
    cluster.declare(protect_data=True)
    commit(tmp_path)
    cluster.apply()
    git(tmp_path, "checkout", "HEAD~1")
    run("converge")
    cluster_record.write(cluster.topology, "guards", "{")
    run("down", "--yes")

    notices.listen(lambda _: None)
    text = "".join(printed).replace(str(cluster.file), NAME).replace(NAME, "tv-production")
    for page in ("docs/guards.md", "primetime/inventory/records/FORMAT.md"):
        assert_shown(page, text.replace("bin/primetime", "primetime"))
