"""Stops the services of all hosts, each before those that it needs: a RegionServer hangs if HDFS goes first."""

from __future__ import annotations

import shlex
from collections.abc import Collection
from functools import partial

from primetime.core import notices
from primetime.core.errors import PrimetimeError
from primetime.core.messages.progress import Progress
from primetime.core.parallel import in_parallel
from primetime.core.processes import interrupts
from primetime.inventory.model import Inventory
from primetime.maintenance.health import list_services
from primetime.rolespec import role_folders
from primetime.rolespec.dependencies import label, needing, role
from primetime.rolespec.settings import settings_classes
from primetime.topology import NodeSpec

STOP_S = 900.0
_LEFT_TO_THE_HOST = ("base", "logs")  # as are a project's roles, which may carry the operator's connection


def stages(groups: Collection[str]) -> list[list[str]]:
    """These inventory groups in the order in which they stop. The groups of one stage stop together."""
    classes = settings_classes()
    with_services = {group for group in groups if group in classes and classes[group].services}
    running = {group for group in with_services if not _is_left_to_the_host(role(group))}
    order = []
    while running:
        watched = {classes[group].watches for group in running}
        unneeded = {group for group in running - watched if not needing(group, running)}
        stage = sorted(unneeded or running)  # groups that need each other stop together
        order.append(stage)
        running -= set(stage)
    return order


def _is_left_to_the_host(role_name: str) -> bool:
    return role_name in _LEFT_TO_THE_HOST or role_folders.is_own(role_name)


def stop_services(inventory: Inventory, progress: Progress) -> None:
    """Stop the services stage by stage. They start again when their host boots.

    A host that fails only gets a warning, since its shutdown stops the services too.
    """
    nodes = [node for node in inventory.fixed if node.name not in inventory.down]
    for stage in stages({group for node in nodes for group in node.groups}):
        progress(f"stop {', '.join(map(label, stage))}")
        answers = in_parallel(partial(_stop, inventory, stage), nodes)
        nodes = [node for node, has_answered in zip(nodes, answers, strict=True) if has_answered]


def _stop(inventory: Inventory, groups: list[str], node: NodeSpec) -> bool:
    services = list_services(group for group in groups if group in node.groups)
    try:
        if services:  # 5: a unit is not installed, and the others have stopped
            inventory.host(node.name).run(f"systemctl stop {shlex.join(services)} || test $? = 5", STOP_S)
    except PrimetimeError as error:
        if not interrupts.has_occurred():  # Ctrl-C ends only ssh, and systemd still stops the services
            notices.send(f"warning: the services of {node.name} were not stopped in order: {error.message}")
        return False
    return True
