"""An open poll is on air only while it has recent votes, by the collector's own page."""

from contextlib import nullcontext

import pytest

from primetime.core.guards.refusals import ShowOnAir
from primetime.inventory import service_health
from primetime.inventory.model import HostAccess, Inventory
from primetime.workflows.guards import air
from primetime.workflows.guards.changing import require_allowed
from tests.support.guarded_cluster import GuardedCluster


@pytest.mark.parametrize(("show", "age_s", "is_on_air"), [("quiz", 3, True), ("quiz", 700, False), ("drill", 3, False)])
def test_a_show_without_a_time_is_protected_by_its_poll(
    show, age_s, is_on_air, tmp_path, monkeypatch, capsys, no_local_hosts
):
    def examine(_, node, pages=()):
        poll = f'{{show="{show}",poll="final"}}'
        samples = {f"open_poll_votes{poll}": 10, f"last_vote_timestamp_seconds{poll}": 1000}
        samples["report_timestamp_seconds"] = 1000 + age_s
        text = "".join(f"primetime_collector_{name} {value}\n" for name, value in samples.items())
        texts = {page: text for page in pages if page.group == "collector"}
        return service_health.Health(node, pages=texts)

    cluster = GuardedCluster("nspawn", tmp_path, monkeypatch, capsys)
    cluster.declare(groups={"edge": {"roles": ["collector"], "count": 1, "memory_mb": 384}})
    located = {"edge-1": HostAccess("10.40.0.5", "", "", "")}
    monkeypatch.setattr(air, "_find_hosts", lambda topology: Inventory(topology, located, "", ()))
    monkeypatch.setattr(service_health, "examine", examine)
    with pytest.raises(ShowOnAir, match="poll final of quiz is on air") if is_on_air else nullcontext():
        require_allowed(cluster.topology, "down")
