"""The live page shows the error of a command that it runs."""

import pytest

from primetime.core.errors import PrimetimeError
from primetime.workflows.control.own_commands import OwnCommands


@pytest.mark.parametrize("codes", [(0, 3), (2,)])
def test_an_error_is_raised_and_is_no_step(tmp_path, monkeypatch, codes):
    monkeypatch.setenv("PRIMETIME_HOME", str(tmp_path))
    steps = []
    with pytest.raises(PrimetimeError, match=r"^no-such: no such topology"):
        OwnCommands().run(["verify"], "no-such", steps.append, codes=codes)
    assert steps == []
