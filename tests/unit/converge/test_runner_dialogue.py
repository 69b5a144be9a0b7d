"""The runner goes on only when its parent has confirmed a lowered limit, and has recorded the beginning."""

import io
import json
from contextlib import nullcontext
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from primetime.converge.engine import run
from primetime.converge.engine.report import BEGINS, LOWERS
from primetime.core.errors import UsageError
from primetime.inventory import lowered_limits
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
