"""The interface of drivers for local hosts: libcloud's verbs, and `ex_` methods for what primetime needs in addition.

To add a provider, write a class with these methods and a line each in `drivers/__init__.py` and
`inventory/providers.py`. A driver that cannot create hosts (topology/abilities.py) needs no images, sizes, networks or
faults.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from contextlib import AbstractContextManager
from pathlib import Path
from typing import TYPE_CHECKING, Protocol, runtime_checkable

from primetime.core.messages.progress import Progress

if TYPE_CHECKING:
    from libcloud.compute.base import Node, NodeImage, NodeSize


class MachineDriver(Protocol):
    """The hosts of one topology. A node's `extra` has `address`, `ssh_key`, `known_hosts` and `ssh_config`."""

    ex_takes_many: bool  # whether it is a MakesMany; otherwise one call per host, several in parallel

    def list_nodes(self) -> list[Node]: ...

    @property
    def create_node(self) -> Callable[..., Node]:
        """Create and start a host: name, size, image. Returns before the host accepts SSH connections."""

    def start_node(self, node: Node) -> bool: ...
    def destroy_node(self, node: Node) -> bool: ...

    def ex_ensure_image(self, release: str, progress: Progress | None = None) -> NodeImage:
        """The image for hosts of a Debian release; built or downloaded if it is missing."""

    def ex_size(self, memory_mb: int, cpus: float | None = None, cpu_weight: int = 100) -> NodeSize: ...

    def ex_wait_for_ssh(self, nodes: Sequence[Node], timeout_s: float = 180) -> None:
        """Wait until every node accepts SSH connections. PrimetimeError naming those that do not."""

    def ex_create_network(self) -> dict[str, str]: ...

    def ex_network(self) -> dict[str, str] | None:
        """At least `cidr` and `gateway`; None if the network does not exist."""

    def ex_destroy_network(self) -> bool:
        """Remove the network and every host that is still in it."""

    def ex_lock(self, command: str) -> AbstractContextManager[None]:
        """Allow only one command at a time. PrimetimeError naming the command that holds the lock."""

    def ex_at_work(self) -> str | None:
        """The command that holds `ex_lock` now, or None."""

    @property
    def ex_breaks(self) -> bool:
        """Whether this driver can simulate faults with the methods below."""

    def ex_kill(self, node: Node) -> bool: ...
    def ex_link_down(self, node: Node) -> bool: ...
    def ex_link_up(self, node: Node) -> bool: ...
    def ex_heal(self, node: Node | None = None) -> bool: ...


@runtime_checkable
class KeepsSpools(Protocol):
    """A driver that keeps the spools of destroyed hosts."""

    def ex_left_spools(self) -> dict[str, Path]: ...


@runtime_checkable
class Resizes(Protocol):
    """A driver that changes the size of a host, running or not. A node's `extra` has its `memory_mb`."""

    def ex_resize(self, node: Node, memory_mb: int, cpus: float | None, cpu_weight: int) -> None: ...

    def ex_used_mb(self, node: Node) -> int:
        """The memory of a host that the kernel cannot free without killing a process."""


@runtime_checkable
class MakesMany(Protocol):
    """A driver that creates, stops and removes many hosts in one call."""

    def ex_create_nodes(self, names: Sequence[str], progress: Progress | None = None) -> None: ...
    def ex_stop_nodes(self, nodes: Sequence[Node], progress: Progress | None = None) -> None: ...
    def ex_destroy_nodes(self, nodes: Sequence[Node], progress: Progress | None = None) -> None: ...


@runtime_checkable
class Prepares(Protocol):
    """A driver whose hosts can start with their roles' packages installed: `create_node` accepts `ex_prepared`."""

    def ex_prepare(
        self,
        image: NodeImage,
        packages: Sequence[str],
        tars: Sequence[tuple[Path, str]],
        jvms: Sequence[str],
        progress: Progress,
    ) -> list[str]:
        """Build image layers from Debian packages, tars with their folders, and units that need class archives."""
