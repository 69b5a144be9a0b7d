"""A trial's verdict follows from Alertmanager's counters, which also count other messages."""

from collections import Counter
from collections.abc import Iterator
from itertools import chain, repeat

import pytest

from primetime.maintenance import notifications
from primetime.maintenance.notifications import Alertmanager, Routes


@pytest.mark.parametrize(
    ("routes", "started", "requests", "is_accepted"),
    [
        pytest.param(Routes(changes=("slack",)), 2, 1, True, id="an earlier news item ends without a request"),
        pytest.param(Routes(changes=("slack",)), 1, 0, False, id="the request for the news hangs"),
        pytest.param(Routes(page=("slack",)), 1, 1, True, id="the page is answered"),
        pytest.param(Routes(page=("slack",)), 2, 1, False, id="only one of two pages is answered"),
    ],
)
def test_a_trial_is_accepted_when_its_requests_are_answered(
    monkeypatch: pytest.MonkeyPatch, routes: Routes, started: int, requests: int, is_accepted: bool
) -> None:
    after = Counter({("slack", "started"): started, ("slack", "requests"): requests})
    readings: Iterator[Counter[tuple[str, str]]] = chain([Counter()], repeat(after))
    monkeypatch.setattr(Alertmanager, "_counters", lambda _: next(readings))
    monkeypatch.setattr(Alertmanager, "_obstacles", lambda *_: {})
    monkeypatch.setattr(Alertmanager, "post", lambda *_: None)
    monkeypatch.setattr(notifications, "ANSWER_S", 0.0)
    [trial] = Alertmanager("tv", ("", 0), routes, str).trial("a test")
    assert trial.problem.startswith("no answer") != is_accepted
