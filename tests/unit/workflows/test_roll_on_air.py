"""On air, a roll of fixed hosts runs only if it has nothing to change."""

from types import SimpleNamespace

import pytest

from primetime.core.guards.refusals import ShowOnAir
from primetime.core.messages.progress import SILENT
from primetime.workflows.guards.changing import changing
from primetime.workflows.guards.policy import NO_OVERRIDES
from primetime.workflows.hosts import roll
from tests.support.guarded_cluster import GuardedCluster


def test_it_moves_no_work_and_is_refused_only_with_changes(tmp_path, monkeypatch, capsys, no_local_hosts):
    def run(changed):
        monkeypatch.setattr(roll, "run_deploy", lambda *_, **__: SimpleNamespace(changed=changed))
        return roll.roll(cluster.topology, None, resume=False, back=False, overrides=NO_OVERRIDES, reporter=SILENT)

    cluster = GuardedCluster("nspawn", tmp_path, monkeypatch, capsys)
    cluster.declare(on_air=True)
    monkeypatch.setattr(roll, "changing", changing)
    monkeypatch.setattr(roll.roll_fixed, "list_hosts", lambda *_: ["cache-1"])
    monkeypatch.setattr(roll.roll_fixed, "roll", lambda *_, **__: pytest.fail("a host was rolled"))
    assert run(changed=0) == []
    with pytest.raises(ShowOnAir):
        run(changed=1)
