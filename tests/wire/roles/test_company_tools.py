"""The settings for a company's tools, and a team's alerts, in the real programs."""

import subprocess
from pathlib import Path

import pytest
import yaml
from jinja2 import Environment, FileSystemLoader, StrictUndefined

from primetime.core.errors import UsageError
from primetime.core.paths import REPO
from primetime.rolespec import alerts
from primetime.rolespec.settings import from_data
from primetime.topology.secrets.value import Value
from roles.base import outgoing
from roles.monitoring import company, routing
from roles.monitoring.settings import Monitoring
from roles.warehouse.server_files import changed_properties
from roles.warehouse.settings import Warehouse


def run(*words: str | Path) -> str:
    done = subprocess.run(words, capture_output=True, text=True)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def test_promtool_accepts_remote_write_with_a_login(tmp_path: Path) -> None:
    settings = Monitoring(remote_write="https://metrics.example.org/write?db=tv", remote_write_user="tv")
    templates = Environment(loader=FileSystemLoader(REPO), undefined=StrictUndefined)
    text = templates.get_template("templates/monitoring/prometheus.yml.j2").render(
        monitoring=settings,
        address="127.0.0.1",
        node_name="watch-1",
        topology="tv",
        targets=tmp_path,
        rules=tmp_path / "rules.yml",
        members={"scrapes": [], "probes": []},
        remote_write_password=company.PASSWORD,
    )
    (tmp_path / "prometheus.yml").write_text(text)
    run("promtool", "check", "config", "--syntax-only", tmp_path / "prometheus.yml")
    login = {"username": "tv", "password_file": company.PASSWORD}
    assert yaml.safe_load(text)["remote_write"] == [{"url": settings.remote_write, "basic_auth": login}]


def test_a_target_gets_labels_and_a_way_through_the_firewall() -> None:
    data = {"monitoring_scrape_targets": {"encoder": ["192.0.2.8:9100", "https://cdn.example.org:8443/stats"]}}
    plain, secure = company.scrapes(from_data(Monitoring, data), "tv")
    assert (plain["labels"]["node"], plain["labels"]["__metrics_path__"]) == ("192.0.2.8", "/metrics")
    assert (secure["targets"], secure["labels"]["__scheme__"]) == (["cdn.example.org:8443"], "https")
    urls = outgoing.declared_urls(["monitoring"], data, pytest.fail, {})
    assert outgoing.rules(urls, ()) == [("", 8443), ("192.0.2.8", 9100)]


def test_a_url_without_a_port_has_that_of_its_scheme() -> None:
    data = {"monitoring_scrape_targets": {"node-exporter": ["https://cdn.example.org/stats?format=prometheus"]}}
    assert outgoing.rules(outgoing.declared_urls(["monitoring"], data, pytest.fail, {}), ()) == [("", 443)]


@pytest.mark.release
@pytest.mark.parametrize(("channel", "receivers"), [("video", "own-video"), ("sound", "slack,people")])
def test_an_alert_goes_only_to_its_own_channel_if_there_is_one(tmp_path: Path, channel: str, receivers: str) -> None:
    settings = Monitoring(notify={"page": ["slack"]}, own_channels={"video": "slack"})
    text = routing.configuration(settings, lambda name: Value(name, f"https://hooks.example.org/{name}")).text
    (tmp_path / "alertmanager.yml").write_text(text)
    alert = alerts.Alert("EncoderHot", "heat > $threshold", 80, "it fails at 90", 0, "page", "Hot.", channel=channel)
    [rule] = yaml.safe_load(alerts.rules([alert]))["groups"][0]["rules"]
    labels = [f"{name}={value}" for name, value in rule["labels"].items()]
    found = run("amtool", "config", "routes", "test", f"--config.file={tmp_path}/alertmanager.yml", *labels)
    assert found.strip() == receivers
    assert "https://hooks.example.org/monitoring_channel_video" in text


@pytest.mark.parametrize(
    ("key", "value", "says"),
    [
        ("monitoring_scrape_targets", {"redis": ["192.0.2.8:9121"]}, "has its own job"),
        ("monitoring_scrape_targets", {"encoder": "192.0.2.8:9100"}, "no list of targets"),
        ("monitoring_scrape_targets", {"encoder": ["192.0.2.7:9100", "192.0.2.8"]}, "'192.0.2.8' has no port:"),
        ("monitoring_scrape_targets", {"encoder": ["192.0.2.8:90900"]}, "has no port from 1 to 65535"),
        ("monitoring_scrape_targets", {"encoder": ["https://tv:hidden@example.org/"]}, "example.org/' has a login"),
        ("monitoring_scrape_targets", {"encoder": ["https://tv:hidden/'@example.org/"]}, "has a login"),
        ("monitoring_scrape_targets", {"encoder": ["https://example.org?a=hidden&a=2"]}, "one value for .* a"),
        ("monitoring_scrape_targets", {"encoder": ["https://example.org?collect[]=cpu"]}, r"parameter collect\[\]"),
        ("monitoring_scrape_targets", {"encoder": [9100]}, "'9100' is no address"),
        ("monitoring_scrape_targets", {"it's": []}, "no name for a job"),
        ("monitoring_remote_write", "http://192.0.2.8:90900/api/v1/write", "90900 is no port"),
        ("monitoring_external_url", "https://example.org:0", "0 is no port"),
        ("monitoring_remote_write", "https://tv:hidden@example.org/write", r"tv:\*\*\*@"),
        ("monitoring_external_url", "https://example.org/prometheus", "example.org/prometheus"),
        ("monitoring_own_channels", {"video": "https://hooks.example.org/hidden"}, "no kind of channel"),
        ("warehouse_properties", {"FSYNC": False}, "cannot be set here"),
        ("warehouse_properties", {"work_mem": "1MB\nfsync = off"}, "no single value"),
        ("warehouse_logins", ["reader"], "uses the name"),
        ("warehouse_logins", ["power-bi", 'b"i'], "i' is no name for a login"),
    ],
)
def test_a_wrong_setting_is_refused_with_the_cause(key: str, value: object, says: str) -> None:
    with pytest.raises(UsageError, match=says) as refusal:
        from_data(Monitoring if key.startswith("monitoring") else Warehouse, {key: value})
    assert "hidden" not in str(refusal.value)


def test_only_a_property_s_last_line_decides_whether_it_has_changed() -> None:
    old = "# a remark\nport = 5432\nwork_mem = '4MB'\njit = off\n"
    assert changed_properties(old, "port = 5432\nwork_mem = '4MB'\nWork_Mem = '9MB'\n") == {"work_mem", "jit"}
