"""The passwords with which commands and their jobs log in to the stores. A job can get no other secret."""

from __future__ import annotations

from typing import Literal

from primetime.core.processes.job_calls import once_on_controller
from primetime.inventory.model import Inventory
from primetime.topology.secrets import earlier
from primetime.topology.secrets import topology as secrets

Name = Literal["redis_controller", "warehouse_controller", "warehouse_reader"]


@once_on_controller
def read_current(inventory: Inventory, name: Name) -> str:
    return secrets.value(inventory.topology, name).text


@once_on_controller
def read_earlier(inventory: Inventory, name: Name) -> list[str]:
    """The values that a host may still have before a converge."""
    return earlier.values(inventory.topology, name)
