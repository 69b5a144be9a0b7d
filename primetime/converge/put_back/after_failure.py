"""What follows the failure of any operation: files that no service has taken go back, and the message leads on."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress

from pyinfra.api.host import Host

from primetime.converge.origins import origins_of
from primetime.converge.put_back.changes import Change
from primetime.converge.put_back.on_host import name_files
from primetime.converge.put_back.watch import list_watches
from primetime.core.errors import PrimetimeError


def put_back(host: Host) -> Iterator[str]:
    """Yield a sentence for each service with new files that it has not taken. Its next start could fail on them."""
    with suppress(PrimetimeError):  # the host is out of reach, and keeps its copies for the next converge
        for service, watch in list_watches(host).items():
            files, risk = watch.put_back_untaken(host)
            if risk:
                yield f"{service} has not taken the change of {name_files(files)}, which stays, because {risk}."
            elif files:
                yield f"{service} had not taken the change of {name_files(files)}, so that was put back."


def advise_on_order(host: Host, op_hash: str) -> list[str]:
    """A start that fails keeps its role from writing later files, although one of them may repair the service."""
    origins = origins_of(host.state)
    operations = host.state.ops[host]
    later = filter(operations.__contains__, host.op_hash_order[host.op_hash_order.index(op_hash) + 1 :])
    of_role = [name for name in later if origins.of(host, name) == origins.of(host, op_hash)]
    roots = dict.fromkeys(Change.of(operations[name], "").root for name in of_role)
    files = [root for root in roots if root.startswith("/")]
    if not files:
        return []
    return [
        f"Only after this start does the role write {name_files(files)}.",
        "If the service needs a corrected file, move this operation below the one that writes it.",
    ]
