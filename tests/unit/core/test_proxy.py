"""The setting base_proxy, and the destinations to which it applies."""

import pytest
import yaml

from primetime.core.errors import UsageError
from primetime.core.paths import REPO
from primetime.core.proxy import Proxy
from primetime.maintenance.notifications import Alertmanager, Routes
from primetime.topology import parse
from primetime.topology.secrets import topology as secrets
from primetime.topology.secrets.value import Value
from roles.base import outgoing
from roles.monitoring import routing
from roles.monitoring.settings import Monitoring
from tests.support.docs.documented import texts

PROXY = Proxy("http://tv@proxy:3128", "a@b:/ü", ("10.0.1.0/24", "Corp.example.org", "*.lan", "192.0.2.7"))
URL = "http://tv:a%40b%3A%2F%C3%BC@proxy:3128"
RACKS = texts("docs/hosts/servers.md", "yaml")[0]


@pytest.mark.parametrize("host", ["hooks.slack.com", "10.0.2.1", "notcorp.example.org", "[2001:db8::1]", "192.0.2.77"])
def test_the_outside_is_reached_through_the_proxy(host):
    assert PROXY.url_for(f"https://{host}/a") == URL


@pytest.mark.parametrize(
    "host",
    ["10.0.1.9:80", "watch-1", "127.0.0.2", "[::1]", "corp.example.org.", "S3.corp.example.org", "a.lan", "192.0.2.7"],
)
def test_the_cluster_and_the_exceptions_are_reached_directly(host):
    assert PROXY.url_for(f"http://{host}/a") == ""


def test_every_channel_but_mail_gets_the_proxy_also_with_its_default_address():
    mail = {"to": "a@example.org", "from": "b@example.org", "server": "smtp.example.org:587"}
    notify = {"page": ["pagerduty", "opsgenie", "slack", "teams", "mail"], "heartbeat": True, "mail": mail}
    settings = Monitoring(notify=notify, webhook="https://example.org/hook")
    text = routing.configuration(
        settings, lambda name: Value(name, "https://a.b/" if "url" in name else "k"), PROXY
    ).text
    direct = {each["name"] for each in yaml.safe_load(text)["receivers"] if URL not in str(each)}
    assert direct == {"nobody", "mail", "mail-fallback"}


def test_the_manual_s_proxy_has_a_secret_and_a_firewall_rule():
    [settings] = (text for text in texts("docs/hosts/connections.md", "yaml") if "base_proxy" in text)
    topology = parse(f"{RACKS}\n{settings}", "t.yml")
    assert "base_proxy_password" in secrets.declared(topology)
    assert "base_proxy_password" not in secrets.declared(parse(f"{RACKS}\n{settings.replace('tv@', '')}", "t.yml"))
    assert outgoing.rules(outgoing.declared_urls(["base"], topology.settings, None, {}), (80, 443)) == [("", 3128)]


@pytest.mark.parametrize(
    ("line", "hint"),
    [
        ("settings: {base_proxy: 'http://tv:hunter@2@proxy:3128'}", "secret base_proxy_password"),
        ("settings: {base_proxy: 'tv:hunter2@proxy:3128'}", "like http://"),
        ("settings: {base_proxy: 'socks5://proxy:1080'}", "like http://"),
        ("settings: {base_no_proxy: ['a.org,b.org']}", "one domain"),
        ("settings: {base_no_proxy: [10.0.0.300]}", "one network"),
        ("notify: {proxy_url: 'http://tv:hunter2@proxy:3128'}", "write base_proxy under settings"),
    ],
)
def test_another_form_is_refused_without_its_password(line, hint):
    with pytest.raises(UsageError, match=hint) as refusal:
        parse(f"{RACKS}\n{line}", "t.yml")
    assert "hunter" not in str(refusal.value)


def test_ec2_refuses_a_proxy():
    data = yaml.safe_load((REPO / "inventories/production.yml").read_text())
    with pytest.raises(UsageError, match="base_proxy does not work on EC2"):
        parse(yaml.safe_dump(data | {"settings": {"base_proxy": "http://proxy:3128"}}), "t.yml")


@pytest.mark.parametrize(
    ("error", "is_named"), [('Post "<redacted>": Unauthorized', True), ("unexpected status code 403: no_token", False)]
)
def test_a_failed_trial_names_the_proxy_unless_the_channel_has_answered(error, is_named):
    alertmanager = Alertmanager("tv", ("", 0), Routes(), str, lambda _: error)
    assert ("check base_proxy" in alertmanager._problem("slack", "failed")) == is_named
