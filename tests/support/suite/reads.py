"""Records which pages and other test files a test file reads, because its results depend on them.

Reads of child processes are not seen. So the tests of the repository itself count as reading everything.
"""

import os
import sys
import traceback
from collections import defaultdict
from pathlib import Path

import pytest

from tests.support.runner import suite_programs, suite_record, suite_source
from tests.support.suite import shards

READ_EVERYTHING = ("*/repo/*",)
EVENTS = frozenset({"open", "os.scandir", "os.listdir"})


class ReadRecorder:
    def __init__(self, config: pytest.Config) -> None:
        self.run, self.root = config.option.record, f"{config.rootpath}/"
        self.file = None
        self.noted, self.started = set(), set()
        self.read_at_import = defaultdict(set)  # helper → pages. It is imported once, for all files that use it.
        # A plain function is called much faster than a method.
        sys.addaudithook(lambda event, arguments: event in EVENTS and self._observe(event, arguments[0]))

    @pytest.hookimpl(wrapper=True)
    def pytest_make_collect_report(self, collector):
        self.file = collector.nodeid if isinstance(collector, pytest.Module) else None
        try:
            return (yield)
        finally:
            self.file = None

    def pytest_runtest_logstart(self, nodeid):
        self.file = suite_record.file_of(nodeid)
        if shards.matches(self.file, READ_EVERYTHING):
            self._note(self.file, suite_record.EVERYTHING)
        elif self.read_at_import and self.file not in self.started:
            self.started.add(self.file)
            for helper in suite_programs.read_modules(Path(self.root), [Path(self.root, self.file)]):
                for path in self.read_at_import.get(str(helper), ()):
                    self._note(self.file, path)

    def pytest_runtest_logfinish(self):
        self.file = None

    def _observe(self, event, target):
        if not self.file or not isinstance(target, str | os.PathLike):
            return
        path = os.path.normpath(target).removeprefix(self.root)
        if event == "open":
            is_input = suite_source.is_separate(path) and path != self.file
        else:
            path += "/"
            is_input = path.startswith("docs/")
        if is_input:
            self._note(self.file, path)
            if helper := self._find_importing_helper():
                self.read_at_import[helper].add(path)

    def _find_importing_helper(self):
        codes = (frame.f_code for frame, _ in traceback.walk_stack(sys._getframe()))
        modules = (code.co_filename for code in codes if code.co_name == "<module>")
        return next((path for path in modules if path.startswith(f"{self.root}tests/support/")), None)

    def _note(self, file, path):
        if (file, path) not in self.noted:
            self.noted.add((file, path))
            suite_record.note_read(self.run, file, path)
