"""Shapes of the settings that join a company's own tools, as `metadata` of a field."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from typing import Any

from primetime.core.errors import Problem

CHANNEL_KINDS = ("slack", "pagerduty", "opsgenie", "webhook")
_NAME = re.compile(r"[a-z][a-z0-9_]{,39}")
_NAME_HINT = "write lower-case letters, digits and _"
_HOST = r"[A-Za-z0-9][A-Za-z0-9.-]*"
_TARGET = re.compile(rf"(?a)(https?://)?{_HOST}:(?P<port>\d{{1,5}})(/[\w./~-]*)?")
_OUR_JOBS = ("probe", "prober", "endpoints", "watchdog")
_OUR_LOGINS = ("warehouse", "shipper", "reader", "app", "controller", "monitoring", "postgres", "public", "none")
# Property of PostgreSQL → why it is refused.
_MANAGED = {
    "port": "use warehouse_port",
    "max_connections": "use warehouse_connections",
    "shared_buffers": "use warehouse_shared_mb",
    **dict.fromkeys(("fsync", "synchronous_commit", "full_page_writes"), "acknowledged events could be lost"),
    **dict.fromkeys(
        ("listen_addresses", "unix_socket_directories", "hba_file", "ident_file", "data_directory", "ssl"),
        "firewall, checks and clients rely on its value",
    ),
}


def _scrape_targets_problem(jobs: Mapping[Any, Any]) -> Problem | None:
    from primetime.rolespec.settings import settings_classes  # it imports the roles, which import this module

    for job, targets in jobs.items():
        if not _is_name(job):
            return Problem(f"{job!r} is no name for a job", _NAME_HINT)
        if job in _OUR_JOBS or job in settings_classes():
            return Problem(f"the cluster has its own job {job}", f"choose another name, such as company_{job}")
        if not isinstance(targets, (list, tuple)) or not all(map(_is_target, targets)):
            hint = 'write a list like ["HOST:PORT", "https://HOST:PORT/PATH"], without a login'
            return Problem(f"{job} is no list of targets", hint)
    return None


def _is_target(text: Any) -> bool:
    match = _TARGET.fullmatch(text) if isinstance(text, str) else None
    return match is not None and 0 < int(match["port"]) < 1 << 16


def _is_name(name: Any) -> bool:
    return isinstance(name, str) and bool(_NAME.fullmatch(name))


def _channels_problem(channels: Mapping[Any, Any]) -> Problem | None:
    for name, kind in channels.items():
        if not _is_name(name):
            return Problem(f"{name!r} is no name for a channel", _NAME_HINT)
        if kind not in CHANNEL_KINDS:  # the message leaves the value out, since it may be a secret URL
            hint = f"choose from {', '.join(CHANNEL_KINDS)}; its URL or key is the secret monitoring_channel_{name}"
            return Problem(f"{name} has no kind of channel", hint)
    return None


def _logins_problem(names: Sequence[str]) -> Problem | None:
    for name in names:
        if not _is_name(name):
            return Problem(f"{name!r} is no name for a login", _NAME_HINT)
        if name in _OUR_LOGINS or name.startswith("pg_"):
            return Problem(f"primetime or PostgreSQL uses the name {name}", "choose another name")
    return None


def _properties_problem(properties: Mapping[Any, Any]) -> Problem | None:
    for name, value in properties.items():
        if not re.fullmatch(r"(?a)[A-Za-z][\w.]*", str(name)):
            return Problem(f"{name!r} is no name of a property", "write a name like work_mem")
        if name.lower() in _MANAGED:
            return Problem(f"{name} cannot be set here", _MANAGED[name.lower()])
        if not isinstance(value, (str, int, float)) or not str(value).isprintable():
            return Problem(f"{name} has no single value", "write a number, true, false or one line of text")
    return None


SCRAPE_TARGETS = {"find_problem": _scrape_targets_problem}
CHANNELS = {"find_problem": _channels_problem}
LOGINS = {"find_problem": _logins_problem}
POSTGRESQL_PROPERTIES = {"find_problem": _properties_problem}
ORIGIN = {
    "pattern": rf"(?a)https?://{_HOST}(:\d{{1,5}})?/?",
    "like": "a URL without a path, like https://prometheus.example.org",
}
RECEIVER = {
    "pattern": rf"(?a)https?://{_HOST}(:\d{{1,5}})?(/[\w./~+,=?&%:-]*)?",
    "like": "a URL like https://metrics.example.org/api/v1/write, with a login in monitoring_remote_write_user",
}
USER = {"pattern": r"(?a)[\w.+@-]+", "like": "the name of a login, in quotes if it is a number"}
