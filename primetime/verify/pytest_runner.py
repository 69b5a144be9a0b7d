"""Runs a project's checks in real pytest: one process for each role, so that their files and fixtures stay apart.

This process enforces the timeouts. A check counts as an error until pytest has reported its end, so no crash can pass.

If the project's pytest configuration or top-level `conftest.py` fails or deselects everything, a role that has only a
`verify.py` runs without them, with a warning. Its tests with a mark of the project's own are then skipped.
"""

from __future__ import annotations

import json
import pickle
import re
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from dataclasses import replace
from pathlib import Path

import msgspec

from primetime.core import notices
from primetime.core.connections import Route
from primetime.core.messages.masking import masked
from primetime.core.paths import child_environment, project
from primetime.core.processes.subprocesses import dies_with_parent
from primetime.core.waiting import pause, scale_by_load, stretch
from primetime.inventory.model import Inventory
from primetime.rolespec.dependencies import label
from primetime.topology import handover, load
from primetime.verify import check_files
from primetime.verify.live_node import LiveNode
from primetime.verify.port_matrix import Network
from primetime.verify.pytest_job import (
    ALL_DESELECTED,
    CHECK_TIMEOUT_S,
    EVENTS_FILE,
    JOB_FILE,
    TIMEOUT_SIGNAL,
    Event,
    Job,
)
from primetime.verify.result import Result, evidence

TEARDOWN_S = 30.0  # for the fixtures of a check that has timed out
INTERRUPTED_S = 5.0  # the same after Ctrl-C
POLL_S = 0.02
SESSION_CHECK = "pytest runs its checks"
OK, TESTS_FAILED, NO_TESTS = 0, 1, 5  # exit codes of pytest
IGNORED_VARIABLES = ("PYTEST_ADDOPTS", "PYTEST_PLUGINS", "PYTHONOPTIMIZE")  # a shell must not switch checks off


def run_roles(
    inventory: Inventory,
    nodes: Sequence[LiveNode],
    network: Network,
    wanted: Callable[[str], bool],
    only_verify_py: bool = False,
) -> list[Result]:
    """Run the checks of the `wanted` roles of these nodes, one role after the other."""
    routes = {at.address: Route(at.ssh_config, name) for name, at in inventory.located.items() if at.is_forwarded}
    results = []
    for folder, files in check_files.for_pytest().items():
        groups = tuple(group for group in check_files.role_groups(folder.name) if wanted(label(group)))
        role_nodes = tuple(node for node in nodes if {*groups} & {*node.groups})
        if role_nodes and (not only_verify_py or folder / check_files.VERIFY in files):
            topology = handover.encode(load(inventory.topology.file))  # as declared, without the members of groups
            results += run(Job(folder, groups, role_nodes, topology, network, routes, only_verify_py))
    return results


def collect(folder: Path) -> list[Result]:
    """The errors that pytest finds in a role's checks without running them or their fixtures."""
    groups = tuple(check_files.role_groups(folder.name))
    results = run(Job(folder, groups, (LiveNode("host", "", groups, {}, ""),)))
    return [result for result in results if not (result.passed or result.skipped)]


def run(job: Job) -> list[Result]:
    """The results of a job. If pytest itself fails, that is one more result."""
    with tempfile.TemporaryDirectory(prefix="primetime-pytest-") as name:
        scratch = Path(name)
        with _started(job, scratch) as process:
            results, is_collected, is_late = _follow(process, scratch / EVENTS_FILE)
        has_begun = bool((scratch / EVENTS_FILE).stat().st_size)
        output = masked((scratch / "output").read_text(errors="replace"))
    has_failure = any(not (result.passed or result.skipped) for result in results)
    if any(result.why == ALL_DESELECTED for result in results) and _can_isolate(job):
        job = replace(job, switched_off=tuple(result.check for result in results if result.skipped))
        return _run_isolated(job, ALL_DESELECTED)
    if is_collected and (process.returncode in (OK, NO_TESTS) or (process.returncode == TESTS_FAILED and has_failure)):
        return results
    why = "it timed out" if is_late else _failure_cause(output) or f"it ended with exit code {process.returncode}"
    if not (has_begun or is_late) and _can_isolate(job):
        return _run_isolated(job, why)
    session = Result(job.nodes[0].name, job.folder.name, SESSION_CHECK, False, why, is_error=True, details=output)
    return [*results, session]


def _can_isolate(job: Job) -> bool:
    has_only_verify = job.only_verify_py or check_files.for_pytest()[job.folder] == [job.folder / check_files.VERIFY]
    return has_only_verify and not job.is_isolated


def _run_isolated(job: Job, why: str) -> list[Result]:
    """Run verify.py without the project's configuration of pytest, which may be meant for its other tests."""
    results = run(replace(job, is_isolated=True))
    if all(result.check != SESSION_CHECK for result in results):
        file = f"roles/{job.folder.name}/{check_files.VERIFY}"
        notices.send(f"warning: {file} is read without the project's configuration of pytest, which fails: {why}")
    return results


@contextmanager
def _started(job: Job, scratch: Path) -> Iterator[subprocess.Popen[bytes]]:
    (scratch / JOB_FILE).write_bytes(pickle.dumps(job))
    (scratch / EVENTS_FILE).touch()
    command = dies_with_parent([sys.executable, "-P", "-m", "primetime.verify.pytest_session", str(scratch)])
    environment = {name: text for name, text in child_environment().items() if name not in IGNORED_VARIABLES}
    with (scratch / "output").open("wb") as output:
        process = subprocess.Popen(
            command, cwd=project(), env=environment, stdin=subprocess.DEVNULL, stdout=output, stderr=output
        )
    try:
        yield process
    finally:
        try:
            process.send_signal(signal.SIGINT)
            with suppress(subprocess.TimeoutExpired):
                process.wait(stretch(INTERRUPTED_S))
        finally:
            process.kill()
            process.wait()


def _follow(process: subprocess.Popen[bytes], file: Path) -> tuple[list[Result], bool, bool]:
    """Read events until the process ends. Returns the results, whether they are all, and whether it was killed."""
    results: dict[str, tuple[Result, ...]] = {}
    late: dict[str, float] = {}  # key → the limit that it exceeded
    running = Event(limit_s=scale_by_load(CHECK_TIMEOUT_S))
    began = time.monotonic()
    pending = b""  # an unfinished line
    has_ended = is_collected = is_killed = False
    with file.open("rb") as events:
        while not has_ended:
            pause(POLL_S)
            has_ended = process.poll() is not None
            *lines, pending = (pending + events.read()).split(b"\n")
            for line in lines:
                event = msgspec.convert(json.loads(line), Event)
                is_collected |= event.is_collected
                if event.results:
                    results[event.key] = event.results
                if event.limit_s:
                    running = event
                    began = time.monotonic()
                if event.warning:
                    notices.send(f"warning: {event.warning}")
            overdue_s = time.monotonic() - began - running.limit_s
            if overdue_s > 0 and running.key and running.key not in late:
                late[running.key] = running.limit_s
                process.send_signal(TIMEOUT_SIGNAL)
            elif overdue_s > scale_by_load(TEARDOWN_S):
                is_killed = True
                process.kill()
    for key, limit_s in late.items():  # whatever the check has made of the signal
        why = f"it did not end within {limit_s:.0f} s: allow more with @pytest.mark.timeout(SECONDS)"
        results[key] = tuple(replace(old, passed=False, skipped=False, is_error=True, why=why) for old in results[key])
    return [result for of_key in results.values() for result in of_key], is_collected, is_killed


def _failure_cause(output: str) -> str:
    """The cause in the output of a pytest that has stopped, with the last place in its traceback."""
    causes = re.findall(r"(?m)^(?:E  +|ERROR: |\S+: error: |!+ |(?:INTERNALERROR> )?(?=\w+Error: ))(.+?)[ !]*$", output)
    places = re.findall(r"(?m)^(\S+\.py:\d+): in ", output)
    return evidence(": ".join([*places[-1:], *causes[-1:]]))
