"""A process that reads large pages reuses their memory, so the kernel need not clear new memory for each."""

import platform
import subprocess
import sys

import pytest

from primetime.core.paths import child_environment

COUNT_A_POLL = """
from types import SimpleNamespace
from primetime.shows.polls.count.ballots import Scan
from primetime.core.poll_spec import PollSpec
from primetime.data.storage.polls.records import Mark, Poll

spec = PollSpec({"a": "Anna", "b": "Ben"})
list(Scan(Poll("quiz", "final", spec, Mark(1, spec))).parts(SimpleNamespace(parallel_scans=1), []))
"""
READ_FOR_A_BACKUP = """
from types import SimpleNamespace
from primetime.data.backup.cells import scanned_rows

list(scanned_rows(SimpleNamespace(pages=lambda *_: []), "events"))
"""
# The first page needs new memory in any case.
PRINT_FAULTS_OF_PAGES = """
import resource

for _ in range(3):
    before = resource.getrusage(resource.RUSAGE_SELF).ru_minflt
    copies = [b"x" * 1_000_000 for _ in range(12)]
    del copies
print(resource.getrusage(resource.RUSAGE_SELF).ru_minflt - before)
"""


def page_faults_after(program: str) -> int:
    command = [sys.executable, "-c", program + PRINT_FAULTS_OF_PAGES]
    return int(subprocess.check_output(command, env=child_environment()))


@pytest.mark.skipif(platform.libc_ver()[0] != "glibc", reason="only glibc has these settings")
@pytest.mark.parametrize("program", [COUNT_A_POLL, READ_FOR_A_BACKUP], ids=["count", "backup"])
def test_a_reader_keeps_the_memory_that_it_has_freed(program):
    assert page_faults_after(program) * 10 < page_faults_after("")
