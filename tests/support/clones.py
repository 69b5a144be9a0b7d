"""Clones of a project that apply it to a cluster without hosts. Git and the guard are real."""

import yaml

from primetime.core import notices
from primetime.core.guards.confirmation import Answer
from primetime.core.project_folder.git_checkout import contains, head
from primetime.drivers.ssh.revoked_keys import fingerprints
from primetime.inventory.records import guard_record
from primetime.topology import load
from primetime.workflows.guards.changing import changing, to_apply
from primetime.workflows.guards.policy import Overrides
from tests.support.guarded_cluster import KEY, GuardedCluster, declaration
from tests.support.team import commit, git

OTHER = KEY[:-1] + "B"
ONE, BOTH = {"first": KEY}, {"first": KEY, "second": OTHER}
REVOKED = fingerprints({"second": [OTHER]})
READMITS = "so it would admit the revoked key of second"


class Clone:
    def __init__(self, folder):
        self.folder, self.file = folder, folder / "cluster.yml"

    def declare(self, operators=ONE, **keys):
        self.file.write_text(yaml.safe_dump(declaration("nspawn") | {"operators": operators, **keys}))

    @property
    def topology(self):
        return load(str(self.folder / "cluster.yml"))

    @property
    def record(self):
        return guard_record.read(self.topology)

    def apply(self, action="converge", **overrides):
        """Returns the warnings. Unless a test says otherwise, it is a script that answers each question."""
        notices.listen((warnings := []).append)
        given = Overrides(**{"yes": True, "accept": list(Answer) * overrides.get("yes", True), **overrides})
        guard = changing(to_apply(self.topology, given), action, given)
        with guard as change, change.applying():
            if action != "up":
                change.record_commit()
        return "\n".join(warnings)

    def clone(self, *options):
        git(self.folder, "clone", *options, self.folder.as_uri(), "../colleague")
        return Clone(self.folder.with_name("colleague"))


def first_clone(tmp_path, monkeypatch, capsys):
    """Yields a clone that has committed and applied both operators."""
    GuardedCluster("nspawn", tmp_path, monkeypatch, capsys)
    for function in (head, contains):
        monkeypatch.setattr(f"primetime.core.project_folder.git_checkout.{function.__name__}", function)
    git(tmp_path, "init", "-b", "main", "own")
    clone = Clone(tmp_path / "own")
    clone.declare(BOTH)
    commit(clone.folder)
    monkeypatch.setattr("primetime.workflows.guards.history_entry.SEND_TIMEOUT_S", 600)
    clone.apply()
    yield clone
    notices.listen(lambda _: None)
