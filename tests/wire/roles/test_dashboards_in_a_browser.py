"""The dashboards in Chromium, on this machine's Prometheus and Alertmanager."""

import json
import os
import re
import signal
import subprocess
import threading
import time
import urllib.request
from collections.abc import Iterator
from contextlib import suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any
from unittest import mock

import pytest

from bench.ports import free_port
from primetime.agents.standalone.monitoring.watchdog import publish_silenced
from primetime.cli import open as open_command
from primetime.core import http_client
from primetime.rolespec.alerts import Alert
from tests.support.browser import chromium
from tests.support.monitoring.invented_evening import BURST_RATE, LAST_QUIZ, QUIZ, Evening
from tests.support.monitoring.pages import TEMPLATES, page_options, pages
from tests.support.monitoring.screens import new_evening, running, show
from tests.support.monitoring.written_prometheus import WrittenPrometheus, written_prometheus
from tests.support.waiting import wait_for

pytestmark = [pytest.mark.release, pytest.mark.needs("prometheus", "prometheus-alertmanager", "chromium")]

COLLECTORS = 8
STUB = "does not include"


@pytest.fixture(scope="module")
def evening() -> Evening:
    return new_evening(COLLECTORS)


@pytest.fixture(scope="module")
def server(evening: Evening, tmp_path_factory: pytest.TempPathFactory) -> Iterator[WrittenPrometheus]:
    with running(tmp_path_factory.mktemp("prometheus"), evening, "RedisIncomplete") as made:
        yield made


@pytest.fixture(scope="module")
def screen(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Any]:
    with chromium(tmp_path_factory.mktemp("chromium") / "profile", 1440, 900) as driver:
        yield driver


def texts(screen: Any, selector: str) -> list[str]:
    return list(
        screen.execute_script(
            "return [...document.querySelectorAll(arguments[0])].map((each) => each.innerText)", selector
        )
    )


def text(screen: Any) -> str:
    return texts(screen, "body")[0]


def is_red(screen: Any) -> bool:
    red, green, blue = screen.execute_script("return getComputedStyle(document.body).backgroundColor.match(/\\d+/g)")[
        :3
    ]
    return int(red) > 20 + max(int(green), int(blue))


def test_every_page_is_drawn_and_every_link_leads_to_a_page(screen: Any, server: WrittenPrometheus) -> None:
    links = set()
    for page in pages():
        show(screen, server, f"{page.name}.html")
        assert screen.take_errors() == []
        assert len(texts(screen, ".graph svg")) == len(page.graphs)
        assert "not up to date" not in text(screen) and "Data of" in text(screen)
        assert len(texts(screen, ".alerts")) == 1
        links.update(screen.execute_script("return [...document.links].map((link) => link.href)"))
    for link in links:
        assert link.startswith(f"http://127.0.0.1:{server.port}/")
        with http_client.urlopen(link, 60) as answer:
            body = answer.read().decode()
        assert "</html>" in body and STUB not in body, link


def graphs_of(screen: Any, server: WrittenPrometheus) -> dict[str, str]:
    """Each graph's title → "" if a line with some length is drawn, or else the text below it."""
    read = """
        return [...document.querySelectorAll(".graph")].map((graph) => {
            const isDrawn = [...graph.querySelectorAll(".series")].some((line) => line.getBBox().width > 0);
            return [graph.querySelector("a").innerText, isDrawn ? "" : graph.querySelector(".legend").innerText];
        });
    """
    found = {}
    for page in pages():
        show(screen, server, f"{page.name}.html")
        seen = dict(screen.execute_script(read))
        assert list(seen) == [graph.title for graph in page.graphs]
        found |= {f"{page.title}: {title}": below for title, below in seen.items()}
    return found


def test_every_graph_draws_or_says_why_it_is_empty(screen: Any, server: WrittenPrometheus) -> None:
    empty = {title: below for title, below in graphs_of(screen, server).items() if below}
    for title, below in empty.items():  # the evening has no metrics of these parts
        assert title.startswith(("Store: ", "Warehouse: ", "Data path: ZooKeeper")), title
        assert re.match(r"No host has reported \w+_\w+ in this time", below), title


def test_without_samples_every_graph_says_why_it_is_empty(screen: Any, tmp_path: Path) -> None:
    with written_prometheus(tmp_path, "global: {scrape_interval: 5s}", *page_options(tmp_path)) as own:
        found = graphs_of(screen, own)
        show(screen, own, "index.html?range=last-week")
        assert texts(screen, "#caption")[0].startswith("Prometheus has no show from a week ago")
    assert [title for title, below in found.items() if not below.endswith(".") or "up to date" in below] == []
    assert "needs client reports" in found["Overview: How long phones wait for an answer"]
    assert "primetime_collector_connections " in found["Burst: Open connections"]


def test_the_burst_has_whole_events_and_only_the_requests_of_phones(screen: Any, tmp_path: Path) -> None:
    with written_prometheus(tmp_path, "global: {scrape_interval: 5s}", *page_options(tmp_path)) as own:
        times = range(int(time.time()) - 300, int(time.time()) + 300, 5)
        requests = 'primetime_collector_requests_total{{route="{}",code="{}"}}'.format
        counters = ("primetime_collector_events_total", requests("events", 204), requests("other", 404))
        own.write_history(times, {name: [1.273 * at for at in times] for name in counters})
        show(screen, own, "burst.html")
        assert texts(screen, "td.n")[1] == "76"
        assert texts(screen, ".graph:nth-child(3) .legend span") == ["events 204: 1.27/s"]


def test_the_title_of_a_graph_opens_its_query(screen: Any, server: WrittenPrometheus) -> None:
    show(screen, server, "burst.html")
    screen.find_element("link text", "Events accepted").click()
    query = "return document.querySelector('textarea[name=expr]')?.value"
    assert "primetime_collector_events_total" in wait_for(lambda: screen.execute_script(query), "the query")


def test_open_leads_to_the_shows_and_their_polls(screen: Any, server: WrittenPrometheus) -> None:
    page, _ = open_command.PAGES["prometheus"]
    screen.get(page.format(f"127.0.0.1:{server.port}"))
    assert [title.split()[0] for title in texts(screen, ".show h2")] == [QUIZ, "talent"]
    assert [poll.split()[0] for poll in texts(screen, ".poll")] == ["question-7", "final"]


def test_the_extrapolated_number_of_events_is_no_exact_count(screen: Any, server: WrittenPrometheus) -> None:
    show(screen, server, "index.html")
    assert texts(screen, ".steps .quiet")[0].startswith("about ")


def test_a_full_limit_stays_on_one_line(screen: Any, server: WrittenPrometheus) -> None:
    show(screen, server, "index.html")
    measure = """
        const share = document.querySelector(".limits .n");
        share.parentElement.className = "bad";
        share.style.fontFamily = "DejaVu Sans";  // a wide fallback
        return ["9 %", "100 %"].map((text) => {
            share.textContent = text;
            return share.offsetHeight;
        });
    """
    short, full = screen.execute_script(measure)
    assert full == short


@pytest.mark.parametrize("span", ["show", "15m", "1h", "2h", "1d"])
def test_a_burst_of_one_scrape_has_its_height_in_each_range(screen: Any, server: WrittenPrometheus, span: str) -> None:
    show(screen, server, f"burst.html?range={span}")
    total, highest = texts(screen, ".graph:first-child .legend span")
    assert total.startswith("total") and f"{COLLECTORS * BURST_RATE // 1000}k/s" in total
    assert highest.startswith("highest host") and f"peak {BURST_RATE // 1000}k/s on edge-" in highest


def test_the_worst_host_is_named(screen: Any, server: WrittenPrometheus) -> None:
    show(screen, server, "hosts.html")
    assert texts(screen, ".graph:nth-child(2) .legend")[0].endswith(f" GB on edge-{COLLECTORS}")


def colours(screen: Any, word: str) -> list[str]:
    script = "return [...document.querySelectorAll('.legend span')].map((each) => [each.innerText, each.style.color])"
    return [colour for name, colour in screen.execute_script(script) if word in name.partition(":")[0]]


def test_a_thing_has_one_colour_on_all_graphs(screen: Any, server: WrittenPrometheus) -> None:
    found = {"hbase": [], "redis": []}
    for page in ("index.html", "path.html"):
        show(screen, server, page)
        for sink, seen in found.items():
            seen += colours(screen, sink)
    assert len(found["hbase"]) > 3 and len({*found["hbase"]}) == len({*found["redis"]}) == 1
    assert found["hbase"][0] != found["redis"][0]
    paint = """
        const [names, done] = arguments;
        const lines = names.map((name) => ({ name }));
        import("/user/static/colours.js").then(({ paint }) => done((paint(lines), lines.map((line) => line.colour))));
    """
    [alone] = screen.execute_async_script(paint, ["quiz, final"])
    opened, earlier = screen.execute_async_script(paint, ["quiz, encore", "quiz, final"])
    assert earlier == alone != opened


def test_a_sink_that_catches_up_does_not_flatten_the_arriving_events(screen: Any, tmp_path: Path) -> None:
    with written_prometheus(tmp_path, "global: {scrape_interval: 5s}", *page_options(tmp_path)) as own:
        times = range(int(time.time()) - 300, int(time.time()), 5)
        stored = [30 * at + 10_000 * (at > times[30]) for at in times]
        values = {"primetime_collector_events_total": [30 * at for at in times]}
        own.write_history(times, values | {'primetime_shipper_events_total{sink="hbase"}': stored})
        show(screen, own, "index.html?range=15m")
        scale = (
            "return [...document.querySelectorAll('.graph:first-child .values text')].map((each) => each.textContent)"
        )
        assert screen.execute_script(scale)[-1] == "60/s"
        assert "(peak 2.03k/s)" in texts(screen, ".legend")[0]


def test_silenced_alerts_are_grey_and_many_incidents_leave_the_graphs_on_a_laptop(screen: Any, tmp_path: Path) -> None:
    def alert(name: str, incident: str) -> Alert:
        return Alert(name, "vector(1)", 0, "", 0, "page", f"{name} says this.", incident=incident)

    def silence(*silenced: Alert) -> None:
        labels = [{"alertname": each.name, "severity": "page", "incident": each.incident} for each in silenced]
        known = [{"labels": each | {"topology": "tv"}, "status": {"silencedBy": ["1"]}} for each in labels]
        with mock.patch.dict(os.environ, RUNTIME_DIRECTORY=str(tmp_path / "user")):
            publish_silenced(known)

    def bars() -> list[str]:
        return [" ".join(bar.split()) for bar in texts(screen, ".alert")]

    votes, disk = alert("VotesNotStored", "store-1"), alert("DiskFullSoon", "edge-1")
    others = [alert(f"Other{number}", f"host-{number}") for number in range(4)]
    with running(tmp_path, new_evening(2), more=[votes, alert("SpoolOld", "store-1"), disk, *others]) as own:
        screen.emulate(1366, 768, "light", "reduce")
        try:
            show(screen, own, "index.html")
            wait_for(lambda: bars()[3:] == ["and 3 more: Other1, Other2, Other3"], "the bars")
            wait_for(lambda: bars()[0] == "Paging VotesNotStored VotesNotStored says this. 2 alerts", "the message")
            assert (
                screen.execute_script("return document.querySelector('.graphs').getBoundingClientRect().bottom") <= 768
            )
        finally:
            screen.emulate(1440, 900, "light", "reduce")
        silence(votes, disk, *others[1:])
        wait_for(lambda: len(texts(screen, ".paging")) == 2, "two red bars")
        assert bars()[:3] == [
            "Paging SpoolOld SpoolOld says this. 2 alerts",
            "Paging Other0 Other0 says this.",
            "Silenced DiskFullSoon DiskFullSoon says this.",
        ]


def test_the_single_hosts_are_one_click_away(screen: Any, server: WrittenPrometheus) -> None:
    show(screen, server, "burst.html")
    screen.find_element("link text", "Each host").click()
    wait_for(lambda: len(texts(screen, ".graph:first-child .series")) == COLLECTORS, "a line for each collector")


@pytest.mark.parametrize("span", ["last-week", LAST_QUIZ])
def test_an_earlier_show_is_drawn(screen: Any, server: WrittenPrometheus, span: str) -> None:
    show(screen, server, f"index.html?range={span}")
    assert texts(screen, "#caption")[0].startswith(LAST_QUIZ)
    assert texts(screen, ".legend")[0].startswith("accepted: 100/s")


def test_an_unknown_range_is_named(screen: Any, server: WrittenPrometheus) -> None:
    show(screen, server, "index.html?range=yesterday")
    assert 'no show named "yesterday"' in texts(screen, "#caption")[0]


def test_an_alert_appears_without_a_reload(screen: Any, server: WrittenPrometheus, evening: Evening) -> None:
    show(screen, server, "index.html")
    assert "No alerts." in text(screen)
    screen.execute_script("window.drawing = document.querySelector('.graph svg')")
    evening.redis_gaps = 1
    wait_for(lambda: "Redis on cache-1 has missed events" in text(screen), "the alert's message")
    assert "No alerts." not in text(screen)
    assert screen.execute_script("return window.drawing.isConnected")
    screen.find_element("link text", "RedisIncomplete").click()
    assert wait_for(lambda: texts(screen, ":target"), "the runbook")[0].startswith("RedisIncomplete")


def test_a_page_is_red_while_prometheus_hangs_and_after_its_end(screen: Any, tmp_path: Path) -> None:
    with running(tmp_path, new_evening(1)) as own:
        show(screen, own, "index.html")
        assert not is_red(screen)
        os.kill(own.pid, signal.SIGSTOP)
        try:
            wait_for(lambda: is_red(screen), "a red page")
        finally:
            os.kill(own.pid, signal.SIGCONT)
        wait_for(lambda: not is_red(screen), "the usual page")
    wait_for(lambda: is_red(screen), "a red page")
    assert "Prometheus does not answer. This page shows the state of" in text(screen)


def test_alertmanager_lists_its_alerts_and_says_when_it_is_gone(screen: Any, tmp_path: Path) -> None:
    (tmp_path / "config.yml").write_text("route: {receiver: nobody}\nreceivers: [{name: nobody}]\n")
    listen = f"127.0.0.1:{free_port()}"
    command = ["prometheus-alertmanager", f"--config.file={tmp_path / 'config.yml'}", f"--storage.path={tmp_path}"]
    command += [f"--web.listen-address={listen}", "--cluster.listen-address=", "--log.level=error"]
    command += [f"--web.ui-path={TEMPLATES / 'fallbacks' / 'alertmanager'}"]
    alerts = [{"labels": {"alertname": "DiskFull"}, "annotations": {"says": "It is <b>full</b>."}}]
    headers = {"Content-Type": "application/json"}
    request = urllib.request.Request(f"http://{listen}/api/v2/alerts", json.dumps(alerts).encode(), headers)

    def send() -> bool:
        with suppress(OSError), http_client.urlopen(request, 60):
            return True
        return False

    with subprocess.Popen(command) as process:
        try:
            wait_for(send, "Alertmanager takes the alert")
            screen.get(open_command.SERVICES["alertmanager"][2].format(listen))
            wait_for(lambda: "It is <b>full</b>." in text(screen), "the alert")
            assert "Watchdog is missing" in text(screen)
        finally:
            process.kill()
    wait_for(lambda: "Alertmanager does not answer" in text(screen), "the warning")


class WithoutModernPages(BaseHTTPRequestHandler):
    """Like Debian 13's Prometheus, it answers for each modern page with the file that the unit mounts."""

    def do_GET(self) -> None:
        stand_in = (TEMPLATES / "fallbacks" / "prometheus" / "index.html").read_bytes()
        self.send_response(200)
        self.send_header("Content-Type", "text/html")
        self.end_headers()
        self.wfile.write(b"classic" if "/classic/" in self.path else stand_in)


@pytest.mark.parametrize("page", ["graph?g0.expr=up+%3C+1&g0.tab=1", "alerts"])
def test_on_debian_13_the_link_of_an_alert_leads_on_with_its_query(screen: Any, page: str) -> None:
    with ThreadingHTTPServer(("127.0.0.1", 0), WithoutModernPages) as stub:
        threading.Thread(target=stub.serve_forever, daemon=True).start()
        base = f"http://127.0.0.1:{stub.server_port}/behind-a-proxy"
        try:
            screen.get(f"{base}/{page}")
            wait_for(lambda: screen.current_url == f"{base}/classic/{page}", "the classic page")
        finally:
            stub.shutdown()
