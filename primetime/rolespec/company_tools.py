"""Shapes of the settings that join a company's own tools, as `metadata` of a field."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from typing import Any
from urllib.parse import parse_qsl

from primetime.core.errors import Problem
from primetime.core.terminal.visible import is_line_of_text

CHANNEL_KINDS = ("slack", "pagerduty", "opsgenie", "webhook")
_NAME = re.compile(r"[a-z][a-z0-9_]{,39}")
_NAME_HINT = "write lower-case letters, digits and _"
_HOST = r"[A-Za-z0-9][A-Za-z0-9.-]*"
_JOB = re.compile(r"[A-Za-z0-9][A-Za-z0-9_.-]*")
_TARGET = re.compile(rf"(?a)(?P<scheme>https?://)?{_HOST}(?P<port>:\d+)?(/[\w./~%+,=:@-]*)?(\?(?P<query>[^\s#]*))?")
_PORT = re.compile(rf"(?a)(?:https?://)?{_HOST}:(\d+)(?:[/?].*)?")
_PARAMETER = re.compile(r"(?a)\w+")  # Prometheus takes it as part of a label's name
_TARGET_HINT = 'write "HOST:PORT", or a URL like "https://HOST/PATH?NAME=VALUE"'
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
        if not isinstance(job, str) or not _JOB.fullmatch(job):
            return Problem(f"{job!r} is no name for a job", "write letters, digits, _, - and .")
        if job in _OUR_JOBS or job in settings_classes():
            return Problem(f"the cluster has its own job {job}", f"choose another name, such as company_{job}")
        if not isinstance(targets, (list, tuple)):
            return Problem(f"{job} is no list of targets", 'write a list like ["HOST:PORT", "https://HOST/PATH"]')
        for target in targets:
            if problem := _target_problem(target):
                shown = re.sub(r"(?s)(?<=:)(?!//).*(?=@)|(?<=\?).+", "***", str(target))  # a password or a query
                return Problem(f"{job}: the target {shown!r} {problem}", _TARGET_HINT)
    return None


def _target_problem(target: Any) -> str:
    """The end of a sentence about what is wrong with a target, or nothing."""
    match = _TARGET.fullmatch(target) if isinstance(target, str) else None
    if not match:
        return "has a login" if "@" in str(target) else "is no address"
    if not match["scheme"] and not match["port"]:
        return "has no port"
    if _port_problem(target):
        return "has no port from 1 to 65535"
    parameters = parse_qsl(match["query"] or "", keep_blank_values=True)
    names = [name for name, _ in parameters]
    for name, value in parameters:
        if not _PARAMETER.fullmatch(name):
            return f"has the parameter {name}, but a name can have only letters, digits and _"
        if not value or names.count(name) > 1:
            return f"needs exactly one value for its parameter {name}"
    return ""


def _port_problem(url: str) -> Problem | None:
    match = _PORT.fullmatch(url)
    if match and not 0 < int(match[1]) < 1 << 16:
        return Problem(f"{match[1]} is no port", "write a number from 1 to 65535")
    return None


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
        if not _is_name(name.replace("-", "_")):
            return Problem(f"{name!r} is no name for a login", "write lower-case letters, digits, - and _")
        if name in _OUR_LOGINS or name.startswith("pg_"):
            return Problem(f"primetime or PostgreSQL uses the name {name}", "choose another name")
    return None


def _properties_problem(properties: Mapping[Any, Any]) -> Problem | None:
    for name, value in properties.items():
        if not re.fullmatch(r"(?a)[A-Za-z][\w.]*", str(name)):
            return Problem(f"{name!r} is no name of a property", "write a name like work_mem")
        if name.lower() in _MANAGED:
            return Problem(f"{name} cannot be set here", _MANAGED[name.lower()])
        if not isinstance(value, (str, int, float)) or not is_line_of_text(str(value)):
            return Problem(f"{name} has no single value", "write a number, true, false or one line of text")
    return None


SCRAPE_TARGETS = {"find_problem": _scrape_targets_problem}
CHANNELS = {"find_problem": _channels_problem}
LOGINS = {"find_problem": _logins_problem}
POSTGRESQL_PROPERTIES = {"find_problem": _properties_problem}
ORIGIN = {
    "find_problem": _port_problem,
    "pattern": rf"(?a)https?://{_HOST}(:\d{{1,5}})?/?",
    "like": "a URL without a path, like https://prometheus.example.org",
}
RECEIVER = {
    "find_problem": _port_problem,
    "pattern": rf"(?a)https?://{_HOST}(:\d{{1,5}})?(/[\w./~+,=?&%:-]*)?",
    "like": "a URL like https://metrics.example.org/api/v1/write, with a login in monitoring_remote_write_user",
}
USER = {"pattern": r"(?a)[\w.+@-]+", "like": "the name of a login, in quotes if it is a number"}
