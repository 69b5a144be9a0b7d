"""Lets a running service read changed files by SIGHUP, also after an interrupted converge.

It does not use `systemctl reload`, because a project's copy of a unit may lack ExecReload.
"""

from __future__ import annotations

import shlex
from collections.abc import Callable, Generator

from pyinfra import host
from pyinfra.api import StringCommand, operation
from pyinfra.api.operation import OperationMeta
from pyinfra.facts.server import Command

from primetime.converge.restart import is_active, state_of

SIGHUP = "systemctl kill --kill-who=main --signal=HUP"
STAMPS = "/run/primetime-reloaded"  # a file for each service, from before its last reload


def is_unread(service: str, *paths: str) -> bool:
    """Whether a running service has neither started nor reloaded since one of these files or folders changed."""
    if not is_active(service):
        return False
    since = state_of(f"{service}.service").get("ExecMainStartTimestamp")
    stamp = f"{STAMPS}/{service}"
    newer = f"-newermt '{since}' ! -newermt now $(test -e {stamp} && echo -newer {stamp})"
    command = f"find {shlex.join(paths)} -type f {newer} -print -quit 2>/dev/null || true"
    return bool(host.get_fact(Command, command=command))


def due(service: str, *written: OperationMeta, reads: list[str], has_started: Callable[[], bool]) -> Callable[[], bool]:
    """For the `_if` of `send_sighup`: true if a file has changed, and this converge has not started the service."""
    is_late = is_unread(service, *reads)
    return lambda: (is_late or any(each.did_change() for each in written)) and not has_started()


@operation()
def send_sighup(service: str, test: str = "true") -> Generator[StringCommand]:
    """Signal the service's main process, unless the shell command `test` fails. Needs an `_if`."""
    stamp = f"{STAMPS}/{service}"
    signal = f"{SIGHUP} {service}"
    yield StringCommand(f"{test} && mkdir -p {STAMPS} && touch {stamp}.next && {signal} && mv {stamp}.next {stamp}")
