"""The process of a converge that the command starts early."""

import pytest

from primetime.core.paths import PROJECT_VARIABLE
from primetime.core.processes import converge_process
from primetime.core.processes.converge_process import start_runner, starting_early


@pytest.fixture
def early(monkeypatch):
    monkeypatch.setattr(converge_process, "MODULE", "json.tool")  # it waits for its input too
    environment = converge_process.child_environment
    monkeypatch.setattr(converge_process, "child_environment", lambda: environment() | {"PYTEST_CURRENT_TEST": ""})
    with starting_early():
        [(runner, _)] = converge_process._early
        yield runner.process


def test_it_serves_the_first_converge_and_ends_with_it(early):
    with start_runner() as first:
        assert first.process is early and early.poll() is None
    assert early.poll() is not None
    with start_runner() as second:
        assert second.process.poll() is None


def test_a_converge_of_another_project_gets_another_process(early, monkeypatch, tmp_path):
    monkeypatch.setenv(PROJECT_VARIABLE, str(tmp_path))
    with start_runner() as runner:
        assert runner.process.poll() is None and early.poll() is not None


def test_it_ends_with_a_command_that_has_not_used_it():
    with starting_early():
        [(runner, _)] = converge_process._early
    assert runner.process.poll() is not None and converge_process._early == []
