"""A company's Prometheus federates as the manual says, and Grafana's dashboards read it."""

import json
import re
import time
from collections.abc import Iterator
from dataclasses import replace
from threading import Event, Thread

import pytest
import yaml

from bench.ports import free_port
from primetime.rolespec import alerts
from primetime.shows.ready.gauges import Latest
from tests.support.docs.operations_page import page
from tests.support.monitoring.grafana import SELECTOR, written
from tests.support.monitoring.grafana_viewer import GrafanaViewer
from tests.support.monitoring.invented_evening import SCRAPE_S, Curve
from tests.support.monitoring.screens import new_evening
from tests.support.monitoring.written_prometheus import written_prometheus
from tests.support.servers.prometheus_server import prometheus_server
from tests.support.waiting import CLUSTER_S, wait_for

pytestmark = pytest.mark.release

# Each alert fires, and has no label of a target, which is the hardest case for a selector of the federation.
FIRING = [replace(each, expression="vector(1)", lasts_s=0) for each in alerts.of(alerts.alerts_by_role())]


def invent_series() -> dict[str, Curve]:
    """An invented evening, and a rising series for each metric of the dashboards that it lacks."""
    evening = new_evening(collectors=2)
    curves = evening.series() | {'up{job="monitoring",node="watch-1"}': lambda at: 1}
    known = {"ALERTS", *(series.partition("{")[0] for series in curves)}
    for name, matchers in re.findall(rf"(\w+)\{{{re.escape(SELECTOR)}([^}}]*)", "".join(written().values())):
        if name not in known:
            labels = dict(re.findall(r"(\w+)='([^']*)'", matchers))
            labels = {"job": "hbase_master", "node": "store-1", **labels}  # one of the jobs of Java's metrics
            text = ",".join(f'{label}="{value}"' for label, value in labels.items())
            curves[f"{name}{{{text}}}"] = lambda at: at - evening.start
    return curves


@pytest.fixture(scope="module")
def cluster_port(tmp_path_factory) -> Iterator[int]:
    folder, curves, has_ended = tmp_path_factory.mktemp("cluster"), invent_series(), Event()
    (folder / "rules.yml").write_text(alerts.rules(FIRING))
    settings = {"evaluation_interval": f"{SCRAPE_S}s", "external_labels": {"topology": "tv"}}
    with written_prometheus(folder, json.dumps({"global": settings, "rule_files": ["rules.yml"]})) as server:

        def write() -> None:
            while not has_ended.wait(SCRAPE_S):
                server.write({series: curve(int(time.time())) for series, curve in curves.items()})

        (writer := Thread(target=write)).start()
        try:
            yield server.port
        finally:
            has_ended.set()
            writer.join()


@pytest.fixture(scope="module")
def company(tmp_path_factory, cluster_port) -> Iterator[str]:
    """The URL of a Prometheus with the manual's job, and with a printer that does not answer."""
    [example] = re.findall(r"(?s)```yaml\n(scrape_configs:.*?)```", page("docs/run/monitoring-details.md"))
    config = yaml.safe_load(example.replace("ADDRESS:9091", f"127.0.0.1:{cluster_port}"))
    printer = {"targets": [f"127.0.0.1:{free_port()}"]}
    config["scrape_configs"].append({"job_name": "printer", "scrape_interval": "1s", "static_configs": [printer]})
    with prometheus_server(tmp_path_factory.mktemp("company"), json.dumps(config)) as server:
        yield server.url


def test_every_panel_has_data(company):
    viewers = [GrafanaViewer(company, name.removesuffix(".json"), "tv") for name in written()]
    empty = [(viewer, title) for viewer in viewers for title in viewer.titles()]
    assert len(empty) > 60

    def have_all_data() -> bool:
        empty[:] = [(viewer, title) for viewer, title in empty if not any(viewer.read_panel(title).values())]
        return not empty

    try:
        wait_for(have_all_data, "data in every panel", CLUSTER_S)
    finally:
        print("empty:", [(viewer.dashboard, title) for viewer, title in empty])


def test_every_alert_arrives(company):
    def arrived() -> set[str]:
        return {labels["alertname"] for labels, _ in Latest(company).now("ALERTS{topology='tv',alertstate='firing'}")}

    wait_for(lambda: arrived() == {alert.name for alert in FIRING}, "all alerts", CLUSTER_S)


def test_the_company_s_own_series_do_not_count(company):
    for expression in ("up{job='printer'} == 0", "up{job='monitoring'}"):
        wait_for(lambda expression=expression: Latest(company).now(expression), expression, CLUSTER_S)
    assert GrafanaViewer(company, "index", "tv").read_panel("Daemons that do not answer") == {"A": [0], "B": []}
