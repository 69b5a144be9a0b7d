"""Creates pyinfra's state for the live hosts, and adds the operations of deploy.py and of the project to it."""

from __future__ import annotations

import os
from contextlib import suppress
from typing import Any

from pyinfra.api.arguments import all_global_arguments
from pyinfra.api.config import Config
from pyinfra.api.util import raise_if_bad_type
from pyinfra.connectors.base import BaseConnector
from pyinfra.context import ctx_config, ctx_host, ctx_inventory, ctx_state
from pyinfra_cli.util import exec_file, load_func

from primetime.converge import pyinfra_patches
from primetime.converge.each_host import on_each
from primetime.converge.engine.working_folder import working_folder
from primetime.converge.facts import fast_ssh
from primetime.converge.facts.uncached import UncachedSSH
from primetime.converge.project_code import loading, running
from primetime.converge.project_code.due import DueHandlers
from primetime.converge.project_code.state import Hosts, ProjectState
from primetime.converge.put_back import plain_services
from primetime.core.errors import UsageError
from primetime.core.paths import REPO
from primetime.inventory.host_data import check_host_data, groups_of
from primetime.inventory.model import Inventory
from primetime.rolespec import project_packages, topology_files
from primetime.rolespec.group_data import underscored
from primetime.topology import host_groups


def create_state(inventory: Inventory, limit: list[str], here: str, *, use_cache: bool = True) -> ProjectState:
    """The pyinfra state of the live hosts, with validated group_data, not yet connected."""
    groups = groups_of(inventory, here)
    state = ProjectState(check_for_changes=True)
    state.cwd = str(working_folder())
    os.chdir(state.cwd)  # templates import files relative to the current folder
    ctx_state.set(state)
    named = {name: (hosts, _data_of(name)) for name, hosts in groups.items() if name != "all"}
    nodes = {node.name: node for node in inventory.topology.nodes}
    everyone = []
    for name, data in groups["all"]:
        own_files = host_groups.own_files(inventory.topology, nodes[name])
        everyone.append((name, {**_data_of(*own_files), **data}))
    with pyinfra_patches.only_connector(_choose_connector(here, use_cache)):
        hosts = Hosts((everyone, _data_of("all")), **named)  # type: ignore[no-untyped-call]
    for host in hosts:
        data = pyinfra_patches.merge_data(host, inventory.settings(nodes[host.name]))
        check_host_data(data, host.name, host.groups)
    config = Config()
    ctx_config.set(config)
    ctx_inventory.set(hosts)
    config.lock_current_state()
    selected = [hosts.get_host(name) for name in limit]
    state.init(hosts, config, initial_limit=selected or None)
    return state


def add_operations(state: ProjectState) -> DueHandlers:
    """Load primetime's deploy.py for every host, then the project's code.

    Exceptions are ignored on a host that became unreachable, since they are a consequence.
    """

    def load() -> None:
        try:
            exec_file(str(REPO / "deploy.py"))
        except SyntaxError as error:
            raise UsageError(f"{error.filename}:{error.lineno}: syntax error: {error.msg}") from None
        except Exception:
            if ctx_host.get() not in state.failed_hosts:
                raise

    project_packages.activate()
    state.current_deploy_filename = str(REPO / "deploy.py")
    load_func(state, load)
    due = DueHandlers(state)
    if loading.has_deploys(state):
        loading.load(state)
        running.set_order(state)
    on_each(state.inventory.get_active_hosts(), plain_services.cover)
    due.attach()
    return due


def _choose_connector(here: str, use_cache: bool) -> type[BaseConnector]:
    if here:
        return fast_ssh.NamedLocalConnector
    return fast_ssh.FastSSH if use_cache else UncachedSSH


def _data_of(*groups: str) -> dict[str, Any]:
    """Groups' data, with global arguments such as `_env`. A value of another type is a file's private variable."""
    data = topology_files.merged(groups)
    given = underscored(*groups)
    if not given:
        return data
    for name, kind in all_global_arguments():
        with suppress(KeyError, TypeError):
            raise_if_bad_type(given[name], kind, TypeError, name)
            data[name] = given[name]
    return data
