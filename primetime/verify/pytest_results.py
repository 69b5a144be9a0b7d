"""A plugin that reports pytest's outcomes to primetime, as results of checks."""

from __future__ import annotations

import json
import signal
import traceback
import warnings
from collections.abc import Generator, Sequence
from dataclasses import asdict, replace
from itertools import filterfalse
from typing import IO, Any

import pytest

from primetime.core.messages.masking import masked
from primetime.core.waiting import scale_by_load
from primetime.rolespec.dependencies import label
from primetime.verify.pytest_items import backend_of, groups_of_case, has_own_host, has_own_mark, limit_of, text_of
from primetime.verify.pytest_job import ALL_DESELECTED, CHECK_TIMEOUT_S, TIMEOUT_SIGNAL, Event, Job
from primetime.verify.result import Result, evidence, last_own_place, place_of

Outcome = dict[str, Any]  # fields of a Result
UNFINISHED: Outcome = {"is_error": True, "why": "pytest stopped before the end of this check"}


class ResultWriter:
    def __init__(self, job: Job, events: IO[str]) -> None:
        self._job = job
        self._events = events
        self._outcome: Outcome = {}  # of the running test
        self._seconds = 0.0
        self._is_in_test = False
        self._has_tests = False
        self._deselected: list[pytest.Item] = []

    def pytest_sessionstart(self) -> None:
        signal.signal(TIMEOUT_SIGNAL, self._time_out)
        self._send(Event(limit_s=scale_by_load(CHECK_TIMEOUT_S)))

    @pytest.hookimpl(wrapper=True)
    def pytest_make_collect_report(self, collector: pytest.Collector) -> Generator[None, Any, Any]:
        report = yield
        if report.skipped:
            self._send_collection(collector, _skipped(report))
        elif report.failed:
            why = _cause(report.call.excinfo.value) if hasattr(report, "call") else evidence(report.longreprtext)
            self._send_collection(collector, {"is_error": True, "why": why, "details": masked(report.longreprtext)})
        elif isinstance(collector, pytest.Class) and not report.result and _is_uncollectable(collector):
            why = f"{collector.nodeid}: pytest leaves out a class with a constructor: use setup_method"
            self._send_collection(collector, {"is_error": True, "why": why})
        return report

    def pytest_itemcollected(self) -> None:
        self._has_tests = True

    @pytest.hookimpl(trylast=True)
    def pytest_collection_modifyitems(self, items: list[pytest.Item]) -> None:
        for item in () if items else filterfalse(has_own_mark, self._deselected):
            self._send(Event(item.nodeid, self._results(item, is_error=True, why=ALL_DESELECTED)))
        items[:] = filter(self._results, items)
        for item in items:
            self._send(Event(item.nodeid, self._results(item, **UNFINISHED)))
            if self._may_be_switched_off(item):
                item.add_marker(
                    pytest.mark.skip("it has a mark, and the project's configuration of pytest is not read")
                )
            if has_own_host(item):
                self._send(Event(warning=f"{item.nodeid} gets the project's own fixture host, not the cluster's"))
        if not self._has_tests:
            self._send(Event(warning=f"pytest finds no test in roles/{self._job.folder.name}"))
        self._send(Event(is_collected=True))

    def pytest_deselected(self, items: Sequence[pytest.Item]) -> None:
        self._deselected += items
        for item in items:
            self._send(Event(item.nodeid, self._results(item, skipped=True, why="pytest's options deselect it")))
            self._send(Event(warning=f"pytest's options deselect checks of roles/{self._job.folder.name}"))

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_protocol(self, item: pytest.Item) -> Generator[None, object, object]:
        self._outcome = {} if self._job.topology else {"passed": True}
        self._seconds = 0.0
        self._send(Event(item.nodeid, limit_s=limit_of(item)))
        is_handled = yield
        self._send(Event(item.nodeid, self._results(item, **(self._outcome or UNFINISHED), seconds=self._seconds)))
        self._send(Event(limit_s=scale_by_load(CHECK_TIMEOUT_S)))
        return is_handled

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_call(self) -> Generator[None, None, None]:
        self._is_in_test = True
        try:
            return (yield)
        finally:
            self._is_in_test = False

    pytest_runtest_setup = pytest_runtest_teardown = pytest_runtest_call

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_makereport(self, call: pytest.CallInfo[None]) -> Generator[None, Any, Any]:
        report = yield
        error = call.excinfo.value if call.excinfo else None
        is_assertion = isinstance(error, AssertionError | pytest.fail.Exception)
        why = _cause(error) if error and not is_assertion else evidence(str(error or report.longreprtext))
        is_error = call.when != "call" or bool(error and not is_assertion)
        report.primetime_failure = {"why": why, "is_error": is_error, "place": place_of(error) if error else ""}
        return report

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        """A test has a report for setup, call, teardown and each subtest. Its first failure decides."""
        self._seconds += report.duration
        if "details" in self._outcome:
            return
        if report.failed:
            details = "\n".join(filter(None, (report.longreprtext, report.capstdout, report.capstderr)))
            self._outcome = {**getattr(report, "primetime_failure", {}), "details": masked(details)}
        elif report.skipped:
            self._outcome = _skipped(report)
        elif report.passed and report.when == "call":
            self._outcome = {"passed": True}

    def pytest_warning_recorded(self, warning_message: warnings.WarningMessage) -> None:
        """Forward pytest's own warnings, such as for a misspelt mark or a test that returns its result."""
        if issubclass(warning_message.category, pytest.PytestWarning):
            self._send(Event(warning=f"roles/{self._job.folder.name}: {evidence(str(warning_message.message))}"))

    @pytest.hookimpl(optionalhook=True)
    def pytest_timeout_set_timer(self, item: pytest.Item) -> bool | None:
        """Keeps pytest-timeout, if it is installed, from acting on the same mark."""
        return True if item.get_closest_marker("timeout") else None

    def _may_be_switched_off(self, item: pytest.Item) -> bool:
        """An instance on EC2, which runs only verify.py, lacks the project's configuration too."""
        job = self._job
        is_marked = has_own_mark(item) or masked(text_of(item, job.folder)) in job.switched_off
        return is_marked and (job.is_isolated or job.only_verify_py)

    def _time_out(self, *_: object) -> None:
        __tracebackhide__ = True
        if self._is_in_test:
            pytest.fail("timed out")

    def _results(self, item: pytest.Item, **outcome: Any) -> tuple[Result, ...]:
        """A result for each selected group of the test's host. A test without a host counts for all their hosts."""
        job = self._job
        backend = backend_of(item)
        text = masked(text_of(item, job.folder))
        depth = getattr(getattr(item, "function", None), "depth", 2)
        nodes = [node for node in job.nodes if not backend or backend.node_name == node.name]
        results = []
        for group in groups_of_case(item) or [job.folder.name]:
            for node in nodes:
                if group in job.groups and group in node.groups:
                    result = Result(node.name, label(group), text, False, depth=depth)
                    results.append(replace(result, **outcome))
        return tuple(results)

    def _send_collection(self, collector: pytest.Collector, outcome: Outcome) -> None:
        self._has_tests = True
        role = self._job.folder.name
        text = f"{collector.nodeid.removeprefix(f'roles/{role}/')} is collected"
        self._send(Event(collector.nodeid, (Result(self._job.nodes[0].name, role, text, False, **outcome),)))

    def _send(self, event: Event) -> None:
        print(json.dumps(asdict(event)), file=self._events, flush=True)


def _is_uncollectable(collector: pytest.Class) -> bool:
    cls = collector.obj
    has_constructor = cls.__init__ is not object.__init__ or cls.__new__ is not object.__new__
    return has_constructor and getattr(cls, "__test__", True) and any(map(collector.funcnamefilter, dir(cls)))


def _skipped(report: Any) -> Outcome:
    if hasattr(report, "wasxfail"):
        return {"skipped": True, "why": evidence(f"it is expected to fail: {report.wasxfail}".removesuffix(": "))}
    if "only from inside molecule" in report.longrepr[2]:  # by the conftest.py that Molecule generates
        return {"is_error": True, "why": "Molecule's conftest.py skips every test: remove its pytest_runtest_setup"}
    return {"skipped": True, "why": evidence(report.longrepr[2].removeprefix("Skipped: "))}


def _cause(error: BaseException) -> str:
    """An error with its last place in the project's files."""
    if isinstance(error, pytest.Collector.CollectError):
        error = error.__cause__ or error
    places = [(frame.filename, frame.lineno) for frame in traceback.extract_tb(error.__traceback__)]
    text = f"{type(error).__name__}: {error}"
    if isinstance(error, SyntaxError):
        places = [*places, (str(error.filename), error.lineno)]
        text = f"syntax error: {error.msg}"
    elif isinstance(error, pytest.FixtureLookupError):
        item = error.request._pyfuncitem
        places = [(str(item.path), (item.location[1] or 0) + 1)]
        text = f"fixture {error.argname!r} not found"
    elif "MOLECULE_" in text:
        text += ": remove Molecule's header, since primetime supplies the hosts"
    place = last_own_place(places)
    return evidence(f"{place}: {text}" if place else text)
