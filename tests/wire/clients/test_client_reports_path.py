"""Client reports from the browser client to an alert."""

import json
import subprocess
from collections.abc import Iterator
from contextlib import ExitStack, closing
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from functools import partial
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from threading import Thread

import pytest
import requests
import yaml

from bench.ports import free_port
from primetime.core.paths import REPO
from primetime.data.storage.spool.client_report import ClientReport, parse
from primetime.data.storage.spool.directory import Spool
from primetime.rolespec import alerts
from primetime.shows.report import clients
from primetime.shows.report.time_range import Window
from tests.support.client_reports import report
from tests.support.servers.collector_server import SHOW, collector
from tests.support.servers.prometheus_server import prometheus_server
from tests.support.shipper.process import Shipper
from tests.support.waiting import wait_for

HERE = Path(__file__).parent
PAGE = """<!doctype html><meta charset="utf-8"><title>reports</title>
<script type="module">
  import { PrimetimeClient } from "./primetime-client.js"
  import { ClientReports } from "./primetime-reports.js"
  window.client = new PrimetimeClient([location.hash.slice(1)])
  new ClientReports(client, { version: "3.0", sample: 1, everyMs: 1e9 })
  Promise.reject(new Error("ann's promise"))
  await new Promise((resolve) => addEventListener("unhandledrejection", resolve))
  addEventListener("error", () => (window.ready = true))
  setTimeout(() => { throw new Error("ann's error") })
</script>
"""


@pytest.mark.parametrize("script", ["client_reports.mjs", "tokens_and_polls.mjs", "guests_and_ballots.mjs"])
def test_the_client_passes_its_tests_in_node(script: str) -> None:
    done = subprocess.run(["node", HERE / script], capture_output=True, text=True, timeout=600)
    assert done.returncode == 0, done.stdout[-4000:] + done.stderr[-2000:]


@pytest.fixture
def origin(tmp_path: Path) -> Iterator[str]:
    folder = tmp_path / "page"
    folder.mkdir()
    (folder / "index.html").write_text(PAGE)
    for name in ("primetime-client.js", "primetime-reports.js"):
        (folder / name).symlink_to(REPO / "clients" / "javascript" / name)
    with ThreadingHTTPServer(("127.0.0.1", 0), partial(SimpleHTTPRequestHandler, directory=folder)) as pages:
        Thread(target=pages.serve_forever, daemon=True).start()
        yield f"http://127.0.0.1:{pages.server_port}"
        pages.shutdown()


@pytest.mark.release  # needs browsers
def test_a_page_that_is_left_reports_its_events_and_uncaught_errors(browser, origin: str) -> None:
    with collector(origins=(origin,)) as server:
        Spool(server.spool).declare_format()
        wait_for(lambda: server.post(report()).status == 204, "the collector accepts reports")
        browser.get(f"{origin}/index.html#http://127.0.0.1:{server.settings.port}")
        wait_for(lambda: browser.execute_script("return window.ready"), "the page's errors")
        browser.execute_script("for (const show of arguments) client.send({ show, pos_ms: 1, user: 'ann' })", SHOW, "x")
        wait_for(lambda: browser.execute_script("return !client.waiting().length"), "both events are answered")
        browser.get("about:blank")

        def of_page() -> list[ClientReport]:
            return [found for found in map(parse, server.stored()) if found and found.version == "3.0"]

        (found,) = wait_for(of_page, "the report")
        assert (found.device, sum(found.acked), found.refusals, found.errors) == ("computer", 1, 1, 2)


@pytest.mark.release  # the alerts need a hundred reports of a version
def test_a_slow_app_version_and_a_failing_one_raise_their_alerts(tmp_path: Path) -> None:
    """The rules are the role's, with a shorter duration."""
    quicker = [replace(alert, lasts_s=2) for alert in alerts.of(["shipper"])]
    (tmp_path / "rules.yml").write_text(alerts.rules(quicker))
    with ExitStack() as stack:
        server = stack.enter_context(collector(segment_age_s=5))
        shipper = stack.enter_context(closing(Shipper(tmp_path)))
        shipper.metrics_port = free_port()
        shipper.gateway.start()
        shipper.start_redis()
        shipper.start(spool=str(server.spool), redis={"nice": 0})  # on a busy machine, reports would be late
        scraped = [{"job_name": "shipper", "static_configs": [{"targets": [f"127.0.0.1:{shipper.metrics_port}"]}]}]
        every = {"scrape_interval": "1s", "evaluation_interval": "1s"}
        config = yaml.safe_dump({"global": every, "rule_files": ["rules.yml"], "scrape_configs": scraped})
        prometheus = stack.enter_context(prometheus_server(tmp_path, config))
        command = ["node", HERE / "app_versions.mjs", f"http://127.0.0.1:{server.settings.port}", SHOW]
        for version in (("1.0", "good"), ("2.0", "slow"), ("2.1", "failing")):
            stack.callback(stack.enter_context(subprocess.Popen([*command, *version])).kill)

        def firing() -> set[tuple[str, str]]:
            found = requests.get(f"{prometheus.url}/api/v1/alerts", timeout=60).json()["data"]["alerts"]
            labels = [alert["labels"] for alert in found if alert["state"] == "firing"]
            return {(each["alertname"], each.get("version", "")) for each in labels}

        wanted = {("AppVersionSlow", "2.0"), ("AppVersionFailing", "2.1")}
        wait_for(lambda: firing() == wanted, "these alerts fire, and no others", 300)
        now = datetime.now(UTC)
        groups = clients.groups(prometheus, Window(now - timedelta(minutes=5), now, ""), "version")
        by_version = {group.labels[0]: group for group in groups}
        assert by_version["2.0"].slow_ms > 1000
        assert {version for version, group in by_version.items() if group.errors} == {"2.1"}
        assert {json.loads(stored)["type"] for stored in shipper.gateway.events()} == {"vote"}
        assert shipper.status()["sinks"]["hbase"]["dead_letters"] == 0
