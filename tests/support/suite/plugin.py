"""The pytest side of `bin/primetime test`: selects shards, checks capabilities and records results."""

import gc
import warnings
from collections import defaultdict
from collections.abc import Generator
from pathlib import Path

import pytest

from primetime.cli.test import SHARDS
from tests.support import seeds, waiting
from tests.support.runner import suite_record
from tests.support.runner.selection import left_out
from tests.support.suite import capabilities, critical, shards, sharing

SLOW_TEST_S = 1800  # the time limit of one test with the mark `release`, which the time factor stretches
NOT_REACHED = "not reached, because this step has failed: "
FAILED_STEP = pytest.StashKey[str]()


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--release", action="store_true", help="without --shard: also the tests with the mark release")
    parser.addoption(
        "--shard",
        action="append",
        choices=SHARDS,
        help="only this shard (default without paths: quick)",
    )
    parser.addoption("--seed", default=seeds.seed, help="draw other random cases")
    parser.addoption("--require-capabilities", action="store_true", help="fail where a missing one would skip")
    parser.addoption("--record", type=Path, help="append each result to this file")
    parser.addoption("--claims", type=Path, help="share the tests with the other processes that have this folder")
    parser.addoption("--hidden", action="store_true", help="with --claims: leave the first tests to another process")


def pytest_configure(config: pytest.Config) -> None:
    seeds.seed = config.option.seed
    if not (config.option.shard or config.option.release or config.args_source == config.ArgsSource.ARGS):
        config.option.shard = ["quick"]
    if config.option.record:
        config.pluginmanager.register(Recorder(config))
    if config.option.claims:
        config.pluginmanager.register(sharing.Sharer(config.option.claims, config.option.hidden))


def pytest_ignore_collect(collection_path: Path, config: pytest.Config) -> bool | None:
    """Import only the files of the selected shards."""
    if not (config.option.shard and collection_path.match("test_*.py")):
        return None
    file = str(collection_path.relative_to(config.rootpath))
    marks = ["", "release", "merge", *(["quick"] if b"mark.quick" in collection_path.read_bytes() else [])]
    return all(shards.shard(file, [mark]) not in config.option.shard for mark in marks) or None


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    wanted = config.option.shard or (SHARDS if config.option.release else shards.BEFORE_A_MERGE)
    others = {item for item in items if shards.shard_of(item) not in wanted}
    config.hook.pytest_deselected(items=list(others))
    items[:] = [item for item in items if item not in others]
    for item in items:
        if item.get_closest_marker("release"):
            item.add_marker(pytest.mark.timeout(waiting.stretch(SLOW_TEST_S)))
    gc.freeze()  # so that no collection searches the imported modules again


def pytest_runtest_setup(item: pytest.Item) -> None:
    if step := item.parent.stash.get(FAILED_STEP, ""):
        pytest.skip(NOT_REACHED + step)
    for mark in item.iter_markers("needs"):
        if shards.shard_of(item) in shards.BEFORE_A_MERGE:
            capabilities.refuse_uninstalled(*mark.args)
        capabilities.require(*mark.args)
    if not shards.matches(_file(item), shards.LOCAL):
        capabilities.require("mount", "namespaces")


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(
    item: pytest.Item, call: pytest.CallInfo[None]
) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    report = yield
    report.is_critical = bool(report.failed and call.excinfo and critical.is_critical(call.excinfo.value, call.when))
    if report.failed and call.excinfo and (program := capabilities.missing_program(call.excinfo.value)):
        report.outcome, report.longrepr = "skipped", (str(item.path), 1, f"{capabilities.LACKS}the program {program}")
    reason = report.longrepr[2] if isinstance(report.longrepr, tuple) else ""
    if capabilities.LACKS in reason and item.config.option.require_capabilities:
        report.outcome, report.longrepr = "failed", reason.removeprefix("Skipped: ")
    if report.failed and _is_step_of_walk(item):
        item.parent.stash[FAILED_STEP] = item.name
    return report


def _is_step_of_walk(item: pytest.Item) -> bool:
    """A walk is a file whose tests must keep their order, because each builds on the ones before it."""
    return any(mark.kwargs.get("disabled") for mark in item.iter_markers("random_order"))


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter, config: pytest.Config) -> None:
    if config.option.shard and not config.option.record:
        terminalreporter.write_line(left_out(config.option.shard, config.option.release))


class Recorder:
    """Writes each result when its test ends. With xdist, the first worker lists the tests."""

    def __init__(self, config: pytest.Config) -> None:
        self.run = config.option.record
        self.worker = getattr(config, "workerinput", {}).get("workerid")
        self.reports: dict[str, list[pytest.TestReport]] = defaultdict(list)

    @pytest.hookimpl(trylast=True)
    def pytest_collection_modifyitems(self, config: pytest.Config, items: list[pytest.Item]) -> None:
        if self.worker in (None, "gw0") and not config.option.collectonly:
            suite_record.append(self.run, (item.nodeid for item in items), "pending")

    def pytest_collectreport(self, report: pytest.CollectReport) -> None:
        if not report.passed:
            suite_record.append(self.run, [report.nodeid], report.outcome)

    def pytest_warning_recorded(self, warning_message: warnings.WarningMessage) -> None:
        if warning_message.category is waiting.SlowRecovery and not self.worker:
            suite_record.note_slow_recovery(self.run, str(warning_message.message))

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        if self.worker:
            return
        reports = self.reports[report.nodeid]
        reports.append(report)
        if reports[0].skipped and NOT_REACHED in reports[0].longreprtext and not report.failed:
            return  # it stays pending
        if report.failed:  # pytest prints it only at its end, which can be hours away
            with self.run.with_suffix(".txt").open("a") as failures:
                failures.write(f"FAILED {report.nodeid}\n{report.longreprtext}\n{report.capstdout}{report.capstderr}\n")
        if report.failed or report.when == "teardown":
            outcome = min((phase.outcome for phase in reports), key=["failed", "skipped", "passed"].index)
            # The report of a crashed worker has no such attribute.
            if any(phase.failed and getattr(phase, "is_critical", True) for phase in reports):
                outcome = suite_record.CRITICAL
            if outcome != "passed" or any(phase.when == "call" for phase in reports):
                suite_record.append(self.run, [report.nodeid], outcome, sum(phase.duration for phase in reports))


def _file(item: pytest.Item) -> str:
    return suite_record.file_of(item.nodeid)
