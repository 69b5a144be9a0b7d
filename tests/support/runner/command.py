"""The work of `primetime test`: runs pytest in parallel lanes, or the linter and the type checker."""

import argparse
import os
import secrets
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor, wait
from contextlib import contextmanager, nullcontext
from pathlib import Path

from primetime.artifacts import jars, jvm_class_archive, loops, programs
from primetime.cli.test import GROUPS
from primetime.core.errors import PrimetimeError
from primetime.core.filesystem import file_lock
from primetime.core.paths import REPO
from primetime.core.processes import subprocesses
from primetime.core.terminal.console import Console
from primetime.providers import doctor
from primetime.providers.doctor import host, prerequisites
from primetime.topology import load
from tests.support.runner import (
    gate_clone,
    suite_hosts,
    suite_programs,
    suite_record,
    suite_speed,
    suite_verdict,
)
from tests.support.runner.selection import (
    LOCAL,
    group_folder,
    is_whole_release,
    left_out,
    named_paths,
    pytest_arguments,
    selected_groups,
    selected_shards,
    selects_slow_tests,
)

LINTERS = (
    ("ruff", ["ruff", "check", "-q", "."]),
    ("format", ["ruff", "format", "-q", "--check", "."]),
    ("types", ["mypy"]),
    ("code for hosts", ["tests.support.lint"]),
)
TESTS_FAILED, NOTHING_CHOSEN = 1, 5  # pytest's exit codes
USUAL_SEED = "0"
AT_WORK = Path("/run/lock/primetime-test")  # one suite at a time, since each cleans up after others
LESS_URGENT = ("nice", "-n", "5")  # than the tests on hosts, which are the longest
# A process and mount namespace that ends with this process, so that nothing that a test starts can outlive it.
# unshare ignores SIGINT, so `timeout` without a limit passes it to the whole process group.
ALONE = (
    *("timeout", "0", "setpriv", "--pdeathsig", "KILL"),
    *("unshare", "--pid", "--mount", "--mount-proc", "--fork", "--kill-child"),
)


def run(arguments: argparse.Namespace, console: Console) -> int:
    if arguments.lint:
        return _lint(console)
    if is_whole_release(arguments) and not gate_clone.is_clone(REPO):
        return gate_clone.run_in_clone(REPO, arguments, console)
    needs_hosts = not {*selected_groups(arguments)} <= {*LOCAL}
    with _machine_for_hosts(arguments, console) if needs_hosts else nullcontext():
        if not needs_hosts and selected_shards(arguments) != ["quick"] and "wire" in selected_groups(arguments):
            _try_to_install(arguments, console)
        return _suite(arguments, console)


@contextmanager
def _machine_for_hosts(arguments: argparse.Namespace, console: Console) -> Iterator[None]:
    """Lock and prepare this machine, and remove the hosts of tests before and after the block."""
    if reason := host.why_no_hosts():
        raise PrimetimeError(f"these tests create hosts, but {reason}", hint="`test` without options needs none")
    with file_lock.locked(AT_WORK, "test"):
        prerequisites.install(_missing_packages(arguments), console.progress)
        doctor.require(load("demo"), "demo", "test")  # the largest topology of the suite
        with suite_hosts.removed_afterwards(lambda text: console.print_error(f"primetime: {text}")):
            yield


def _missing_packages(arguments: argparse.Namespace) -> list[str]:
    if selects_slow_tests(arguments):
        tables = [prerequisites.TEST_RELEASE, prerequisites.TEST_RELEASE_MODULES]
    else:
        tables = [prerequisites.TEST, prerequisites.TEST_MODULES]
    paths = [path for path in named_paths(arguments) if path.is_relative_to(REPO / "tests") and path.exists()]
    if paths:
        files = [file for path in paths for file in (path.rglob("test_*.py") if path.is_dir() else [path])]
        code = suite_programs.read_code(REPO, files)
        tables = [suite_programs.select_needed(packages, code) for packages in tables]
    return prerequisites.missing(*tables)


def _try_to_install(arguments: argparse.Namespace, console: Console) -> None:
    packages = _missing_packages(arguments)
    if os.geteuid() == 0 and prerequisites.uses_apt():
        prerequisites.install(packages, console.progress)
    elif packages:
        console.print_error(f"primetime: some tests need more programs: {prerequisites.install_command(packages)}")


def _fetch(console: Console) -> None:
    """Fetch now, with progress, what fixtures would fetch silently."""
    try:
        loops.ensure()  # so that shippers on this machine run the same code as on hosts
        if not programs.obstacle():
            for ensure in (programs.SERVERS.ensure, programs.JAVA.ensure, jars.ensure, jvm_class_archive.ensure_local):
                ensure(console.progress)
    except PrimetimeError as error:
        console.print_error(f"primetime: some tests may fail: {error}")


def _suite(arguments: argparse.Namespace, console: Console) -> int:
    if selected_groups(arguments) != ["unit"]:
        _fetch(console)
    seed = arguments.seed or _choose_seed(arguments)
    record = suite_record.new_run()
    factor = arguments.time_factor or suite_speed.measure_time_factor()
    console.print(f"seed {seed}, time factor {factor:g}, results in {record}")
    options = [*_options(arguments), f"--seed={seed}", f"--record={record}", f"--time-factor={factor}"]
    try:
        if is_whole_release(arguments):
            return _run_gate(arguments, options, record, console)
        return _print_totals(arguments, record, _run_tests(arguments, options), console)
    except KeyboardInterrupt:
        return console.fail("interrupted", "", 130)


def _choose_seed(arguments: argparse.Namespace) -> str:
    """Only slow tests draw new cases, so that the result of a merge does not depend on luck."""
    return str(secrets.randbelow(1_000_000)) if selects_slow_tests(arguments) else USUAL_SEED


def _run_tests(arguments: argparse.Namespace, options: list[str]) -> dict[str, int]:
    if words := pytest_arguments(arguments):
        return {"the selection": _run_single_lane([*options, *words])}
    codes: dict[str, int] = {}
    for groups in _list_turns(arguments):
        codes |= _run_lanes(arguments, options, groups)
    return codes


def _list_turns(arguments: argparse.Namespace) -> list[list[str]]:
    """The groups that run together. Beside hosts, other servers can wait seconds for a core, and time out."""
    groups = selected_groups(arguments)
    if not selects_slow_tests(arguments):
        return [groups]
    local = [group for group in groups if group in LOCAL]
    on_hosts = [group for group in groups if group not in LOCAL]
    return [local, on_hosts]


def _run_gate(arguments: argparse.Namespace, options: list[str], record: Path, console: Console) -> int:
    """Run the tests, and then each failed file once more, unless its failure is critical."""
    began = time.monotonic()
    codes = _run_tests(arguments, options)
    repeated = suite_record.list_files(record, "failed") - suite_record.list_files(record, suite_record.CRITICAL)
    if repeated:
        codes = {names: code for names, code in codes.items() if code != TESTS_FAILED}
        codes["the repetition"] = _run_single_lane([*options, *_report(arguments, "repeated"), *sorted(repeated)])
    for line in suite_verdict.list_findings(record, repeated):
        console.print(line)
    exit_code = _print_totals(arguments, record, codes, console)
    console.print(suite_verdict.describe_verdict(record, exit_code, (time.monotonic() - began) / 60))
    return exit_code


def _print_totals(arguments: argparse.Namespace, record: Path, codes: dict[str, int], console: Console) -> int:
    """Returns the exit code for this run's own results."""
    totals = suite_record.totals(record)
    failures = {names: code for names, code in codes.items() if code not in (0, NOTHING_CHOSEN)}
    for names, code in failures.items():  # repeated at the end, where it is not lost in the output of other groups
        console.print_error(f"primetime: tests failed in {names}: see above (pytest exit code {code})")
    console.print(left_out(selected_shards(arguments), arguments.release))
    if totals["pending"]:
        console.print(f"not reached: {totals['pending']}")
    if has_skipped := selects_slow_tests(arguments) and totals["skipped"]:
        console.print_error("primetime: skipped tests have not passed")
    console.print(f"{totals['passed']} passed, {totals['failed']} failed, {totals['skipped']} skipped")
    if not totals and (pytest_arguments(arguments) or selects_slow_tests(arguments)):
        return max(codes.values())
    is_incomplete = totals["pending"] or totals["failed"] or has_skipped
    return max([1 if is_incomplete else 0, *map(abs, failures.values())])


def _lint(console: Console) -> int:
    for name, command in LINTERS:
        console.progress(name)
        done = subprocess.run([sys.executable, "-m", *command], cwd=REPO)
        if done.returncode:
            console.print_error(f"primetime: {name} failed: see above")
            return 1
    return 0


def _run_lanes(arguments: argparse.Namespace, options: list[str], wanted: Sequence[str]) -> dict[str, int]:
    """The exit code of each lane's pytest. The output of the first is shown live."""
    if not (lanes := _lanes(wanted)):
        return {}
    with tempfile.TemporaryDirectory(prefix="primetime-test-") as claims, ThreadPoolExecutor(len(lanes)) as beside:
        running = {}
        for place, (name, groups) in enumerate(lanes.items()):
            words = [*options, *_report(arguments, name), *(str(group_folder(group)) for group in groups)]
            within: tuple[str, ...] = ()
            if groups[0] in LOCAL:
                # The tests of a file share servers. They often wait, so there are more processes than cores.
                words += ["-n", str(min(8, (os.cpu_count() or 1) + 2)), "--dist=loadfile", "--no-loadscope-reorder"]
                within = (*(LESS_URGENT if place else ()), *_isolation())
            else:
                words += [f"--claims={claims}", *(["--hidden"] if place else [])]
            running[name] = beside.submit(_pytest, words, within, subprocess.PIPE if place else None)
        try:
            for name, groups in list(lanes.items())[1:]:
                if groups[0] in LOCAL:
                    suite_hosts.prefer_hosts_until(running[name])
            wait(running.values())
        except KeyboardInterrupt:
            subprocesses.interrupt()  # passes Ctrl-C on, so that each process deletes its hosts
            raise
        finally:
            for pytest in running.values():
                print(pytest.result().stdout or "", end="", flush=True)
    return {name: pytest.result().returncode for name, pytest in running.items()}


def _run_single_lane(words: list[str]) -> int:
    """Uses a thread, because in the main one `subprocess.run` kills pytest at Ctrl-C, before its fixtures end."""
    with ThreadPoolExecutor(1) as beside:
        try:
            return beside.submit(_pytest, words).result().returncode
        except KeyboardInterrupt:
            subprocesses.interrupt()
            raise


def _isolation() -> tuple[str, ...]:
    """ALONE, where this process may create namespaces."""
    return () if subprocess.run(["env", *ALONE, "true"], capture_output=True).returncode else ALONE


def _lanes(wanted: Sequence[str]) -> dict[str, list[str]]:
    """The groups of each pytest that runs in parallel, by the name of its report.

    Two share the tests on hosts (tests/support/suite/sharing.py), and one has those of servers.
    """
    on_hosts = [name for name in GROUPS if name in wanted and name not in LOCAL]
    local = [name for name in LOCAL if name in wanted]
    lanes = {"-".join(on_hosts): on_hosts, "-".join([*on_hosts, "2"]): on_hosts, "-".join(local): local}
    return {name: groups for name, groups in lanes.items() if groups}


def _options(arguments: argparse.Namespace) -> list[str]:
    options = [f"--shard={shard}" for shard in selected_shards(arguments)]
    options += ["--release"] if arguments.release else []
    options += (
        ["--require-capabilities"] if selects_slow_tests(arguments) or "hosts" in selected_shards(arguments) else []
    )
    if arguments.random is not None:
        # the tests of a module share hosts, so they stay together
        seed = arguments.random or str(secrets.randbelow(1_000_000))
        options += ["--random-order-bucket=module", f"--random-order-seed={seed}"]
    return options


def _report(arguments: argparse.Namespace, name: str) -> list[str]:
    return [f"--junitxml={Path(arguments.junit).absolute() / f'{name}.xml'}"] if arguments.junit else []


def _pytest(
    words: list[str], within: tuple[str, ...] = (), output: int | None = None
) -> subprocess.CompletedProcess[str]:
    """Run pytest, which ends with this process even if that is killed."""
    command = [*subprocesses.dies_with_parent(within), sys.executable, "-m", "pytest", "--durations=5", *words]
    return subprocess.run(command, cwd=REPO, stdout=output, stderr=output and subprocess.STDOUT, text=True)
