"""Random ordinary commands for a topology without a protective key, against a model of the rule about shows.

Parser, workflows, record and guard are real. A drawn plan stands in for the work, and is announced like a real one.
"""

import random
from collections import Counter
from contextlib import contextmanager
from datetime import UTC, datetime, timedelta

import pytest
import yaml

from primetime.core import notices
from primetime.core.guards import interruptions
from primetime.core.guards.interruptions import Interruption
from primetime.core.terminal.console import Console
from primetime.shows.flow.poll_gains import PollGain
from primetime.workflows.guards.changing import changing
from tests.support.guarded_cluster import ADMITTED, NAME, GuardedCluster, WorkBegins, declaration, stopping, users_of

pytestmark = pytest.mark.merge

# Line → whether it always stops something that votes need.
LINES = {
    "up --yes": False,
    "converge": False,
    "app rollback": False,
    "down --yes": True,
    "down --node cache-2 --yes": True,
    "restore --from backups": True,
    "maintain cache-1 --for 1h": True,
}
FOR_PROCESSES = ("up --yes", "down --yes", "restore --from backups")
PLANS = {"": False, "primetime-prometheus": False, "primetime-redis": True, "primetime-collector": True}


def declare(cluster, hours):
    """A show that began ten minutes ago and lasts so long; with 0, one without a time."""
    data = {key: value for key, value in declaration(cluster.provider).items() if key != "operators"}
    show = {
        "name": "quiz",
        "start": cluster.start,
        "time_zone": "UTC",
        "lasts": f"{hours}h",
        "updates": 10,
        "within": "5s",
    }
    cluster.file.write_text(yaml.safe_dump(data | {"shows": [show if hours else "quiz"]}))


@pytest.mark.parametrize("has_terminal", [False, True])
@pytest.mark.parametrize("provider", ["nspawn", "processes", "ssh", "ec2"])
def test_exactly_the_interruptions_of_a_show_are_refused(
    provider, has_terminal, tmp_path, monkeypatch, capsys, no_local_hosts
):
    @contextmanager
    def working(*arguments, **options):
        with changing(*arguments, **options) as change:
            if change.action in ("up", "converge"):
                interruptions.announce(NAME, [Interruption(f"restart {unit}", "cache-1", unit)] if unit else [])
                with change.applying():
                    pass
            raise WorkBegins
        yield

    cluster = GuardedCluster(provider, tmp_path, monkeypatch, capsys)
    cluster.start = f"{datetime.now(UTC) - timedelta(minutes=10):%Y-%m-%d %H:%M}"
    for module in users_of(changing):
        assert module.changing is stopping
        monkeypatch.setattr(module, "changing", working)
    polls = []
    monkeypatch.setattr("primetime.workflows.guards.air._find_live_polls", lambda _: polls)
    monkeypatch.setattr(Console, "can_ask", lambda _: has_terminal)
    monkeypatch.setattr(Console, "ask", lambda _, question: pytest.fail(question))
    draw, outcomes = random.Random(f"{provider} {has_terminal}"), Counter()
    applied = 0
    for _ in range(30):
        hours = draw.choice([0, 0, applied, applied + 1])
        declare(cluster, hours)
        polls[:] = [PollGain("quiz", "final", gain=5)] * (draw.random() < 0.2)
        line = draw.choice(FOR_PROCESSES if provider == "processes" else [*LINES, "up --yes", "converge"])
        applies = line in ("up --yes", "converge")
        unit = draw.choice(list(PLANS)) if applies else ""
        is_meant = draw.random() < 0.2
        is_on_air = bool(hours or applied or polls)
        harms = LINES[line] or PLANS[unit] or (applies and hours < applied)
        expected = "on_air" if is_on_air and harms and not is_meant else ADMITTED
        outcome = cluster.run(line.split() + ["--during-show"] * is_meant)
        assert outcome == expected, (line, unit, hours, applied, polls, cluster.stderr)
        applied = hours if applies and outcome == ADMITTED else applied
        outcomes[outcome, is_on_air] += 1
    notices.listen(lambda _: None)
    assert outcomes[ADMITTED, True] and outcomes["on_air", True]
