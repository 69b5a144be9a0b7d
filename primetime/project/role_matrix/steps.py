"""Temporary clusters, and the steps that test any of them with the public commands.

The files of a cluster are in /run/primetime/NETWORK: its topology, its PRIMETIME_HOME and a log of the commands'
output. Deleting the network deletes them too, however the test ended.
"""

import json
import re
import subprocess
import sys
from abc import ABC, abstractmethod
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any, ClassVar
from xml.etree import ElementTree

from primetime.core.paths import RUN, child_environment
from primetime.core.processes.subprocesses import dies_with_parent
from primetime.core.records.steps import ERROR, FAILED, OK, SKIPPED, RecordedStep, StepResult
from primetime.drivers.nspawn import leftovers
from primetime.rolespec import always_runs
from primetime.rolespec.built_in import is_built_in

THIS = (sys.executable, "-P", "-m", "primetime")
JUNIT_TAGS = {FAILED: "failure", ERROR: "error", SKIPPED: "skipped"}
LAST_LINES = 12
MAX_DETAILS = 60  # lines of one failed check in the log; JUnit has all


Suite = tuple[str, str, Sequence[RecordedStep]]  # in JUnit: its name, the class name of its tests, and these


@dataclass(frozen=True)
class Program:
    """The words that start a primetime, and its environment variables."""

    command: tuple[str, ...]
    environment: Mapping[str, str]


class Cluster(ABC):
    """Local hosts that exist for one test."""

    longest_s: ClassVar[int] = 600  # timeout of a command
    variables: ClassVar[Mapping[str, str]] = {}  # in the environment of its commands

    @property
    @abstractmethod
    def network(self) -> str:
        """The name of its network and its topology."""

    @property
    def folder(self) -> Path:
        return RUN / self.network

    @property
    def file(self) -> Path:
        """The topology file."""
        return self.folder / "topology.yml"

    @property
    def home(self) -> Path:
        """The PRIMETIME_HOME of its commands."""
        return self.folder / "home"

    @property
    def log(self) -> Path:
        """The log with the output of its commands."""
        return self.folder / "said.log"

    @property
    def checks_file(self) -> Path:
        """The JUnit report of its `verify`."""
        return self.folder / "checks.xml"

    @property
    def kept_mark(self) -> Path:
        """Marks the hosts as kept: they stay until the same test runs again."""
        return self.folder / "kept"


def converge_again(cluster: Cluster) -> StepResult:
    done = run_command(cluster, "converge", "--json")
    if done.returncode:
        return ERROR, failures(done)
    result = result_of(done)
    changes = [change for change in result["changes"] if change not in result.get("always_runs", ())]
    messages = [f"{change['node']}: changed again: {change['operation']}" for change in changes]
    groups = {change["operation"]: result["role_of"][change["operation"]] for change in changes}
    own = {operation: group for operation, group in groups.items() if not is_built_in(group)}
    if own:
        messages.insert(0, f"not idempotent: {always_runs.remedy(own.keys(), own.values())}")  # a long list is cut
    return (FAILED if changes else OK), messages


def verify(cluster: Cluster) -> StepResult:
    done = run_command(cluster, "verify", "--junit", str(cluster.checks_file))  # only the text has the evidence
    if done.returncode == 0:
        return OK, re.findall(r"(?m)^primetime: warning: (.*roles/.*)", done.stderr)
    head = "failed: "
    broken = [line.removeprefix(head) for line in done.stdout.splitlines() if line.startswith(head)]
    return (FAILED, broken) if done.returncode == 3 and broken else (ERROR, error_lines(done))


def checks_of(cluster: Cluster) -> tuple[Suite, ...]:
    """The checks that the step `verify` has run."""

    def step(test: ElementTree.Element) -> RecordedStep:
        verdict = next((verdict for verdict, tag in JUNIT_TAGS.items() if test.find(tag) is not None), OK)
        messages = tuple(line for part in test for line in (part.text or "").splitlines())
        place = f"{test.get('file')}:{test.get('line')}" if test.get("file") else ""
        return RecordedStep(test.attrib["name"], verdict, float(test.attrib["time"]), messages, place=place)

    suites = ElementTree.parse(cluster.checks_file).getroot() if cluster.checks_file.exists() else ()
    return tuple((suite.attrib["name"], suite[0].attrib["classname"], list(map(step, suite))) for suite in suites)


def describe_failed_checks(suites: Iterable[Suite]) -> tuple[str, ...]:
    """For each failed check a line with its file and line number, then its whole message with what differs."""
    lines = []
    for suite, _, checks in suites:
        for check in checks:
            if not check.has_problem:
                continue
            details = check.said[1:] or check.said  # the first line summarises the others
            lines.append(f"{check.place}: {suite}: {check.name}".removeprefix(": "))
            lines += [f"  {line}".rstrip() for line in details[:MAX_DETAILS]]
            if len(details) > MAX_DETAILS:
                lines.append(f"  and {len(details) - MAX_DETAILS} more lines")
    return tuple(lines)


def destroy(cluster: Cluster) -> StepResult:
    done = run_command(cluster, "down", "--yes", "--purge", "--json")
    if done.returncode not in (0, 3):
        return ERROR, error_lines(done)
    remaining = leftovers.find(cluster.network)
    return (FAILED if remaining else OK), [f"left behind: {thing}" for thing in remaining]


def run_command(
    cluster: Cluster, verb: str, *words: str, by: Program | None = None, is_logged: bool = True
) -> subprocess.CompletedProcess[str]:
    """Run a command of this primetime, or of another one, on the cluster, and log its output."""
    by = by or Program(THIS, child_environment())
    environment = {**by.environment, **cluster.variables, "PRIMETIME_HOME": str(cluster.home)}
    command = [*by.command, verb, "-t", str(cluster.file), *words]
    try:
        done = subprocess.run(
            dies_with_parent(command),
            env=environment,
            capture_output=True,
            text=True,
            stdin=subprocess.DEVNULL,
            timeout=cluster.longest_s,
        )
    except subprocess.TimeoutExpired:
        done = subprocess.CompletedProcess(command, 1, "", f"{verb} timed out after {cluster.longest_s} s")
    if is_logged and cluster.folder.is_dir():  # `down` deletes it
        with cluster.log.open("a") as file:
            file.write(f"$ {verb} {' '.join(words)}\n{done.stderr}{done.stdout}")
    return done


def result_of(done: subprocess.CompletedProcess[str]) -> dict[str, Any]:
    """The JSON object on the last line of standard output, or an empty one."""
    lines = done.stdout.splitlines()
    try:
        document = json.loads(lines[-1]) if lines else {}
    except ValueError:
        return {}
    return document if isinstance(document, dict) else {}


def failures(done: subprocess.CompletedProcess[str]) -> Sequence[str]:
    """Failed operations with their errors, or else the last lines of the output."""
    failed = result_of(done).get("failed", [])
    return [f"{failure['host']}: {failure['operation']}: {failure['said']}" for failure in failed] or error_lines(done)


def error_lines(done: subprocess.CompletedProcess[str]) -> Sequence[str]:
    """The last lines on standard error, starting with the error message if there is one."""
    lines = [line for line in done.stderr.splitlines() if line.strip()]
    lines = [line for line in lines if not line.startswith("primetime: log: ")]  # it is deleted with the hosts
    complaints = [number for number, line in enumerate(lines) if line.startswith("primetime: ")]
    relevant = lines[complaints[0] :] if complaints else lines[-LAST_LINES:]
    return [line.removeprefix("primetime: ") for line in relevant[:LAST_LINES]] or [f"exit code {done.returncode}"]
