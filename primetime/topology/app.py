"""The application that a topology runs in addition to the show: `app:`, for the role `app`.

docs/develop/apps.md describes the keys. primetime/artifacts/release builds the application.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from ipaddress import IPv4Address
from pathlib import Path
from typing import Any

from primetime.core import notices
from primetime.core.errors import Problem
from primetime.core.parsing.quantities import kind
from primetime.core.paths import project
from primetime.core.terminal.visible import is_line_of_text
from primetime.rolespec import Secret
from primetime.rolespec.settings import settings_classes
from primetime.topology import app_names, queues
from primetime.topology.parsing import validate_values, values
from primetime.topology.parsing.validate_values import DeclaredGroup
from primetime.topology.parsing.values import Place, Value
from primetime.topology.parsing.yaml_source import Source

ROLE = "app"  # inventory group of all hosts that run the app
STANDIN = "moto"  # the role that replaces SQS and S3 without AWS
RUNTIMES = ("python", "node", "ruby", "java")
MADE, GIVEN = "made", "given"
_VARIABLE = re.compile(r"[A-Z][A-Z0-9_]{0,63}")
_HEALTH = re.compile(r"/[A-Za-z0-9/_.~-]*")
_PACKAGE = re.compile(r"[a-z0-9][a-z0-9+.-]+")  # package names as in Debian's policy
_TLS_SECRETS = ("collector_certificate", "collector_tickets")
_OWN = ("PORT", "PATH")  # set by primetime for each process
_OF_SHELL = re.compile(  # the shells that start a process replace these
    r"(OLD)?PWD|IFS|SHLVL|PS[124]|OPT(IND|ERR)|PPID|LINENO|S?RANDOM|EPOCH(SECONDS|REALTIME)|HISTCMD|SHELLOPTS"
    r"|COMP_WORDBREAKS|BASH(OPTS|PID|_(VERSION|VERSINFO|COMMAND|SUBSHELL|ARGV0|EXECUTION_STRING))?"
)


@dataclass(frozen=True)
class App:
    """A declared application. Times are in seconds."""

    name: str
    source: str  # absolute path of the folder to build, or of a release's tar
    runtime: str = RUNTIMES[0]
    health: str = "/"  # answers 200 as soon as a process can serve
    healthy_within_s: float = 60.0
    drain_within_s: float = 30.0  # time to finish requests or a message when a process is stopped
    watch_s: float = 90.0  # how long the previous release stays on standby
    env: Mapping[str, str] = field(default_factory=dict)
    secrets: Mapping[str, str] = field(default_factory=dict)  # variable → MADE, GIVEN or a secret of a role
    packages: tuple[str, ...] = ()  # Debian packages that its processes need in addition to their runtime
    buckets: tuple[str, ...] = ()
    queues: tuple[queues.Queue, ...] = ()
    names: tuple[str, ...] = ()  # host names under which it is served over HTTPS
    reaches: tuple[str, ...] = ()  # `host:port` of services outside the cluster
    visit: str = ""  # a path that must answer a visitor without an error, or a deploy is undone

    @property
    def cluster_secrets(self) -> set[str]:
        """The secrets of roles that its variables take."""
        return set(self.secrets.values()) - {MADE, GIVEN}

    @property
    def uses_aws(self) -> bool:
        return bool(self.queues or self.buckets)

    def secret_of(self, variable: str) -> str:
        """The name of the secret that a variable takes."""
        return variable if self.secrets[variable] in (MADE, GIVEN) else self.secrets[variable]

    def declared_secrets(self) -> list[Secret]:
        """The app's own secrets, in the format of roles."""
        secrets = []
        for name, origin in self.secrets.items():
            if origin not in (MADE, GIVEN):
                continue
            purpose = f"environment variable ${name} of {self.name}"
            random_bytes = 32 if origin == MADE else 0
            secrets.append(Secret(name, purpose, "the app restarts, slot by slot", random_bytes=random_bytes))
        return secrets


def _runs_app(group: DeclaredGroup) -> bool:
    return any(role.startswith(f"{ROLE}/") for role in group.roles)


def fits(source: Source, groups: list[DeclaredGroup]) -> Iterator[Problem]:
    """Problems between an app and the groups that should run it."""
    running = [group for group in groups if _runs_app(group)]
    if running and "app" not in source.data:
        at = source.at("groups", running[0].name, "roles")
        like = "app: {name: vote, source: ../vote}"
        yield Problem(f"{at}: group {running[0].name} runs an app, but none is declared", f"write {like} at the top")
    if not running and "app" in source.data:
        yield Problem(f"{source.key('app')}: no group runs the app", "add app/web to a group's roles")
    if running and isinstance(source.data.get("app"), dict):
        yield from _services(source, source.data["app"], groups)


def _services(source: Source, app: dict[str, Any], groups: list[DeclaredGroup]) -> Iterator[Problem]:
    """Problems between workers, queues, and AWS or its local replacement."""
    working = [group for group in groups if f"{ROLE}/worker" in group.roles]
    if working and not app.get("queues"):
        at = source.at("groups", working[0].name, "roles")
        yield (
            Problem(
                f"{at}: app/worker handles messages of queues, but the app has no queues",
                "write queues: {resize: } under app, or use app/process for a worker with its own queue",
            )
        )
    standing = [group for group in groups if STANDIN in group.roles]
    if source.data.get("provider") == "ec2":
        for group in standing:
            at = source.at("groups", group.name, "roles")
            yield Problem(f"{at}: {STANDIN} replaces SQS and S3 on local hosts only", "remove it")
    elif (app.get("queues") or app.get("buckets")) and not standing and source.data.get("partial") is not True:
        yield (
            Problem(
                f"{source.key('app')}: the app has queues or buckets, which local hosts need {STANDIN} for",
                f"add {STANDIN} to a group's roles",
            )
        )


def read(source: Source) -> App | None:
    """The app in a validated file. Relative paths are relative to the file."""
    given = source.data.get("app")
    if given is None:
        return None
    secrets = given.get("secrets") or {}
    return App(
        source=str((Path(source.where).absolute().parent / Path(given["source"]).expanduser()).resolve()),
        **values.read(KEYS, given),
        names=app_names.declared_names(source.data),
        env={name: source.text_at("app", "env", name) for name in given.get("env") or {}},
        secrets=dict.fromkeys(secrets, MADE) if isinstance(secrets, list) else dict(secrets),
        queues=tuple(queues.read(name, queue or {}) for name, queue in (given.get("queues") or {}).items()),
    )


def roles_of(roles: list[str], data: Mapping[str, Any], settings: Mapping[str, Any]) -> list[str]:
    """A group's roles plus the app's runtime (`app/python`), which brings its packages.

    Web hosts with the cluster's certificate also get the timer that installs a renewed one.
    """
    if not any(role.startswith(f"{ROLE}/") for role in roles):
        return roles
    is_renewed = settings.get("collector_renewal") == "scheduled"
    if is_renewed and app_names.WEB in roles and settings.get("app_web_tls") == "proxy":
        roles = list(dict.fromkeys([*roles, "collector/installer"]))
    return [*roles, f"{ROLE}/{data['app'].get('runtime', RUNTIMES[0])}"]


def settings(groups: Sequence[DeclaredGroup], data: Mapping[str, Any]) -> dict[str, Any]:
    """Settings that follow from the app; empty without web processes."""
    roles = {role for group in groups for role in group.roles}
    if f"{ROLE}/web" not in roles:
        return {}
    derived = {
        "balancer_passes_to": [*(["collector"] if "collector" in roles else []), ROLE],
        "app_web_has_balancer": "balancer" in roles and _accepts_proxy_protocol(),
        "app_web_tls": app_names.tls_end(data, groups),
    }
    return {key: value for key, value in derived.items() if value}


def _accepts_proxy_protocol() -> bool:
    """A project's own template may lack the port on which a balancer passes the visitors' addresses."""
    file = project() / "templates/app/haproxy.cfg.j2"
    if not file.is_file() or re.search(rb"accept-proxy|expect-proxy|\{%\W*(extends|include)", file.read_bytes()):
        return True
    notices.send(
        f"warning: {file} has no port with accept-proxy, so the app sees the balancer's address instead of the "
        "visitor's: copy the `bind` lines of the built-in template"
    )
    return False


def _secret_origin(at: str, variable: str, origin: Any) -> Iterator[Problem]:
    """A wrong origin is not quoted, because it may be the secret's value."""
    known = [secret.name for cls in settings_classes().values() for secret in cls.secrets]
    if origin in _TLS_SECRETS:
        yield Problem(f"{at}: the app may not read {origin}", "for HTTPS, write names: [play.example.org] under app")
    elif origin not in (MADE, GIVEN, *known):
        yield Problem(
            f"{at}: secret {variable} of the app must be `{MADE}`, `{GIVEN}` or a secret of the cluster, such as "
            f"{values.meant(origin, known) or 'collector_token_key'}",
            f"write {MADE} to have it generated by `up`, or {GIVEN} to set it with `secret set {variable}`: a "
            "topology never contains the value",
        )


def _is_service(text: str) -> bool:
    host, _, port = text.partition(":")
    try:
        return int(port) < 2**16 and bool(re.search("[A-Za-z]", host) or IPv4Address(host))
    except ValueError:
        return False


def _environment(place: Place) -> Iterator[Problem]:
    source, variables, key = place.source, place.value, place.path[-1]
    for number, name in enumerate(variables):
        at = source.at("app", key, number) if isinstance(variables, list) else source.key("app", key, name)
        if not isinstance(name, str) or not _VARIABLE.fullmatch(name):
            yield Problem(
                f"{at}: a variable in {place.label} is {kind(name)}",
                "write up to 64 capitals, digits and _, as in MAIL_HOST",
            )
            continue
        if name in _OWN:
            yield Problem(f"{at}: {name} in {place.label}: primetime sets it for each process", "remove it")
        if _OF_SHELL.fullmatch(name):
            yield Problem(f"{at}: {name} in {place.label}: the shell sets it for each process", "choose another name")
        if not isinstance(variables, dict):
            continue
        value = variables[name]
        if key == "secrets":
            yield from _secret_origin(at, name, value)
        if key == "env" and (not isinstance(value, (str, int, float)) or not is_line_of_text(str(value))):
            yield Problem(f"{at}: {name} in {place.label} is {kind(value)}", 'write one line of text, or ""')


_TIME = values.duration("1s", "1h", "60s")
_SECRETS = values.list_of(Value("", {"type": "string"}), "write their environment variables, as in [SESSION_KEY]")
_SERVICE = values.text(
    "write a name or an IPv4 address with a port, as in db.example.org:PORT",
    r"[A-Za-z0-9][A-Za-z0-9._-]*:[1-9][0-9]{0,4}",
).where(_is_service)
KEYS = {
    "name": validate_values.name_like("vote").required(),
    "source": values.text("write for example source: ../vote").required().into(""),
    "runtime": values.one_of(RUNTIMES),
    "health": values.text("write the path that answers 200 when the app can serve, for example /up", _HEALTH),
    "visit": values.text("write a path that visitors open, for example /", _HEALTH),
    "healthy_within": _TIME,
    "drain_within": _TIME,
    "watch": _TIME,
    "env": values.mapping("write variables and their values, as in {SHOW: quiz}").then(_environment).into(""),
    "secrets": values.either(_SECRETS, values.mapping("")).then(_environment).into(""),
    "packages": values.list_of(values.text("", _PACKAGE), "write the names of Debian packages, as in [ffmpeg]"),
    "buckets": values.list_of(queues.NAME, "write a list of names, as in [pictures]"),
    "queues": queues.VALUE.into(""),
    "names": app_names.VALUE.into(""),
    "reaches": values.list_of(
        _SERVICE, "write names or IPv4 addresses with a port, as in [db.example.org:PORT]", "an entry of reaches"
    ),
    "phones_per_s": values.whole(1, hint="write a whole number of new phones a second per host, such as 100").into(""),
}
VALUE = values.record(KEYS, "write name and source, as in {name: vote, source: ../vote}", "the app")
