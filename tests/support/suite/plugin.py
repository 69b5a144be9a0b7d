"""The pytest side of `bin/primetime test`: selects shards, checks capabilities, records results and resumes."""

import gc
import warnings
from collections import defaultdict
from collections.abc import Generator
from pathlib import Path

import pytest

from primetime.cli.test import SHARDS
from tests.support import rotation, waiting
from tests.support.runner import suite_record
from tests.support.runner.selection import left_out
from tests.support.suite import capabilities, critical, durations, shards, sharing
from tests.support.suite.oldest_first import OldestFirst

# Time limits of one test, which the time factor stretches.
LONG_S = 5400  # if it is marked as long
GATE_S = 1800  # with --release
NOT_REACHED = "not reached, because this step has failed: "
FAILED_STEP = pytest.StashKey[str]()


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--all", "--everything", action="store_true", help="also the tests marked as long")
    parser.addoption("--release", action="store_true", help="only the long tests that are marked as gate")
    parser.addoption(
        "--shard",
        action="append",
        choices=SHARDS,
        help="only this shard (default without paths: quick)",
    )
    parser.addoption("--seed", default=rotation.seed, help="draw other random cases")
    parser.addoption("--require-capabilities", action="store_true", help="fail where a missing one would skip")
    parser.addoption("--record", type=Path, help="append each result to this file")
    parser.addoption("--resume", type=Path, help="with --record: leave out what has passed in this record")
    parser.addoption("--minutes", type=float, help="with --record: run the files whose last pass is oldest")
    parser.addoption("--claims", type=Path, help="share the tests with the other processes that have this folder")
    parser.addoption("--hidden", action="store_true", help="with --claims: leave the first tests to another process")


def pytest_configure(config: pytest.Config) -> None:
    rotation.seed = config.option.seed
    has_slow_tests = config.option.all or config.option.release
    if not (config.option.shard or has_slow_tests or config.args_source == config.ArgsSource.ARGS):
        config.option.shard = ["quick"]
    if config.option.record:
        config.pluginmanager.register(Recorder(config))
    if config.option.minutes:
        config.pluginmanager.register(OldestFirst())
    if config.option.claims:
        config.pluginmanager.register(sharing.Sharer(config.option.claims, config.option.hidden))


def pytest_ignore_collect(collection_path: Path, config: pytest.Config) -> bool | None:
    """Import only the files of the selected shards."""
    if not (config.option.shard and collection_path.match("test_*.py")):
        return None
    file = str(collection_path.relative_to(config.rootpath))
    marks = ["", "long", "costly", *(["quick"] if b"mark.quick" in collection_path.read_bytes() else [])]
    return all(shards.shard(file, [mark]) not in config.option.shard for mark in marks) or None


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    others = set()
    for item in items:
        marks = {mark.name for mark in item.iter_markers()}
        shard = shards.shard(_file(item), marks)
        if config.option.release:
            item.add_marker(pytest.mark.timeout(waiting.stretch(GATE_S)))
            is_in_tier = shards.tier(_file(item), marks) == "gate"
        elif "long" in marks:
            item.add_marker(pytest.mark.timeout(waiting.stretch(LONG_S)))
            is_in_tier = config.option.all
        else:
            is_in_tier = True
        if not is_in_tier or shard not in (config.option.shard or SHARDS):
            others.add(item)
    _deselect(config, items, others)
    if hasattr(config, "workerinput") and getattr(config.option, "random_order_bucket", "") != "module":
        files = sorted(durations.by_file(items).values(), key=durations.expected_s, reverse=True)
        items[:] = [item for file in files for item in file]  # so that all of xdist's workers end together
    gc.freeze()  # so that no collection searches the imported modules again


def pytest_runtest_setup(item: pytest.Item) -> None:
    if step := item.parent.stash.get(FAILED_STEP, ""):
        pytest.skip(NOT_REACHED + step)
    tier = shards.tier(_file(item), {mark.name for mark in item.iter_markers()})
    for mark in item.iter_markers("needs"):
        capabilities.refuse_uninstalled(tier, *mark.args)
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
        terminalreporter.write_line(left_out(config.option.shard, config.option.all))


class Recorder:
    """Writes each result when its test ends. With xdist, the first worker lists the tests."""

    def __init__(self, config: pytest.Config) -> None:
        self.run = config.option.record
        self.worker = getattr(config, "workerinput", {}).get("workerid")
        self.reports: dict[str, list[pytest.TestReport]] = defaultdict(list)

    @pytest.hookimpl(trylast=True)
    def pytest_collection_modifyitems(self, config: pytest.Config, items: list[pytest.Item]) -> None:
        """A file is repeated as a whole, since its tests may build on each other, unless they are `independent`."""
        passed = suite_record.list_tests(config.option.resume, *suite_record.PASSED) if config.option.resume else set()
        unfinished = {item.path for item in items if item.nodeid not in passed}
        done = {
            item
            for item in items
            if item.nodeid in passed and (item.path not in unfinished or item.get_closest_marker("independent"))
        }
        _deselect(config, items, done)
        if self.worker in (None, "gw0") and not (config.option.collectonly or config.option.minutes):
            suite_record.append(self.run, (item.nodeid for item in done), "passed earlier")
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


def _deselect(config: pytest.Config, items: list[pytest.Item], others: set[pytest.Item]) -> None:
    config.hook.pytest_deselected(items=list(others))
    items[:] = [item for item in items if item not in others]
