"""The runner goes on only when its parent has confirmed a lowered limit, and has recorded the beginning."""

import io
import json
from contextlib import nullcontext
from types import SimpleNamespace
from unittest.mock import ANY, Mock, call

import pytest

from primetime.converge.engine import run
from primetime.converge.engine.report import BEGINS, LOWERS
from primetime.core.errors import UsageError
from primetime.inventory import lowered_limits
from primetime.inventory.model import HostAccess
from primetime.topology import load

MESSAGES = ({LOWERS: ["redis-1"]}, {BEGINS: True}, {"error": "the end", "exit_code": 2})


@pytest.mark.parametrize(("refusal", "answers"), [(None, ["confirmed", "begin"]), (UsageError("refused"), [])])
@pytest.mark.usefixtures("no_local_hosts")
def test_a_refused_limit_leaves_the_runner_waiting(monkeypatch, tmp_path, refusal, answers):
    confirm = Mock(side_effect=refusal)
    monkeypatch.setattr(lowered_limits, "confirm", confirm)
    monkeypatch.setattr(run, "Recording", Mock())
    with (tmp_path / "input").open("w") as runner_input:
        output = io.StringIO("".join(f"{json.dumps(message)}\n" for message in MESSAGES))
        process = SimpleNamespace(stdin=runner_input, stdout=output, wait=Mock())
        monkeypatch.setattr(run, "start_runner", lambda: nullcontext(run.Runner(process, None)))
        with pytest.raises(UsageError, match="refused" if refusal else "the end"):
            run.converge(load("demo"))
        assert runner_input.closed == (refusal is None)  # the end of its input would let it go on
    arguments, *lines = (tmp_path / "input").read_text().splitlines()
    assert "--check-limits" in json.loads(arguments)
    assert (confirm.call_args.args[1], lines) == (["redis-1"], answers)
    assert run.Recording.return_value.begin.called == (refusal is None)


@pytest.mark.parametrize(("limit", "expected"), [((), ["a", "b"]), (("b", "stopped"), ["b"])])
def test_the_parent_begins_all_logins_of_the_runner_before_it_waits_for_one(monkeypatch, limit, expected):
    located = {name: HostAccess("10.0.0.1", "key", "known_hosts", "config") for name in ("a", "b", "stopped")}
    inventory = SimpleNamespace(located=located, down={"stopped": "is stopped"})
    monkeypatch.setattr(run, "locator_of", lambda _: SimpleNamespace(inventory=lambda here: inventory))
    start_login = Mock()
    monkeypatch.setattr(run.ssh, "start_login", start_login)
    run._log_in(Mock(), limit)
    started = [call("config", name, is_patient=True) for name in expected]
    assert start_login.mock_calls == [*started, *[call().wait(ANY)] * len(expected)]
