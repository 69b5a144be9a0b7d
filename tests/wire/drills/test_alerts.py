"""Checks of alerts against a real Prometheus: only those count that begin to fire in the scenario."""

import subprocess
import time
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from urllib.request import Request

import pytest
import yaml

from bench.ports import free_port
from primetime.core import http_client
from primetime.core.errors import NotAsDeclared, PrimetimeError
from primetime.shows.drills import checks
from primetime.shows.drills.cluster import Cluster
from primetime.shows.report.prometheus import Prometheus
from tests.support.waiting import CLUSTER_S, wait_for

pytestmark = pytest.mark.release


def write_rules(folder: Path, *names: str) -> None:
    rules = [{"alert": name, "expr": "vector(1)", "labels": {"severity": "page", "node": "a-1"}} for name in names]
    (folder / "rules.yml").write_text(yaml.safe_dump({"groups": [{"name": "g", "interval": "1s", "rules": rules}]}))


def is_firing(url: str, name: str) -> bool:
    with suppress(OSError), http_client.urlopen(f"{url}/api/v1/query?query=ALERTS", 60) as response:
        return name.encode() in response.read()
    return False


@pytest.fixture
def url(tmp_path: Path) -> Iterator[str]:
    write_rules(tmp_path, "Earlier", "Watchdog")
    (tmp_path / "prometheus.yml").write_text("rule_files: [rules.yml]\n")
    address = f"127.0.0.1:{free_port()}"
    with subprocess.Popen(
        [
            "prometheus",
            "--config.file=prometheus.yml",
            "--storage.tsdb.path=data",
            "--web.enable-lifecycle",
            f"--web.listen-address={address}",
        ],
        cwd=tmp_path,
        stderr=subprocess.DEVNULL,
    ) as server:
        try:
            wait_for(lambda: is_firing(f"http://{address}", "Watchdog"), "an alert fires", CLUSTER_S)
            yield f"http://{address}"
        finally:
            server.kill()


def test_an_alert_counts_if_it_begins_in_time(url: str, tmp_path: Path) -> None:
    zero = time.monotonic()
    seen = checks.Observations(
        Cluster("drill", list, None, prometheus=Prometheus(url)), None, None, print, zero, (zero, zero)
    )
    with pytest.raises(NotAsDeclared, match="did not begin to fire"):
        checks.alert_fires(seen, "earlier", 2)
    assert checks.no_alert_fires(seen).startswith("none began")

    write_rules(tmp_path, "Earlier", "Watchdog", "Later")
    http_client.urlopen(Request(f"{url}/-/reload", method="POST"), 60).close()
    assert checks.alert_fires(seen, "later", CLUSTER_S).startswith("Later on a-1 began to fire at")
    with pytest.raises(NotAsDeclared, match="Later on a-1 began"):
        checks.alert_fires(seen, "later", 1)
    with pytest.raises(NotAsDeclared, match=r"^Later on a-1 began to fire at \S+$"):
        checks.no_alert_fires(seen)


def test_a_prometheus_without_rules_does_not_prove_that_no_alert_fires(url: str, tmp_path: Path) -> None:
    write_rules(tmp_path, "Earlier")
    http_client.urlopen(Request(f"{url}/-/reload", method="POST"), 60).close()
    wait_for(lambda: not is_firing(url, "Watchdog"), "the rule is gone", CLUSTER_S)
    zero = time.monotonic()
    cluster = Cluster("drill", list, None, prometheus=Prometheus(url))
    with pytest.raises(PrimetimeError, match="not proved: Prometheus evaluated no alerts"):
        checks.no_alert_fires(checks.Observations(cluster, None, None, print, zero, (zero, zero)))
