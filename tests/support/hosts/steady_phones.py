"""Phones that send one event after the other while a test changes their cluster, also its ports and hosts."""

import http.client
import itertools
import json
import threading
from collections.abc import Iterator
from contextlib import contextmanager, suppress

from primetime.core import http_client
from primetime.core.errors import PrimetimeError
from primetime.inventory.live import live
from primetime.topology import load
from tests.conftest import Cli
from tests.support.servers.collector_server import SHOW, event
from tests.support.waiting import CLUSTER_S, LostEvent, wait_for

EVERY_S = 0.2


@contextmanager
def sending(cli: Cli, show: str = SHOW) -> Iterator[set[str]]:
    """Yields the growing set of acknowledged ids. Events are acknowledged before the block and after it."""
    acknowledged, ended = set[str](), threading.Event()

    def send() -> None:
        while not ended.wait(EVERY_S):
            with suppress(OSError, http.client.HTTPException, PrimetimeError):  # then look up the entrance again
                for address, port in itertools.cycle(live(load(str(cli.topology))).entrance()):
                    sent = event(show=show)
                    connection = http_client.Connection(address, port)
                    try:
                        connection.request("POST", "/events", json.dumps([sent]))
                        if connection.getresponse().status == 204:
                            acknowledged.add(sent["id"])
                    finally:
                        connection.close()
                    if ended.wait(EVERY_S):
                        return

    thread = threading.Thread(target=send, daemon=True)
    thread.start()
    try:
        wait_for(lambda: bool(acknowledged), "the first event is acknowledged")
        yield acknowledged
        before = len(acknowledged)
        wait_for(lambda: len(acknowledged) > before, "an event is acknowledged after the change")
    finally:
        ended.set()
        thread.join()


def require_stored(cli: Cli, acknowledged: set[str], show: str = SHOW) -> None:
    """Wait until the store has the ids that are acknowledged by now."""
    ids = set(acknowledged)

    def stored() -> set[str]:
        return {json.loads(line)["id"] for line in cli.run("events", show, check=False).stdout.splitlines()}

    wait_for(lambda: ids <= stored(), "every acknowledged event is stored", CLUSTER_S, LostEvent)
    print(f"all {len(ids)} acknowledged events are stored")
