"""A drill's phones follow the current inventory."""

from unittest.mock import Mock

import pytest

from primetime.core.errors import PrimetimeError
from primetime.inventory import phones
from primetime.shows.drills import cluster


def test_a_failed_look_up_of_new_collectors_is_repeated(monkeypatch: pytest.MonkeyPatch) -> None:
    topology = Mock(polls=(), in_group=lambda group: [])
    inventories = [Mock(topology=topology)]
    answers = [([("192.0.2.1", 8080)], None), PrimetimeError("AWS does not answer"), ([("192.0.2.2", 8080)], None)]
    monkeypatch.setattr(phones, "way_in", Mock(side_effect=answers))
    monkeypatch.setattr(phones, "token", lambda topology, show: "")
    connected = cluster.connect(lambda: inventories[-1], "drill")

    inventories.append(Mock(topology=topology))
    with pytest.raises(PrimetimeError):
        connected.entrances()

    assert [entrance.host for entrance in connected.entrances()] == ["192.0.2.2"]
