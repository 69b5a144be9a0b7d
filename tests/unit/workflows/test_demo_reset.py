"""The order of a reset's steps. tests/cluster/test_demo_reset.py has its results."""

from concurrent.futures import Future
from threading import Event
from types import SimpleNamespace

import pytest

from primetime.converge.engine.report import ConvergeReport, Failure
from primetime.core.messages.progress import SILENT
from primetime.topology import load
from primetime.workflows.demo import on_hosts, reset
from primetime.workflows.demo import seed as demo_seed


@pytest.mark.parametrize("failures", [(), (Failure("store-1", "Install Java", ""),)])
def test_tables_are_cleared_only_after_a_converge_has_succeeded(failures, monkeypatch):
    clearing, seeded = Event(), Future()
    seeded.set_result(None)

    def converge(*_, **__):
        assert not clearing.wait(0.1), "it would enable a table that is being truncated"
        return ConvergeReport(changed=0, operations=1, changes=(), failures=failures)

    monkeypatch.setattr(on_hosts, "converge", converge)
    monkeypatch.setattr(demo_seed, "send", lambda *_: None)
    monkeypatch.setattr(reset, "clear_data", lambda *_: clearing.set())
    *_, report = on_hosts._reseed(SimpleNamespace(topology=load("demo")), seeded, SILENT)
    assert (report.failures, clearing.is_set()) == (failures, not failures)
