"""Commands for local hosts keep the exit codes and JSON fields of the last release."""

import pytest

from tests.conftest import Cli
from tests.support.released_surface import RECORDED, assert_session_is_kept

pytestmark = pytest.mark.release


def test_a_recorded_session_has_the_same_results(tmp_path, monkeypatch):
    monkeypatch.setenv("PRIMETIME_HOME", str(tmp_path / "home"))
    with Cli(RECORDED / "hosts.yml").converged() as cli:
        assert_session_is_kept("session_on_hosts", cli.topology, tmp_path)
