"""`test --all --minutes`: runs the files whose last pass in such a run is oldest, until the time is over."""

import time

import pytest

from primetime.core.files import read_json, write_json
from primetime.core.paths import cache
from tests.support.runner import suite_record
from tests.support.suite import durations, sharing


class OldestFirst:
    @pytest.hookimpl(tryfirst=True)
    def pytest_runtestloop(self, session: pytest.Session) -> bool | None:
        options, path = session.config.option, cache() / "test-passes.json"
        if session.testsfailed or options.collectonly:
            return None  # pytest's own loop reports that
        passes, files = read_json(path) or {}, durations.by_file(session.items)
        until = time.monotonic() + options.minutes * 60
        for index, file in enumerate(sorted(files, key=lambda file: passes.get(file, 0))):
            # The oldest file always runs, or else one that is longer than the limit never would.
            if index and time.monotonic() + durations.expected_s(files[file]) > until:
                continue
            failures = session.testsfailed
            suite_record.append(options.record, (item.nodeid for item in files[file]), "pending")
            sharing.run_series(session, files[file])
            if session.testsfailed == failures:
                passes[file] = time.time()
                write_json(path, passes)
        return True
