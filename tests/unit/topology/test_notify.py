"""The key `notify` of a topology: its secrets, its mistakes, and the routes that follow from it."""

import re

import pytest
import yaml

from primetime.core import notices
from primetime.core.errors import PrimetimeError, UsageError
from primetime.core.paths import REPO
from primetime.maintenance import notifications
from primetime.topology import Topology, parse
from primetime.topology.secrets.topology import declared
from primetime.topology.secrets.value import Value
from primetime.workflows.guards.changing import announcing_failure
from roles.monitoring import routing

MAIL = "to: a@example.org, from: b@example.org, server: 'relay:25'"


def with_notify(value: str, base: str = "demo") -> Topology:
    text = (REPO / "inventories" / f"{base}.yml").read_text().replace("name: demo", "name: test-never-created")
    return parse(f"{text}notify: {value}\n", "t.yml")


def secrets_of(topology: Topology) -> set[str]:
    return {
        name.removeprefix("monitoring_") for name, (owner, _) in declared(topology).items() if owner == "monitoring"
    }


@pytest.mark.parametrize("base", ["demo", "production"])
def test_the_example_of_the_manual_needs_the_secrets_of_its_channels(base: str) -> None:
    example = re.search(r"```yaml\nnotify:(.*?)```", (REPO / "docs" / "run/monitoring.md").read_text(), re.DOTALL)[1]
    assert secrets_of(with_notify(example, base)) == {"pagerduty_key", "slack_url", "mail_password", "heartbeat_url"}


def test_a_relay_without_a_login_needs_no_secret_and_no_tls() -> None:
    topology = with_notify(f"{{ticket: mail, mail: {{{MAIL}, tls: false}}}}")
    assert secrets_of(topology) == set()
    text = routing.configuration(notifications.monitoring_settings(topology), pytest.fail).text
    [mail] = yaml.safe_load(text)["receivers"][-1]["email_configs"]
    assert (mail["require_tls"], "auth_username" in mail) == (False, False)


@pytest.mark.parametrize(
    ("value", "message"),
    [
        ("slack", "write {page: pagerduty, ticket: slack}"),
        ("{pages: slack}", "did you mean page?"),
        ("{page: PagerDuty}", "did you mean pagerduty?"),
        ("{page: [{slack: x}]}", "is no channel for page"),
        ("{changes: pagerduty}", "choose from slack, teams, mail"),
        ("{heartbeat: 'https://ping.example/1'}", "its address is the secret monitoring_heartbeat_url"),
        ("{page: pagerduty, pagerduty: 0123abcd}", "keys and passwords are secrets"),
        ("{page: opsgenie, opsgenie: {url: eu}}", "https://api.eu.opsgenie.com/"),
        ("{page: mail}", "mail of notify is missing"),
        ("{page: mail, mail: {to: a@example.org, from: b@example.org, server: relay}}", "write a host and a port"),
        (f"{{page: mail, mail: {{{MAIL}, password: x}}}}", "unknown key password"),
        (f"{{page: mail, mail: {{{MAIL}, user: a, tls: false}}}}", "would be sent without TLS"),
        ("{page: teams}", "teams needs Alertmanager 0.28, and Debian 12 has an older one"),
    ],
)
def test_a_mistake_is_refused_with_its_cause(value: str, message: str) -> None:
    with pytest.raises(UsageError, match=re.escape(message)):
        with_notify(value)


def test_notify_needs_a_monitoring_host() -> None:
    head = "name: t\nprovider: nspawn\nimage: bookworm\nshows: [a]\npartial: true\nnotify: {page: slack}\n"
    with pytest.raises(UsageError, match="no host sends notifications"):
        parse(head + "groups: {a: {roles: [redis], count: 1, memory_mb: 256}}\n", "t.yml")


@pytest.mark.parametrize("channel", ["slack", "pagerduty"])
def test_a_secret_with_which_alertmanager_would_not_start_is_refused_and_not_printed(channel: str) -> None:
    settings = notifications.monitoring_settings(with_notify(f"{{page: {channel}}}"))
    with pytest.raises(PrimetimeError, match=f"secret monitoring_{channel}_.* is not a") as refused:
        routing.configuration(settings, lambda name: Value(name, "hooks.example/{{ hidden"))
    assert "hidden" not in str(refused.value)


def test_a_change_fails_with_its_own_error_when_monitoring_is_down(monkeypatch: pytest.MonkeyPatch) -> None:
    def down(topology: Topology) -> None:
        raise PrimetimeError("watch-1 is stopped")

    monkeypatch.setattr(notifications, "live", down)
    monkeypatch.setattr(notices, "send", (sent := []).append)
    failing = announcing_failure(with_notify("{changes: slack}"), "A converge")
    with pytest.raises(PrimetimeError, match="its own"), failing:
        raise PrimetimeError("its own error")
    assert sent == ["this change was not announced: watch-1 is stopped"]


@pytest.mark.parametrize(("port", "more", "asks"), [(587, "", True), (465, "", False), (465, ", tls: false", False)])
def test_port_465_has_tls_from_the_start_so_starttls_is_not_required(port, more, asks):
    topology = with_notify(f"{{ticket: mail, mail: {{{MAIL.replace('25', str(port))}, user: ops{more}}}}}")
    text = routing.configuration(notifications.monitoring_settings(topology), lambda name: Value(name, "password")).text
    assert yaml.safe_load(text)["receivers"][-1]["email_configs"][0]["require_tls"] is asks


@pytest.mark.parametrize(("more", "name"), [("", "example.org"), (", hello: watch.example.net", "watch.example.net")])
def test_the_mail_server_is_greeted_with_a_full_name(more, name):
    topology = with_notify(f"{{ticket: mail, mail: {{{MAIL}{more}}}}}")
    text = routing.configuration(notifications.monitoring_settings(topology), pytest.fail).text
    assert yaml.safe_load(text)["receivers"][-1]["email_configs"][0]["hello"] == name
