"""For deploys: the services, files and settings of a server's owner, which roles leave alone or restore."""

from __future__ import annotations

import json
from collections.abc import Generator, Mapping, Sequence

from pyinfra import host
from pyinfra.api import QuoteString, StringCommand, operation
from pyinfra.facts.server import Command

from primetime.drivers.ssh import on_server, packaged_services
from primetime.drivers.ssh.site import PYTHON, source_of_call
from primetime.rolespec import project_variables

__all__ = ["keeps"]


def before() -> on_server.Before:
    """The recorded state of the server before primetime changed it."""
    state: on_server.Before = json.loads(host.get_fact(Command, command=on_server.READ_BEFORE))
    return state


def keeps(service: str) -> bool:
    """Whether a package's service is the owner's, and has no port of a role. False on hosts that primetime created."""
    if not (host.data.get("is_guest") and packaged_services.is_of_owner(service, before())):
        return False
    listeners = json.loads(host.get_fact(Command, command=packaged_services.listeners_command()))
    wanted = packaged_services.endpoints(host.groups, host.data)
    blocking = packaged_services.in_the_way(listeners, wanted, project_variables.own(host.data, "address"))
    return service not in map(packaged_services.service_of, blocking)


def is_tmp_noexec() -> bool:
    """Whether the owner forbids programs in /tmp. A unit's private /tmp inherits that."""
    command = "findmnt --noheadings --output OPTIONS --target /tmp"
    return bool(host.data.get("is_guest")) and "noexec" in str(host.get_fact(Command, command=command))


@operation()
def give_back(paths: Sequence[str] = (), sysctls: Mapping[str, str] = {}) -> Generator[StringCommand]:
    """Undo earlier converges' changes of these files. `sysctls` has the owner's values of kernel settings."""
    changed = before()
    paths = [path for path in paths if path in changed["paths"]]
    sysctls = {key: value for key, value in sysctls.items() if key in changed["sysctls"]}
    if paths or sysctls:
        source = source_of_call(on_server, "give_back", paths=paths, sysctls=sysctls)
        yield StringCommand(PYTHON, "restore", *map(QuoteString, (*paths, *sysctls)), _stdin=source)  # for dry runs
    else:
        host.noop("no converge has changed them")
