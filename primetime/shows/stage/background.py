"""The live page in the background, which `demo` starts. `down` and the command `stage` end it."""

import contextlib
import os
import signal
import threading
from collections.abc import Iterator

from primetime.core.errors import PrimetimeError
from primetime.providers.local.background import is_dismissed
from primetime.shows.stage.server import LOOPBACK, listening
from primetime.topology import Topology
from primetime.workflows.control import session_state
from primetime.workflows.control.page_process import background_process

PORT = 8300
PORTS = 50  # number of ports to try
POLL_S = 0.25
ATTEND = "--attend"
PROVED = "--proved"


def start(topology: Topology, first_port: int, proved: bool = False) -> str:
    """Start the live page unless it is running, and return its URL with the token.

    `proved` means that all checks have just passed. Raises PrimetimeError if it cannot start.
    """
    process = background_process(topology.name)
    status = process.told()
    if status is None:
        if other := session_state.holder(topology.name):
            raise PrimetimeError(f"the live page is already served by {other}")
        # By default it chooses its port itself, since another user's demo may take a free one while it starts.
        port = [] if first_port == PORT else ["--port", str(free_port(first_port))]
        arguments = ["stage", "-t", topology.argument, *port, ATTEND]
        if proved:
            arguments.append(PROVED)
        status = process.begin("primetime", arguments)
    return f"{status['url']}#{session_state.StateFile.token_of(topology.name)}"


@contextlib.contextmanager
def attending(name: str, url: str) -> Iterator[None]:
    """Run as the background process within the block. It gets SIGINT when it has to end."""
    done = threading.Event()
    with background_process(name).attending(f"stage -t {name}", url=url) as held:

        def look() -> None:
            while not done.wait(POLL_S):
                if is_dismissed(held):
                    os.kill(os.getpid(), signal.SIGINT)
                    return

        looking = threading.Thread(target=look, daemon=True)
        looking.start()
        try:
            yield
        finally:
            done.set()
            looking.join()


def free_port(first: int) -> int:
    """The first free port. Raises PrimetimeError if all are in use."""
    for port in range(first, first + PORTS):
        try:
            listening(LOOPBACK, port).close()
        except PrimetimeError:
            if port == first + PORTS - 1:
                raise
        else:
            return port
    raise AssertionError("a port was returned or refused")
