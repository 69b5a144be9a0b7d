"""Starts the programs of a browser."""

import os
import subprocess
from contextlib import contextmanager, suppress

from tests.support.servers.collector_server import kill_group


@contextmanager
def running(command, home, variables=(), **options):
    """A program with its own home folder and no proxy. It ends with all its children, also if pytest is killed."""
    environment = {"PATH": os.environ["PATH"], "HOME": str(home), "TMPDIR": str(home), "LANG": "C.UTF-8"}
    command = ["setpriv", "--pdeathsig", "TERM", *command]
    with subprocess.Popen(command, env=environment | dict(variables), start_new_session=True, **options) as process:
        try:
            yield process
        finally:
            process.terminate()  # Xvfb removes its socket
            with suppress(subprocess.TimeoutExpired):
                process.wait(5)
            kill_group(process)
