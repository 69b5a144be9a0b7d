"""Alertmanager's configuration: which alerts form an incident, and which receivers get it."""

import re
from collections.abc import Callable
from copy import deepcopy
from typing import Any

import yaml

from primetime.core import program
from primetime.core.errors import PrimetimeError
from primetime.core.proxy import Proxy
from primetime.rolespec.alerts import CHANNEL_LABEL
from primetime.topology.notify import CHANGE, INTEGRATIONS, has_implicit_tls
from primetime.topology.secrets.value import Value
from roles.monitoring import messages
from roles.monitoring.settings import Monitoring

HEAD = "# Managed by primetime (roles/monitoring); edits are lost\n"
HEARTBEAT_S = 60
_DEFAULT_APIS = {"pagerduty": "https://events.pagerduty.com", "opsgenie": "https://api.opsgenie.com"}
_IF_PAGE = '{{{{ if eq .CommonLabels.severity "page" }}}}{}{{{{ else }}}}{}{{{{ end }}}}'
# Pagers identify an incident by the group's labels, and two clusters may share a key.
_GROUPING: dict[str, Any] = {
    "group_by": ["topology", "alertname"],
    "routes": [{"matchers": ['incident != ""'], "group_by": ["topology", "severity", "incident"]}],
}
_INHIBITIONS: tuple[tuple[list[str], ...], ...] = (  # source, target, and the labels in which they agree
    # Without samples every alert ends, which must not resolve its incident. Trials and news have an id.
    (['alertname = "MonitoringBlind"'], ['alertname != "MonitoringBlind"', 'severity != "none"', 'id = ""'], []),
    (['alertname = "VotesNotAccepted"'], ['alertname = "EventsUnverified"'], []),
    (['alertname = "VotesNotCounted"'], ['alertname = "SinkBehind"', 'sink = "redis"'], []),
    (
        ['alertname = "TargetDown"', 'job = "base_exporter"', 'severity = "page"'],
        ['alertname =~ "TargetDown|EndpointSilent"', 'severity = "ticket"'],
        ["node"],
    ),
)

Secrets = Callable[[str], Value]


def configuration(settings: Monitoring, secret: Secrets, proxy: Proxy | None = None) -> Value:
    """The text of alertmanager.yml. PrimetimeError if a secret has the wrong form."""
    people = {"webhook_configs": [_with_proxy("webhook", {"url": settings.webhook}, proxy)]} if settings.webhook else {}
    receivers: list[dict[str, Any]] = [{"name": "nobody"}, {"name": "people", **people}]
    routes: list[dict[str, Any]] = []

    def send(name: str, channel: str, *matchers: str, ends: bool, read: Secrets = secret, **route: Any) -> None:
        options = {**_with_proxy(channel, _options(channel, settings, read), proxy), "send_resolved": ends}
        receivers.append({"name": name, f"{INTEGRATIONS[channel]}_configs": [options]})
        routes.append({"receiver": name, "matchers": list(matchers), "continue": True, **route})

    at_once: dict[str, Any] = {"group_by": ["..."], "group_wait": "0s"}
    if settings.has_heartbeat:
        # A notification is repeated at the first group interval after the repeat interval.
        every: dict[str, Any] = {"group_interval": f"{HEARTBEAT_S}s", "repeat_interval": f"{HEARTBEAT_S // 2}s"}
        send("heartbeat", "heartbeat", 'alertname = "Watchdog"', ends=False, **at_once, **every)
    for channel in settings.channels("changes"):
        send(f"{channel}-changes", channel, f'severity = "{CHANGE}"', ends=False, **at_once)
    routes.append({"receiver": "nobody", "matchers": [f'severity =~ "none|{CHANGE}"']})
    for name, kind in settings.own_channels.items():
        only_there = {**deepcopy(_GROUPING), "continue": False}
        own_secret = _always(secret(f"monitoring_channel_{name}"))
        send(f"own-{name}", kind, f'{CHANNEL_LABEL} = "{name}"', ends=True, read=own_secret, **only_there)
    if len(tickets := settings.channels("ticket")) < 2:  # the only channel for tickets cannot report its own failure
        failing = ['alertname = "NotificationsFailing"', *(f'integration = "{INTEGRATIONS[only]}"' for only in tickets)]
        for channel in (each for each in settings.channels("page", "changes") if each not in tickets):
            send(f"{channel}-fallback", channel, *failing, ends=True, group_by=["topology", "alertname"])
    for channel in settings.channels("page", "ticket"):
        severities = "|".join(each for each in ("page", "ticket") if channel in settings.channels(each))
        send(channel, channel, f'severity =~ "{severities}"', ends=True, **deepcopy(_GROUPING))
    if settings.channels("page", "ticket"):
        routes.append({"receiver": "people"})  # the top receiver gets only alerts that match no route
    # Prometheus repeats resolved alerts too. An interval that sees only some of them sends the group again.
    interval_s = max(settings.group_wait_s, settings.resend_s + 3 * settings.scrape_interval_s)
    timing = {
        "group_wait": f"{settings.group_wait_s}s",
        "group_interval": f"{interval_s}s",
        "repeat_interval": f"{settings.repeat_h}h",
    }
    route = {"receiver": "people", "group_by": ["alertname", "incident"], **timing, "routes": routes}
    inhibitions = [
        {"source_matchers": source, "target_matchers": target, "equal": ["topology", *equal]}
        for source, target, equal in _INHIBITIONS
    ]
    text = yaml.safe_dump(
        {"route": route, "inhibit_rules": inhibitions, "receivers": receivers}, sort_keys=False, width=1000
    )
    return Value("alertmanager.yml", HEAD + text)


def _always(value: Value) -> Secrets:
    """Gives a team's own secret in place of the one that its kind of channel has."""
    return lambda name: value


def _with_proxy(channel: str, options: dict[str, Any], proxy: Proxy | None) -> dict[str, Any]:
    """Decides for each receiver, because Alertmanager 0.25 has neither `no_proxy` nor the proxy variables."""
    target = options.get("url") or options.get("api_url") or options.get("webhook_url") or _DEFAULT_APIS.get(channel)
    url = proxy and target and proxy.url_for(target)
    return options | {"http_config": {"proxy_url": url}} if url else options


def _options(channel: str, settings: Monitoring, secret: Secrets) -> dict[str, Any]:
    given = settings.notify.get(channel)
    match channel:
        case "pagerduty":
            return {
                "routing_key": _key(secret("monitoring_pagerduty_key")),
                **(given or {}),
                "description": messages.SUMMARY,
                "severity": _IF_PAGE.format("critical", "warning"),
                "client": "{{ .CommonLabels.topology }}",
                "client_url": messages.LINK,
                "details": {"message": messages.TEXT},
            }
        case "opsgenie":
            return {
                "api_key": _key(secret("monitoring_opsgenie_key")),
                **({"api_url": given["url"].rstrip("/") + "/"} if given else {}),
                "message": messages.SUMMARY,
                "description": messages.TEXT,
                "source": messages.LINK,
                "priority": _IF_PAGE.format("P1", "P3"),
            }
        case "slack":
            url = _url(secret("monitoring_slack_url"))
            return {
                "api_url": url,
                "title": messages.TITLE,
                "title_link": messages.LINK,
                "text": messages.SLACK_TEXT,
                "fallback": messages.TITLE,
            }
        case "teams":
            return {"webhook_url": _url(secret("monitoring_teams_url")), "title": messages.TITLE, "text": messages.TEXT}
        case "mail":
            mail = settings.notify["mail"]
            options = {"to": mail["to"], "from": mail["from"], "smarthost": mail["server"]}
            options["hello"] = mail.get("hello") or mail["from"].rpartition("@")[2]  # relays refuse `localhost`
            if settings.mail_user:
                options |= {"auth_username": mail["user"], "auth_password": secret("monitoring_mail_password").text}
            message = {"headers": {"Subject": messages.TITLE}, "text": messages.TEXT, "html": ""}
            return {**options, "require_tls": mail.get("tls", True) and not has_implicit_tls(mail), **message}
    return {"url": _url(secret("monitoring_heartbeat_url"))}


def _url(secret: Value) -> str:
    return _require_pattern(secret, r"https?://[\w.-]+(:\d{1,5})?(/[!-~]*)?", "a URL that starts with https://")


def _key(secret: Value) -> str:
    return _require_pattern(secret, r"[\w-]+", "a key of letters, digits and dashes")


def _require_pattern(secret: Value, pattern: str, like: str) -> str:
    """A secret's text, if it matches `pattern`. With an invalid address, Alertmanager would not start at all."""
    if not re.fullmatch(pattern, secret.text.strip()):
        again = program.command("secret", "set", secret.name)
        raise PrimetimeError(f"secret {secret.name} is not {like}", hint=f"set it again with {again}")
    return secret.text.strip()
