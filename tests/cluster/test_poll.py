"""A poll on the demo's hosts, where collector and shipper have their own users and sandboxes."""

import json
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from urllib.error import HTTPError

from primetime.core import http_client
from primetime.core.waiting import stretch
from primetime.data.storage.hbase import admin
from primetime.data.storage.tables import arrivals
from primetime.inventory.live import live
from primetime.shows.polls import clocks
from primetime.shows.polls.actions.orders import PollControl
from primetime.shows.polls.count.ballots import Scan
from primetime.topology import load
from tests.support.shipping import SHOW
from tests.support.waiting import CLUSTER_S, wait_for


def test_graphics_read_the_live_counts_and_then_the_final_result(demo):
    poll, token = time.strftime("vote-%H%M%S"), demo.json("poll", "token", SHOW)["token"]
    host, port = live(load(str(demo.topology))).endpoint("collector", "http")

    def read():
        with (
            suppress(HTTPError),
            http_client.urlopen(f"http://{host}:{port}/polls/{SHOW}/{poll}?t={token}", 10) as answer,
        ):
            return json.load(answer)
        return {"votes": None}

    def has_all_votes():
        live_votes.update(read()["votes"] or {})  # another request may reach a worker with an older answer
        return sum(live_votes.values()) == 100

    live_votes = {}
    demo.run("poll", "open", SHOW, poll)
    demo.run("rehearse", "--show", SHOW, "--poll", poll, "--updates", "100", "--in", "1s")
    wait_for(has_all_votes, "the live counts", CLUSTER_S)
    demo.run("poll", "close", SHOW, poll)
    assert demo.json("poll", "result", SHOW, poll, "--timeout", "4m")["votes"] == live_votes
    wait_for(lambda: read()["final"], "the final result", CLUSTER_S)


def test_a_result_follows_the_copies_of_an_open_poll_and_needs_no_cell_of_events(demo, monkeypatch):
    def is_waiting():
        return result.done() or any("not closed" in line for line in progress)

    poll, progress = time.strftime("vote-%H%M%S"), []
    inventory = live(load(str(demo.topology)))
    control = PollControl(lambda: inventory, SHOW, poll)
    scanned = []
    read_pages = Scan._read_pages
    monkeypatch.setattr(Scan, "_read_pages", lambda *given: scanned.append(given[2]) or read_pages(*given))
    demo.run("poll", "open", SHOW, poll)
    with ThreadPoolExecutor(1) as pool:
        result = pool.submit(control.result, stretch(CLUSTER_S) + 120, progress.append)
        wait_for(is_waiting, "the count's start", CLUSTER_S)
        demo.run("rehearse", "--show", SHOW, "--poll", poll, "--updates", "2000", "--in", "1s")
        demo.run("poll", "close", SHOW, poll)
    standing = result.result()
    assert (standing.is_final, sum(standing.tally.votes.values()), scanned) == (True, 2000, [])
    assert clocks.ask_collectors(inventory).agree_with(None).written_ms
    with control.table() as table:
        list(table.blocks())
    assert table.verdict.is_proved
    assert admin.risks_of_loss(*demo.endpoint("thrift"), arrivals.TABLE) == []
    assert demo.json("converge", "--during-show")["changes"] == []
