"""`test` on a small repository: a run passes only if each of its tests has passed, and some run has each test."""

import shutil

import pytest

from primetime.cli import _parser
from primetime.cli import test as command_line
from primetime.core.paths import REPO
from primetime.core.terminal.console import Console
from tests.support.runner import command as suite
from tests.support.runner import selection, suite_record
from tests.support.suite import shards

pytestmark = pytest.mark.merge


def parse(line):
    words = ["test", *line.split()]
    return _parser(words).parse_args(words)


@pytest.fixture
def run(tmp_path, monkeypatch, capfd):
    """Writes files of unit tests and runs `test`. Returns its exit code and last line."""
    repository = tmp_path / "repository"
    (repository / "tests/unit").mkdir(parents=True)
    shutil.copy(REPO / "pyproject.toml", repository)
    monkeypatch.setattr(suite, "REPO", repository)
    monkeypatch.setattr(selection, "REPO", repository)
    monkeypatch.setenv("PRIMETIME_CACHE", str(tmp_path / "cache"))
    monkeypatch.setenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")
    monkeypatch.setenv(
        "PYTEST_PLUGINS",
        "pytest_timeout,tests.support.suite.plugin,tests.support.suite.environment,random_order.plugin",
    )

    def run(options="-- tests/unit", **files):
        for name, text in files.items():
            (repository / f"tests/unit/{name}.py").write_text(f"import os, pytest, subprocess, threading\n{text}\n")
        code = command_line.run(parse(f"--time-factor 1 {options}"), Console())
        run.output = capfd.readouterr().out
        return code, run.output.splitlines()[-1]

    return run


def test_errors_in_threads_and_teardowns_and_missing_files_fail(run):
    text = """
@pytest.fixture
def broken(): yield; 1 / 0
def test_a(): thread = threading.Thread(target=lambda: 1 / 0); thread.start(); thread.join()
def test_b(broken): pass
def test_c(): subprocess.run(['misspelt'])"""
    assert run(test_a=text) == (1, "0 passed, 3 failed, 0 skipped")


IN_THE_GATE = """from tests.support.waiting import *
pytestmark = pytest.mark.release
def is_second_try(): return os.path.exists('ran') or os.mkdir('ran')
"""
IN_A_FIXTURE = "@pytest.fixture\ndef demo(): %s\ndef test_a(demo): pass"
IN_A_CLEAN_UP = """def test_a():
    if is_second_try(): return
    try: raise LostEvent
    finally: raise TimedOut"""


def test_a_walk_ends_at_its_first_failed_step(run):
    steps = "def test_a(): assert 0\ndef test_b(): pass"
    walk = f"pytestmark = pytest.mark.random_order(disabled=True)\n{steps}"
    assert run(test_a=walk, test_b=steps) == (1, "1 passed, 2 failed, 0 skipped")
    assert "not reached: 1" in run.output


@pytest.mark.parametrize("body", ["pytest.skip()", "assert 0", "os._exit(0)"])
def test_a_release_run_fails_unless_each_test_has_passed(run, body):
    assert run("--release -- tests/unit", test_a=f"{IN_THE_GATE}def test_a(): {body}")[0] == 1


@pytest.mark.parametrize(
    ("text", "finding"),
    [
        ("def test_a(): wait_for(is_second_try, deadline_s=0)", "unstable"),
        ("def test_a(): wait_for(bool, deadline_s=0)", "failed twice"),
        ("def test_a(): assert is_second_try()", "failed critically"),
        (IN_A_FIXTURE % "wait_for(is_second_try, deadline_s=0, error=LostEvent)", "failed critically"),
        (IN_A_CLEAN_UP, "failed critically"),
    ],
)
def test_the_gate_repeats_a_file_only_after_a_time_out(run, capfd, text, finding):
    (suite.REPO / "tests/unit/test_a.py").write_text(f"import os, pytest\n{IN_THE_GATE}{text}\n")
    record = suite_record.new_run()
    options = ["--release", f"--record={record}", "--time-factor=1"]
    code = suite._run_gate(parse("--release -- tests/unit"), options, record, Console())
    assert f"\n{finding}: tests/unit/test_a.py\n" in capfd.readouterr().out
    assert code == (finding != "unstable")


def test_each_file_of_tests_is_in_a_run():
    files = [str(path.relative_to(REPO)) for path in (REPO / "tests").rglob("test_*.py")]
    assert {file.split("/")[1] for file in files} == {*command_line.GROUPS}
    used = {shards.shard(file, marks) for file in files for marks in ([], ["merge"], ["release"])}
    assert used == {*command_line.SHARDS} == {shard for run in selection.RUNS.values() for shard in run}
    for command, its_shards in selection.RUNS.items():
        arguments = parse(command.removeprefix("test"))
        assert suite.selected_shards(arguments) == list(its_shards)
