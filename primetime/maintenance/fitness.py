"""Checks that a host in maintenance can work, while its paused services are still stopped."""

from __future__ import annotations

import shlex
from collections.abc import Collection

from primetime.core.distributions import CONVERGED_FOR, DISTRIBUTIONS, NEEDED_PACKAGES, READ_RELEASE, title
from primetime.core.errors import NotAsDeclared
from primetime.core.messages.progress import Progress
from primetime.core.paths import program_beside
from primetime.core.waiting import scale_by_load, wait_while
from primetime.health import ask
from primetime.inventory.model import Inventory
from primetime.maintenance.health import RETRY_S, list_services
from primetime.topology import NodeSpec

STARTED_S = 60.0  # the host may have just booted
_STOPPED = "these do not run"  # the one reason of fitness.sh that may end by itself
_CHECK = program_beside(__file__, "fitness.sh")


def script(node: NodeSpec, paused: Collection[str]) -> str:
    """A script that prints why the host needs a converge, or which services besides the `paused` ones do not run."""
    services = set(list_services(node.groups)) - {"ssh", *paused}  # a server's owner may start sshd by a socket
    values = {
        "name_stopped": ask.command("name_stopped", names=sorted(services)),
        "titles": "\n".join(f"{release} {title(release)}" for release in DISTRIBUTIONS),
        "release_file": CONVERGED_FOR,
        "packages_file": NEEDED_PACKAGES,
    }
    variables = " ".join(f"{name}={shlex.quote(value)}" for name, value in values.items())
    return f"set +e\n{variables} running=$( {READ_RELEASE})\n{_CHECK}"


def require_fit(inventory: Inventory, node: NodeSpec, check: str, progress: Progress) -> None:
    """Raise NotAsDeclared if the script `check` prints a reason."""
    host = inventory.host(node.name)
    command = inventory.topology.command
    progress(f"{node.name}: checking it")
    problem = host.run(check)
    if problem.startswith(_STOPPED):
        problem = wait_while(lambda: host.run(check), scale_by_load(STARTED_S), RETRY_S)
    if problem:
        raise NotAsDeclared(
            f"{node.name} stays in maintenance, because {problem}",
            hint=f"run {command('converge', '--node', node.name)}, then {command('maintain', node.name, '--end')}",
        )
