"""A healthy evening pages no one, and each fault of the smaller show pages once. The rules have their real times."""

import time
from contextlib import ExitStack, contextmanager
from datetime import UTC, datetime
from types import SimpleNamespace

import pytest
import requests

from primetime.inventory.service_health import Health
from primetime.maintenance.notifications import Alertmanager
from primetime.shows.flow import vote_flow
from primetime.shows.ready import scheduled
from primetime.shows.ready.declared import Occasion, broadcast_of, declared_by
from primetime.shows.ready.result import PASSED
from roles.collector import verify
from tests.support.monitoring.two_shows import KEY, LARGE, SMALL, App, Evening
from tests.support.waiting import wait_for

pytestmark = [pytest.mark.release, pytest.mark.needs("prometheus", "prometheus-blackbox-exporter")]

QUIET_S = 80  # longer than a window and the duration of a page
PAGED_WITHIN_S = 120
FAULTS = (
    ("choice", "A", "counted", "the choice is not one of the poll's"),
    ("show", "tallent", "accepted", "the show is not declared (400)"),
    ("key", "another", "accepted", "the token is signed with an unknown key"),
)


def run_own_checks(evening):
    """The requests of `verify`, as many as 42 collectors get, and `show ready` as its timer runs it."""
    data = {"topology": str(evening.file), "shows": [LARGE, SMALL]}
    for server in evening.collectors * 21:
        node = SimpleNamespace(address="127.0.0.1", data=data, settings=lambda _, server=server: server.settings)
        verify.test_rejects_an_invalid_batch_with_the_reason(node)
        verify.test_accepts_declared_shows_only(node)
    topology, now = evening.topology, datetime.now(UTC)
    occasion = Occasion(declared_by(topology), broadcast_of(topology, SMALL, now), now, topology.command)
    watch, gateway = ("127.0.0.1", int(evening.prometheus.url.rpartition(":")[2])), ("127.0.0.1", evening.gateway.port)
    config = scheduled.Config(occasion.declared, 3600, False, watch, watch, [gateway], [evening.address], [])
    alertmanager = Alertmanager(topology.name, watch, occasion.declared.routes, occasion.command)
    (evening.folder / scheduled.TOKEN_KEY).write_text(KEY)
    lines = {line.check: line for line in scheduled._check(config, evening.folder, occasion, alertmanager).lines}
    for check in ("hosts", "spools", "firing", "name", "burst"):
        assert lines[check].state == PASSED, lines[check].detail


def read_status(evening):
    """The lines of `status` about votes."""
    nodes = [Health(node, pages={}) for node in evening.topology.in_group("collector")]
    for node, server, shipper in zip(nodes, evening.collectors, evening.shippers, strict=True):
        ports = {"collector": server.settings.metrics_port, "shipper": shipper.metrics_port}
        for page in vote_flow.READINGS:
            node.pages[page] = requests.get(f"http://127.0.0.1:{ports[page.group]}{page.path}", timeout=60).text
    steps = vote_flow.judge(nodes, evening.topology.all_groups())
    lines = [f"votes {name}: {state} ({detail})" for name, (state, detail) in steps.items()]
    print(text := "\n".join(lines + [poll.describe() for poll in vote_flow.open_polls(nodes)]))
    return text


@contextmanager
def paged(evening, part, field, wrong, pages):
    """Break something, yield the messages, and repair it. Only `pages` may fire meanwhile."""
    right, began_s = getattr(part, field), time.monotonic()
    setattr(part, field, wrong)
    while not (messages := evening.messages()):
        assert time.monotonic() - began_s < PAGED_WITHIN_S, f"no page for a wrong {field}"
        time.sleep(1)
    print(f"after {time.monotonic() - began_s:.0f} s:", *messages, sep="\n")
    yield messages
    setattr(part, field, right)
    wait_for(lambda: not evening.messages(), "the page ends")
    time.sleep(10)
    assert evening.pages_since(began_s) == pages


def test_only_the_faults_page_and_name_their_show_poll_and_reason(tmp_path):
    with ExitStack() as stack:
        evening, began_s = Evening(tmp_path, stack), time.monotonic()
        wait_for(lambda: len(evening.prometheus.now("up == 1")) == 9, "all targets are scraped")
        for show in (LARGE, SMALL):
            stack.enter_context(evening.sending(App(show, 2.5, token_s=-60)))
        stack.enter_context(evening.sending(App("a-stranger", 5, type="heartbeat")))
        run_own_checks(evening)
        time.sleep(QUIET_S)  # a break
        for show in (LARGE, SMALL):
            evening.mark(show)
        with evening.sending(App(LARGE, 0.25)), evening.sending(App(SMALL, 0.5)):
            time.sleep(20)
        time.sleep(QUIET_S)  # the voting has died down
        run_own_checks(evening)
        time.sleep(QUIET_S / 2)
        assert evening.pages_since(began_s) == []
        refused = evening.prometheus.now("sum(primetime_collector_invalid_requests_total)")[0][1]
        assert 0 < refused <= evening.answers[400], "only the stranger's requests are counted"

        stack.enter_context(evening.sending(App(LARGE, 0.25)))
        stack.enter_context(evening.sending(App(SMALL, 2, type="heartbeat")))
        app = stack.enter_context(evening.sending(App(SMALL, 1)))
        time.sleep(15)
        for field, wrong, step, reason in FAULTS:
            with paged(evening, app, field, wrong, [(f"VotesNot{step.title()}", SMALL)]) as [message]:
                assert message.startswith(f"Votes are not {step}: {reason}, most often on collector-")
                assert message.endswith(" (show talent, poll final).")
                line = f"votes {step}: partly (poll final of talent: "
                wait_for(lambda line=line: line in read_status(evening), line)
        both = [("VotesNotAccepted", show) for show in (LARGE, SMALL)]
        with paged(evening, evening.balancer, "works", False, both) as messages:
            assert f"reaches no collector at https://127.0.0.1:{evening.address[1]}/live" in messages[0]
        named = evening.prometheus.now("group by (show) ({show!=''})")
        assert {labels["show"] for labels, _ in named} == {LARGE, SMALL}
