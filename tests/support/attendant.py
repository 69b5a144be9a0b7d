"""A background process for tests: `python -m tests.support.attendant TOPOLOGY KIND [deaf]`."""

import sys
import time

from primetime.providers.local.background import BackgroundProcess, is_dismissed

POLL_S = 0.05


def main(topology: str, kind: str, *deaf: str) -> None:
    with BackgroundProcess(topology, kind).attending("a test", said=f"{kind} of {topology}") as held:
        while deaf or not is_dismissed(held):
            time.sleep(POLL_S)


if __name__ == "__main__":
    main(*sys.argv[1:])
