"""Notes what a service accepts from phones now, but will refuse after the converge.

A reload closes no connection, yet a vote with a removed key, origin, name, show or poll no longer counts. So the guard
gets each of these like a stop of the service. A role compares the files on the host with those that it will write.
"""

from __future__ import annotations

import shlex
from collections.abc import Collection, Iterable
from weakref import WeakKeyDictionary

from pyinfra import host
from pyinfra.api.host import Host
from pyinfra.context import ctx_host
from pyinfra.facts.server import Command

_withdrawn: WeakKeyDictionary[Host, list[tuple[str, str]]] = WeakKeyDictionary()  # (what, service)


def read_file(path: str) -> str:
    """The text of a file before the converge; empty if it is missing. Not for secrets."""
    return str(host.get_fact(Command, command=f"cat {shlex.quote(path)} 2>/dev/null || true") or "")


def withdraw(service: str, lost: Iterable[str]) -> None:
    """Each of `lost` completes "take ... from SERVICE", as "the show quiz" does."""
    _withdrawn.setdefault(ctx_host.get(), []).extend((what, service) for what in lost)


def compare_certificate(service: str, path: str, names: Collection[str]) -> None:
    """Withdraw the names for which the certificate at `path` is valid, and one for `names` is not."""
    from primetime.certificates import lost_names  # imported late: only hosts with HTTPS need it

    leaf = host.get_fact(Command, command=f"sed -n '/^-----BEGIN CERT/,/^-----END CERT/p' {path} 2>/dev/null || true")
    withdraw(service, (f"the name {name}" for name in lost_names.in_text(str(leaf or ""), names)))


def list_stops(hosts: Iterable[Host]) -> list[tuple[str, str, str]]:
    """(host, verb, unit), like the planned stops."""
    stops = []
    for each in hosts:
        stops += [(str(each.name), f"take {what} from", service) for what, service in _withdrawn.get(each, ())]
    return stops
