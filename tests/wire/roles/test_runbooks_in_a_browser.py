"""The runbooks' page in Chromium, from a real Prometheus."""

import pytest

from primetime.rolespec import alerts
from tests.support.browser import chromium
from tests.support.monitoring.pages import page_options
from tests.support.monitoring.written_prometheus import written_prometheus
from tests.support.waiting import wait_for

pytestmark = [pytest.mark.release, pytest.mark.needs("prometheus", "chromium")]

IN_WINDOW = """return [...document.querySelectorAll("h1, h2")].filter((heading) => {
  const box = heading.getBoundingClientRect();
  return box.height && box.bottom > 0 && box.top < innerHeight;
}).map((heading) => heading.innerText)"""


def test_an_alert_s_link_shows_its_runbook_alone_and_leads_on_to_a_repair(tmp_path):
    options = page_options(tmp_path, alerts.of(alerts.alerts_by_role()))
    with written_prometheus(tmp_path, "", *options) as server, chromium(tmp_path / "profile", 1366, 768) as screen:
        screen.get(f"http://127.0.0.1:{server.port}/user/runbooks.html#VotesNotStored")
        assert screen.execute_script(IN_WINDOW) == ["VotesNotStored", "On air"]
        assert "RedisNearlyFull" not in screen.execute_script("return document.body.innerText")
        screen.execute_script("document.querySelector('#VotesNotStored td a[href$=network]').click()")
        wait_for(lambda: screen.execute_script(IN_WINDOW)[:1] == ["The network"], "the repair is at the top")
