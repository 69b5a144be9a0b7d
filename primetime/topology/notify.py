"""The key `notify`: which channels get pages, tickets and news of changes. It becomes a setting of monitoring."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import replace
from typing import Any

from primetime.core import distributions
from primetime.core.errors import Problem
from primetime.core.messages.suggestions import suggestion
from primetime.core.parsing.quantities import kind
from primetime.topology.parsing import values
from primetime.topology.parsing.validate_values import DeclaredGroup
from primetime.topology.parsing.values import Place, Value, text
from primetime.topology.parsing.yaml_source import Source

SETTING = "monitoring_notify"
READY = "monitoring/ready"
PAGERS, MESSENGERS = ("pagerduty", "opsgenie"), ("slack", "teams", "mail")
# A change is never resolved, so it would leave an open incident at a pager.
CHANNELS = {"page": (*PAGERS, *MESSENGERS), "ticket": (*PAGERS, *MESSENGERS), "changes": MESSENGERS}
CHANGE = "change"  # the severity of news about deploys and converges
# Channel → Alertmanager's name for it, in its configuration and its metrics.
INTEGRATIONS = {
    **{name: name for name in ("pagerduty", "opsgenie", "slack", "webhook")},
    **{"teams": "msteamsv2", "mail": "email", "heartbeat": "webhook"},
}
_ADDRESS = r"[\w.+'-]+@[\w.-]+"
_URL = r"https?://[\w.:/~-]+"
_OPTIONS = {
    "pagerduty": {"url": text("write the API's address, such as https://events.eu.pagerduty.com/v2/enqueue", _URL)},
    "opsgenie": {"url": text("write the API's address, such as https://api.eu.opsgenie.com/", _URL)},
    "mail": {
        "to": text(
            "write addresses with commas between them, such as ops@example.org", rf"{_ADDRESS}(, *{_ADDRESS})*"
        ).required(),
        "from": text("write an address such as primetime@example.org", _ADDRESS).required(),
        "server": text("write a host and a port, such as smtp.example.org:587", r"[\w.-]+:\d{1,5}").required(),
        "user": text("write the name of the login, in quotes if it is a number", r"[\w.+@-]+"),
        "hello": text("write a full host name, such as watch.example.org", r"[\w.-]+|\[[\w.:]+\]"),
        "tls": replace(values.FLAG, hint="write true or false"),
    },
}
# Alertmanager reaches Teams' workflows from version 0.28. Debian 12 has 0.25, and Ubuntu 24.04 has 0.26.
_HAVE_TEAMS = ("trixie", "resolute")


def settings(data: dict[str, Any]) -> dict[str, Any]:
    """The setting that follows from a validated file, with a list of channels for each kind of message."""
    if data.get("notify", values.NONE) == values.NONE:
        return {}
    return {SETTING: {**data["notify"], **{name: _list_channels(data["notify"], name) for name in CHANNELS}}}


def roles(data: dict[str, Any]) -> set[str]:
    """The timer of `show ready` follows from a validated file with a channel and a show that has a start."""
    is_scheduled = any(isinstance(show, dict) for show in data.get("shows", []))
    return {READY} if is_scheduled and _all_channels(settings(data).get(SETTING, {})) else set()


def declines_pager(data: dict[str, Any]) -> bool:
    """Whether a validated file has `notify: none` or `page: none`."""
    declared = data.get("notify", {})
    pager = declared if declared == values.NONE else declared.get("page")
    return bool(pager == values.NONE)


def lacks_teams(declared: dict[str, Any], release: str) -> bool:
    """Whether `notify` uses Teams, which the Alertmanager of this release cannot reach."""
    return "teams" in _all_channels(declared) and release not in _HAVE_TEAMS


def fits(source: Source, groups: list[DeclaredGroup]) -> Iterator[Problem]:
    """Problems between the key and the rest of the file."""
    data = source.data
    if isinstance(data.get("settings"), dict) and SETTING in data["settings"]:
        yield Problem(f"{source.key('settings', SETTING)}: {SETTING} cannot be set", "use the key notify")
    if not isinstance(data.get("notify"), dict):
        return
    if not any("monitoring" in group.roles for group in groups):
        yield Problem(f"{source.key('notify')}: no host sends notifications", "add a group with the role monitoring")
    release = distributions.release(str(data.get("image")))
    if lacks_teams(data["notify"], release):
        title = distributions.DISTRIBUTIONS[release].title
        problem = f"{source.key('notify')}: teams needs Alertmanager 0.28, and {title} has an older one"
        yield Problem(problem, "use hosts with Debian 13, or send mail to the address of the Teams channel")


def has_implicit_tls(mail: Mapping[str, Any]) -> bool:
    """On port 465, Alertmanager always begins with TLS. It fails there if STARTTLS is required too."""
    return str(mail.get("server")).endswith(":465")


def _list_channels(declared: Mapping[str, Any], name: str) -> list[Any]:
    value = declared.get(name, [])
    if value == values.NONE:
        return []
    return value if isinstance(value, list) else [value]


def _all_channels(declared: Mapping[str, Any]) -> list[Any]:
    return [channel for name in CHANNELS for channel in _list_channels(declared, name)]


def _channels(place: Place) -> Iterator[Problem]:
    for name, allowed in CHANNELS.items():
        for channel in _list_channels(place.value, name):
            if channel not in allowed:
                hint = suggestion(str(channel), allowed) or f"choose from {', '.join(allowed)}"
                yield place.child(name).problem(f"{kind(channel)} is no channel for {name}", hint)
    mail = place.child("mail")
    if "mail" in _all_channels(place.value) and "mail" not in place.value:
        yield mail.problem(f"{mail.label} is missing", "write mail: {to: ADDRESS, from: ADDRESS, server: HOST:PORT}")
    if (
        isinstance(mail.value, dict)
        and mail.value.get("user")
        and mail.value.get("tls") is False
        and not has_implicit_tls(mail.value)
    ):
        yield mail.child("tls").problem("the password for mail would be sent without TLS", "remove tls or user")


def _hide_in_messages(value: Value, wanted: str) -> Value:
    """A value that messages do not quote, because a secret may stand in its place."""

    def check(place: Place) -> list[Problem]:
        if value.accepts(place.value):
            return value.problems(replace(place, label=str(place.path[-1])))
        return [place.problem(f"{place.label} is not {wanted}", value.hint)]

    return Value(value.hint, value.schema).then(check)


def _hint_for_proxy(key: str) -> str:
    return "write base_proxy under settings" if "proxy" in str(key) or key == "http_config" else ""


_HEARTBEAT = replace(values.FLAG, hint="write true; its address is the secret monitoring_heartbeat_url")
KEYS = {
    name: Value(
        "write one or more channels",
        {"anyOf": [{"enum": [*allowed, values.NONE]}, {"type": "array", "items": {"enum": allowed}}]},
    )
    for name, allowed in CHANNELS.items()
}
KEYS["heartbeat"] = _hide_in_messages(_HEARTBEAT, "true or false")
KEYS |= {
    name: _hide_in_messages(
        values.record(
            keys, f"its keys are {', '.join(keys)}; keys and passwords are secrets", misplaced=_hint_for_proxy
        ),
        "a mapping",
    )
    for name, keys in _OPTIONS.items()
}
_ROUTES = values.record(KEYS, "write {page: pagerduty, ticket: slack}", misplaced=_hint_for_proxy).then(_channels)
VALUE = values.or_none(_ROUTES)
