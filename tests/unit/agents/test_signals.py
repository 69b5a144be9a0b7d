"""An agent stops at a signal, wherever its main thread is."""

import subprocess
import sys

import pytest

from tests.support.waiting import TIMEOUT_S

# `wait` holds this lock for a moment, each time that an agent polls.
SIGNALLED_IN_WAIT = """
import signal, sys
from primetime.agents.signals import stop_at_sigterm

stop = stop_at_sigterm()
with stop._cond:
    signal.raise_signal(getattr(signal, sys.argv[1]))
stop.wait()
"""


@pytest.mark.parametrize("name", ["SIGTERM", "SIGINT"])
def test_a_signal_stops_an_agent_that_holds_the_lock_of_its_event(name):
    assert subprocess.run([sys.executable, "-c", SIGNALLED_IN_WAIT, name], timeout=TIMEOUT_S).returncode == 0
