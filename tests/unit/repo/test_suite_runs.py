"""`test` on a small repository: selection, totals, capabilities and --resume."""

import os
import shutil
import subprocess
import sys

import pytest

from primetime.cli import _parser
from primetime.cli import test as command_line
from primetime.core.errors import UsageError
from primetime.core.paths import REPO
from primetime.core.terminal.console import Console
from primetime.providers.doctor import prerequisites
from tests.support.runner import command as suite
from tests.support.runner import selection, suite_programs, suite_record, suite_verdict
from tests.support.suite import shards, sharing

pytestmark = pytest.mark.costly

COMMIT = "git -c user.name=a -c user.email=a@example.org commit -qm a --allow-empty"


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

    def run(options="", **files):
        for name, text in files.items():
            (repository / f"tests/unit/{name}.py").write_text(f"import os, pytest, subprocess, threading\n{text}\n")
        code = command_line.run(parse(f"--time-factor 1 {options} -- tests/unit"), Console())
        run.output = capfd.readouterr().out
        return code, run.output.splitlines()[-1]

    return run


def test_a_missing_capability_skips_and_fails_with_all(run):
    text = "@pytest.mark.needs('no-such-program')\ndef test_a(): pass\n@pytest.mark.long\ndef test_b(): pass"
    assert run(test_a=text) == (0, "0 passed, 0 failed, 1 skipped")
    assert run("--all") == (1, "1 passed, 1 failed, 0 skipped")


def test_a_test_fails_if_only_a_later_tier_installs_its_program(run):
    assert run(test_a="@pytest.mark.needs('chromium')\ndef test_a(): pass") == (1, "0 passed, 1 failed, 0 skipped")
    assert "the tier quick does not install chromium" in run.output


def test_errors_in_threads_and_teardowns_and_missing_files_fail(run):
    text = """
@pytest.fixture
def broken(): yield; 1 / 0
def test_a(): thread = threading.Thread(target=lambda: 1 / 0); thread.start(); thread.join()
def test_b(broken): pass
def test_c(): subprocess.run(['misspelt'])"""
    assert run(test_a=text) == (1, "0 passed, 3 failed, 0 skipped")


def test_an_interrupted_selection_ends_its_fixtures(run):
    text = """import signal, time
@pytest.fixture
def server(): yield; time.sleep(0.5); open('ran-teardown', 'w').close()
def test_a(server): os.kill(os.getppid(), signal.SIGINT); time.sleep(60)"""
    file = suite.REPO / "tests/unit/test_a.py"
    file.write_text(f"import os, pytest\n{text}\n")
    program = f"""
import argparse, pathlib
from tests.support.runner import command
command.REPO = pathlib.Path({str(suite.REPO)!r})
command._run_selection(argparse.Namespace(pytest=["tests/unit"], minutes=None), [])"""
    done = subprocess.run([sys.executable, "-c", program], cwd=REPO, capture_output=True, text=True)
    assert "KeyboardInterrupt" in done.stderr and (suite.REPO / "ran-teardown").exists()


def test_a_failure_can_be_read_before_the_run_ends(run, tmp_path):
    run(test_a="def test_a(): raise ValueError('the cause')\ndef test_b(): os._exit(0)")
    (failures,) = (tmp_path / "cache").rglob("*.txt")
    assert failures.read_text().startswith("FAILED tests/unit/test_a.py::test_a\n")
    assert "ValueError: the cause" in failures.read_text()


def test_resume_repeats_unfinished_files_also_after_a_fix(run, monkeypatch):
    text = """
def test_a(): pass
@pytest.mark.independent
def test_b(): pass
def test_c(): os.environ.get('SURVIVE') or os._exit(0)"""
    assert run("--all", test_a="def test_a(): pass", test_b=text) == (1, "3 passed, 0 failed, 0 skipped")
    monkeypatch.setenv("SURVIVE", "1")
    assert run("--all --resume", shared_code="") == (0, "2 passed, 0 failed, 0 skipped")
    assert "not repeated: 2 " in run.output


def test_resume_begins_again_after_a_finished_run(run):
    assert run("--all", test_a="def test_a(): pass")[0] == 0
    assert run("--all --resume", test_a="def test_a(): assert 0") == (1, "0 passed, 1 failed, 0 skipped")


def test_resume_takes_no_results_from_other_options(run):
    assert run(test_a="def test_a(): pass", test_b="def test_b(): assert 0")[0] == 1
    assert run("--all --resume") == (1, "1 passed, 1 failed, 0 skipped")


def test_the_slow_tier_draws_and_prints_a_new_seed_which_resume_keeps(run):
    text = "from tests.support import rotation\ndef test_a(): assert not f'drawn by {rotation.seed}'"

    def seed(options):
        run(options, test_a=text)
        printed = run.output.split(",")[0].removeprefix("seed ")
        assert f"drawn by {printed}'" in run.output
        return printed

    first, second = seed("--all"), seed("--all")
    assert first != second
    assert [seed("--all --resume"), seed("--all --seed 5"), seed("")] == [second, "5", "0"]


def test_all_fails_if_a_test_is_skipped(run):
    assert run("--all", test_a="def test_a(): pytest.skip()")[0] == 1


IN_THE_GATE = """from tests.support.waiting import *
pytestmark = [pytest.mark.long, pytest.mark.gate]
def is_second_try(): return os.path.exists('ran') or os.mkdir('ran')
"""
IN_A_FIXTURE = "@pytest.fixture\ndef demo(): %s\ndef test_a(demo): pass"
IN_A_CLEAN_UP = """def test_a():
    if is_second_try(): return
    try: raise LostEvent
    finally: raise TimedOut"""


@pytest.fixture
def gate(run, monkeypatch):
    monkeypatch.setenv("PRIMETIME_GATE_CLONE", str(suite.REPO))
    return run


def test_the_gate_runs_only_the_marked_tests(gate):
    slow = "pytestmark = pytest.mark.long\ndef test_a(): assert 0\n@pytest.mark.gate\ndef test_b(): pass"
    assert gate("--release", test_slow=slow, test_quick="def test_a(): assert 0") == (
        0,
        "1 passed, 0 failed, 0 skipped",
    )


@pytest.mark.parametrize(
    ("text", "finding"),
    [
        ("def test_a(): wait_for(is_second_try, deadline_s=0)", "unstable"),
        ("def test_a(): is_second_try() or subprocess.run(['sleep', '9'], timeout=0.01)", "unstable"),
        (IN_A_FIXTURE % "assert is_second_try()", "unstable"),
        ("def test_a(): wait_for(bool, deadline_s=0)", "failed twice"),
        ("def test_a(): assert is_second_try()", "failed critically"),
        ("def test_a(): wait_for(is_second_try, deadline_s=0, error=LostEvent)", "failed critically"),
        (IN_A_FIXTURE % "wait_for(is_second_try, deadline_s=0, error=LostEvent)", "failed critically"),
        (IN_A_CLEAN_UP, "failed critically"),
    ],
)
def test_the_exception_decides_whether_the_gate_repeats_a_failed_file(gate, text, finding):
    code, _ = gate("--release", test_a=IN_THE_GATE + text)
    assert f"\n{finding}: tests/unit/test_a.py\n" in gate.output
    assert code == (finding != "unstable")


def test_the_gate_takes_no_result_from_an_earlier_run(gate):
    text = IN_THE_GATE + "def test_a(): assert not is_second_try()"
    assert [gate("--release", test_a=text)[0] for _ in range(2)] == [0, 1]
    with pytest.raises(UsageError, match="one run"):
        gate("--release --resume")


@pytest.mark.parametrize(
    ("outcome", "code", "verdict"),
    [
        ("passed", 0, "has passed, with 1 test in 5 min"),
        ("pending", 1, "is not proved"),
        ("failed", 1, "has failed in 1 file"),
        ("failed critically", 1, "has failed in 1 file"),
    ],
)
def test_the_verdict_of_a_whole_gate(tmp_path, outcome, code, verdict):
    suite_record.append(tmp_path / "run.jsonl", ["a"], outcome)
    assert verdict in suite_verdict.describe_verdict(tmp_path / "run.jsonl", code, 5)


def test_the_factor_stretches_waits_and_a_slow_recovery_is_only_reported(gate):
    text = """
def test_a(): until = time.monotonic() + 0.3; wait_for(lambda: time.monotonic() > until, deadline_s=0.01)
def test_b(): wait_for_recovery(lambda: True, 'the store', 0)"""
    assert gate("--release --time-factor 50", test_spool=IN_THE_GATE + text)[0] == 0
    assert "slow recovery: the store: " in gate.output


def test_a_walk_ends_at_its_first_failed_step(run):
    steps = "def test_a(): assert 0\ndef test_b(): pass"
    walk = f"pytestmark = pytest.mark.random_order(disabled=True)\n{steps}"
    assert run(test_a=walk, test_b=steps) == (1, "1 passed, 2 failed, 0 skipped")
    assert "not reached: 1" in run.output


def test_a_limited_run_takes_the_file_whose_last_pass_is_oldest(run):
    files = {f"test_{name}": f"def test_a(): print('{name}', file=open('ran', 'a'), flush=True)" for name in "ab"}
    assert [run("--all --minutes 1e-9", **files)[0] for _ in range(3)] == [0, 0, 0]
    assert (suite.REPO / "ran").read_text().split() == ["a", "b", "a"]


@pytest.mark.parametrize(
    ("file", "needed"),
    [
        ("cluster/test_first_show_on_servers.py", set()),
        ("wire/stage/test_without_storage.py", {"firefox-esr"}),
    ],
)
def test_one_file_gets_only_its_own_programs(file, needed):
    code = suite_programs.read_code(REPO, [REPO / "tests" / file])
    assert (
        suite_programs.select_needed(prerequisites.TEST_ALL, code).keys() & {"firefox-esr", "mariadbd", "tsung"}
        == needed
    )


@pytest.fixture
def committed(run):
    """A commit with the real .ci/run, whose bin/primetime only prints its folder and words."""
    (command := suite.REPO / "bin/primetime").parent.mkdir()
    command.write_text(
        '#!/bin/sh\necho "$PWD" "$@"\n[ "$PRIMETIME_GATE_CLONE" != "$(pwd -P)" ] || exit 7\n[ "$*" != "$FAILING" ]\n'
    )
    command.chmod(0o755)
    (suite.REPO / ".ci").mkdir()
    shutil.copy(REPO / ".ci/run", suite.REPO / ".ci")
    subprocess.run(f"git init -q && git add . && {COMMIT}", shell=True, cwd=suite.REPO, check=True)
    return command


@pytest.mark.needs("git", "mount", "namespaces")
@pytest.mark.parametrize(
    ("script", "is_admitted"),
    [
        (".ci/run", True),
        ("true", False),
        (".ci/run --lint", False),
        ("FAILING=test .ci/run", False),
        ("FAILING='test --hosts' .ci/run", False),
        ("touch uncommitted; .ci/run", False),
        (f".ci/run; {COMMIT}", False),
    ],
)
def test_the_whole_gate_requires_that_its_commit_has_passed_ci(committed, script, is_admitted):
    subprocess.run(script, shell=True, cwd=suite.REPO)
    if is_admitted:
        assert command_line.run(parse("--release"), Console()) == 7
    else:
        with pytest.raises(UsageError, match=r"has not passed \.ci/run"):
            command_line.run(parse("--release"), Console())


@pytest.mark.needs("git")
def test_the_gate_tests_the_last_commit_in_a_clone_and_removes_it(run, committed, tmp_path):
    committed.write_text("an edit")
    (of_killed_run := tmp_path / "cache/old").mkdir(parents=True)
    (tmp_path / "cache/gate-clone").symlink_to(of_killed_run)
    (compiled := tmp_path / "cache/pycache" / of_killed_run.relative_to("/")).mkdir(parents=True)
    code, line = run("--release --seed 5")
    clone, words = line.split(" ", 1)
    assert (code, words) == (7, "test --release --seed=5 --time-factor=1.0 -- tests/unit")
    assert not os.path.lexists(clone) and not of_killed_run.exists() and not compiled.exists()


def test_processes_share_the_tests_and_remove_a_cluster_after_its_last_test(run, tmp_path):
    run(
        conftest="@pytest.fixture(scope='session')\ndef demo(): print('up'); yield; print('down')",
        test_a="def test_a(): print('a')\ndef test_b(demo): print('b')",
        test_c="def test_c(demo): print('c')",
        test_d="def test_d(): print('d')",
    )
    (claims := tmp_path / "claims").mkdir()

    def printed(*options):
        words = [sys.executable, "-m", "pytest", "-sqq", f"--claims={claims}", *options, "tests/unit"]
        return subprocess.check_output(words, cwd=suite.REPO, text=True).replace(".", "").split()

    assert printed("--hidden") == ["a", "d"]
    next(claims.glob("*test_d.py")).unlink()
    assert printed() == ["up", "b", "c", "down", "d"]
    assert printed() == []


@pytest.mark.parametrize(("tier", "turns"), [("--release", [["wire"], ["cluster"]]), ("--all", [["wire", "cluster"]])])
def test_only_the_gate_keeps_other_servers_apart_from_the_hosts(tier, turns, monkeypatch):
    ran = []
    monkeypatch.setattr(suite, "_run_lanes", lambda _, __, groups: ran.append(groups) or {groups[0]: len(ran)})
    codes = suite._run_tests(parse(f"{tier} --group wire --group cluster"), [])
    assert ran == turns
    assert len(codes) == len(turns)


def test_a_result_counts_although_another_process_lists_the_test_later(tmp_path):
    for outcome in ("passed", "pending"):
        suite_record.append(tmp_path / "run.jsonl", ["a"], outcome)
    assert suite_record.outcomes(tmp_path / "run.jsonl") == {"a": "passed"}


@pytest.mark.parametrize(
    "line", ["", "--group wire", "--all --shard services", "-- -k roles", "-- tests/unit/a.py::test"]
)
def test_these_need_no_hosts(line):
    assert {*suite.selected_groups(parse(line))} <= {*suite.LOCAL}


@pytest.mark.parametrize(
    "line", ["--hosts", "--release", "--all", "--shard ec2", "-- tests", "-- tests/unit/../machine"]
)
def test_these_need_hosts(line):
    assert "machine" in suite.selected_groups(parse(line))


@pytest.mark.parametrize(
    ("folder", "marks", "tier", "shard"),
    [
        ("unit", "", "quick", "quick"),
        ("unit", "costly", "merge", "services"),
        ("wire", "", "merge", "services"),
        ("wire", "quick", "quick", "quick"),
        ("wire", "quick long", "extended", "services"),
        *((folder, "", "merge", "hosts") for folder in ("machine", "cluster", "fault", "alerts", "crash", "checks")),
        ("machine", "gate", "merge", "hosts"),
        ("machine", "long gate", "gate", "slow-machine"),
        ("machine", "long", "extended", "slow-machine"),
    ],
)
def test_the_marks_of_a_new_test_decide_when_it_runs(folder, marks, tier, shard):
    file = f"tests/{folder}/test_new.py"
    assert (shards.tier(file, marks.split()), shards.shard(file, marks.split())) == (tier, shard)


def test_each_shard_and_each_pattern_has_files():
    files = [str(path.relative_to(REPO)) for path in (REPO / "tests").rglob("test_*.py")]
    patterns = [pattern for row in shards.SLOW.values() for pattern in row]
    patterns += [pattern for row in sharing.SERIES.values() for pattern in row if "/" in pattern]
    assert {shards.shard(file, []) for file in files} | {shards.shard(file, ["long"]) for file in files} == {
        *command_line.SHARDS
    }
    assert [pattern for pattern in patterns if not any(shards.matches(file, [pattern]) for file in files)] == []
