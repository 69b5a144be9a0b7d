"""The key `notify`: which channels get pages, tickets and news of changes. It becomes a setting of monitoring."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from typing import Any

from primetime.core import distributions
from primetime.core.errors import with_hint
from primetime.core.quantities import kind
from primetime.core.suggestions import suggestion
from primetime.topology import validate_values
from primetime.topology.validate_values import Declared
from primetime.topology.yaml_source import Source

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
_URL = (r"https?://[\w.:/~-]+", "the API's address, such as https://api.eu.opsgenie.com/")
# Channel → option → (pattern, description). `tls` is a boolean.
_OPTIONS: dict[str, dict[str, tuple[str, str]]] = {
    "pagerduty": {"url": (_URL[0], "the API's address, such as https://events.eu.pagerduty.com/v2/enqueue")},
    "opsgenie": {"url": _URL},
    "mail": {
        "to": (rf"{_ADDRESS}(, *{_ADDRESS})*", "addresses with commas between them, such as ops@example.org"),
        "from": (_ADDRESS, "an address such as primetime@example.org"),
        "server": (r"[\w.-]+:\d{1,5}", "a host and a port, such as smtp.example.org:587"),
        "user": (r"[\w.+@-]+", "the name of the login, in quotes if it is a number"),
        "tls": ("", "true or false"),
    },
}
_MAIL_NEEDS = ("to", "from", "server")
KEYS = (*CHANNELS, "heartbeat", *_OPTIONS)
# Alertmanager reaches Teams' workflows from version 0.28. Debian 12 has 0.25, and Ubuntu 24.04 has 0.26.
_HAVE_TEAMS = ("trixie",)


def settings(data: dict[str, Any]) -> dict[str, Any]:
    """The setting that follows from a validated file, with a list of channels for each kind of message."""
    if "notify" not in data:
        return {}
    return {SETTING: {**data["notify"], **{name: _listed(data["notify"], name) for name in CHANNELS}}}


def roles(data: dict[str, Any]) -> set[str]:
    """The timer of `show ready` follows from a validated file with a channel and a show that has a start."""
    is_scheduled = any(isinstance(show, dict) for show in data["shows"])
    return {READY} if is_scheduled and _used(data.get("notify", {})) else set()


def look(source: Source, value: Any) -> Iterator[str]:
    """Problems of the key's value."""
    if not isinstance(value, dict):
        yield with_hint(f"{source.at('notify')}: notify is {kind(value)}", "write {page: pagerduty, ticket: slack}")
        return
    yield from validate_values.unknown_keys(source, KEYS, "notify", "notify")
    for name, allowed in CHANNELS.items():
        for channel in _listed(value, name):
            if channel not in allowed:
                hint = suggestion(str(channel), allowed) or f"choose from {', '.join(allowed)}"
                yield with_hint(f"{source.at('notify', name)}: {kind(channel)} is no channel for {name}", hint)
    if not isinstance(value.get("heartbeat", False), bool):
        problem = f"{source.at('notify', 'heartbeat')}: heartbeat of notify is not true or false"
        yield with_hint(problem, "write true; its address is the secret monitoring_heartbeat_url")
    for channel in _OPTIONS:
        if channel in value or (channel == "mail" and channel in _used(value)):
            yield from _options(source, channel, value.get(channel, {}))


def fits(source: Source, groups: list[Declared]) -> Iterator[str]:
    """Problems between the key and the rest of the file."""
    data = source.data
    if isinstance(data.get("settings"), dict) and SETTING in data["settings"]:
        yield with_hint(f"{source.key('settings', SETTING)}: {SETTING} cannot be set", "use the key notify")
    if not isinstance(data.get("notify"), dict):
        return
    if not any("monitoring" in group.roles for group in groups):
        yield with_hint(f"{source.key('notify')}: no host sends notifications", "add a group with the role monitoring")
    release = distributions.release(str(data.get("image")))
    if "teams" in _used(data["notify"]) and release not in _HAVE_TEAMS:
        title = distributions.DISTRIBUTIONS[release].title
        problem = f"{source.key('notify')}: teams needs Alertmanager 0.28, and {title} has an older one"
        yield with_hint(problem, "use hosts with Debian 13, or send mail to the address of the Teams channel")


def _options(source: Source, channel: str, given: Any) -> Iterator[str]:
    options = _OPTIONS[channel]
    if not isinstance(given, dict):
        problem = f"{source.at('notify', channel)}: {channel} of notify is not a mapping"
        yield with_hint(problem, f"its keys are {', '.join(options)}; keys and passwords are secrets")
        return
    if given:
        yield from validate_values.unknown_keys(source, tuple(options), channel, "notify", channel)
    for name, (pattern, like) in options.items():
        value = given.get(name)
        is_valid = isinstance(value, str) and re.fullmatch(pattern, value) if pattern else isinstance(value, bool)
        if not is_valid and (name in given or name in _MAIL_NEEDS):
            found = kind(value) if name in given else "missing"
            yield with_hint(f"{source.at('notify', channel, name)}: {name} of {channel} is {found}", f"write {like}")
    if given.get("user") and given.get("tls") is False:
        problem = f"{source.at('notify', channel, 'tls')}: the password for mail would be sent without TLS"
        yield with_hint(problem, "remove tls or user")


def _listed(declared: Mapping[str, Any], name: str) -> list[Any]:
    value = declared.get(name, [])
    return value if isinstance(value, list) else [value]


def _used(declared: Mapping[str, Any]) -> list[Any]:
    return [channel for name in CHANNELS for channel in _listed(declared, name)]
