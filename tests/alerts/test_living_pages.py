"""Every expression of the Prometheus pages and of Grafana's dashboards finds data on a real cluster."""

import json
import re
import urllib.parse
from collections.abc import Iterator

import pytest

from primetime.core import http_client
from primetime.inventory.live import live
from primetime.topology import load
from tests.alerts import spool
from tests.conftest import Cli
from tests.support.monitoring.grafana import FOLDER, SELECTOR
from tests.support.monitoring.pages import pages
from tests.support.waiting import wait_for

pytestmark = pytest.mark.release

SAMPLED_S = 60  # two samples of every counter
# This cluster has no warehouse, replica of Redis, open poll or client report.
LACKING = re.compile(r"pg_|warehouse|\(redis_master_link_up\{[^}]*\}\)|open_poll_votes|votes_total|client_ack")
PAGES = [page for page in pages() if page.name != "warehouse"]
EXPRESSIONS = {expression for page in PAGES for expression in page.expressions}
ASKED = sorted(expression for expression in EXPRESSIONS if not LACKING.search(expression))


def _panels() -> Iterator[tuple[str, str]]:
    """Each panel's title and queries. Of a value's two queries, one has data."""
    for path in sorted(FOLDER.glob("*.json")):
        for panel in json.loads(path.read_text())["panels"]:
            expression = " or ".join(f"({target['expr']})" for target in panel["targets"])
            if not LACKING.search(expression.replace(f"{{{SELECTOR}}}", "")):
                yield f"{path.stem}: {panel['title']}", expression.replace("$topology|$external", ".*")


DASHBOARDS = dict(_panels())


@pytest.fixture(scope="module")
def prometheus(watched: Cli) -> Iterator[str]:
    """Where it answers; it has seen some traffic."""
    address, port = live(load(str(watched.topology))).endpoint("monitoring", "prometheus")
    for _ in range(3):
        spool.post(watched, 500)
    yield f"http://{address}:{port}"


def fetched(url: str) -> str:
    with http_client.urlopen(url, timeout=10) as answer:
        return str(answer.read().decode())


def found(prometheus: str, expression: str) -> list[object]:
    asked = f"{prometheus}/api/v1/query?{urllib.parse.urlencode({'query': expression})}"
    return list(json.loads(fetched(asked))["data"]["result"])


@pytest.mark.parametrize("expression", ASKED)
def test_an_expression_of_a_page_finds_data(watched: Cli, prometheus: str, expression: str) -> None:
    def finds() -> bool:
        spool.post(watched, 10)
        return bool(found(prometheus, expression))

    wait_for(finds, expression, SAMPLED_S)


@pytest.mark.parametrize("title", DASHBOARDS)
def test_an_expression_of_a_dashboard_finds_data(watched: Cli, prometheus: str, title: str) -> None:
    def finds() -> bool:
        spool.post(watched, 10)
        return bool(found(prometheus, DASHBOARDS[title]))

    wait_for(finds, title, SAMPLED_S)


@pytest.mark.parametrize("name", [page.name for page in PAGES])
def test_each_row_of_a_page_has_a_value(prometheus: str, name: str) -> None:
    shown = f"{prometheus}/consoles/{name}.html"
    wait_for(lambda: "no data" not in fetched(shown), f"{name}: each row has a number", SAMPLED_S)
