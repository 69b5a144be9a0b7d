"""Installs `sudo` and the other ordinary packages on a local host that was created without a project's role.

An operation would be too late, because the role's code may read facts with them while it is loaded.
"""

from __future__ import annotations

from pyinfra.api.host import Host
from pyinfra.api.state import State
from pyinfra.facts.deb import DebPackages

from primetime.artifacts import debs
from primetime.converge.each_host import on_each
from primetime.converge.engine.report import Change
from primetime.converge.operations import install_debs
from primetime.core.messages.progress import Progress
from primetime.rolespec import local_packages, project_variables

OPERATION = "Install the packages of all roles from the controlling machine's cache"  # of base


def install(state: State, progress: Progress) -> list[Change]:
    """Returns the changes. After a failure, that operation tries again and reports it."""

    def install_on(host: Host) -> bool:
        root = project_variables.own(host.data, "image_root")
        wanted = local_packages.ordinary(host.groups) if root else ()
        if not wanted or set(wanted) <= set(host.get_fact(DebPackages)) or host in state.failed_hosts:
            return False
        progress("installing the ordinary packages that a project's role may use")
        debs.ensure(debs.DebSet.of(wanted, root), check=True)
        return all(command.execute(state, host, {}) for command in install_debs._inner(wanted, root))

    results = on_each(state.inventory.get_active_hosts(), install_on)
    return [Change.in_base(host.name, OPERATION) for host, has_changed in results.items() if has_changed]
