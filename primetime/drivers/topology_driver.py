"""libcloud's contracts for the drivers whose key is a topology's name: nspawn, Vagrant and ssh."""

from __future__ import annotations

import functools
import inspect
import logging
from collections.abc import Callable
from datetime import datetime
from typing import Any

from libcloud.compute.base import Node, NodeAuthSSHKey, NodeDriver

from primetime.core.errors import PrimetimeError, UsageError
from primetime.drivers.errors import DriverError, DriverUsageError, NodeNotFound

_DRIVER_ERRORS = {PrimetimeError: DriverError, UsageError: DriverUsageError}


class TopologyDriver(NodeDriver):
    """Nodes with a private address only. Each public method refuses others' nodes, and raises DriverError."""

    def __init_subclass__(cls) -> None:
        for name in dir(cls):
            if not name.startswith("_") and inspect.isfunction(method := inspect.getattr_static(cls, name)):
                setattr(cls, name, _checked(method))

    def wait_until_running(self, *args: Any, **kwargs: Any) -> list[tuple[Node, list[str]]]:
        """As in libcloud, with `private_ips` as the default."""
        return super().wait_until_running(**_with_private_ips(super().wait_until_running, args, kwargs))

    def deploy_node(self, *args: Any, **kwargs: Any) -> Node:
        """As in libcloud, with `private_ips` and the network's key as defaults."""
        named = _with_private_ips(super().deploy_node, args, kwargs)
        named["ssh_key"] = named.get("ssh_key") or self._ssh_key()
        return super().deploy_node(**named)

    def _ssh_key(self) -> str | None:
        """The path of a private key that every node accepts for root."""
        return None

    def _public_key(self, auth: object) -> str:
        """The key in create_node's `auth`, or "" without one. UsageError if this driver cannot install it."""
        if auth is None:
            return ""
        if "ssh_key" not in self.features["create_node"]:
            raise UsageError(f"the driver {self.type} changes no logins", hint="leave out auth")
        if not isinstance(auth, NodeAuthSSHKey):
            raise UsageError(f"hosts of {self.type} accept only ssh keys", hint="pass a NodeAuthSSHKey as auth")
        key: str | bytes = auth.pubkey
        return (key.decode() if isinstance(key, bytes) else key).strip()

    def _warn_of_unused(self, reason: str, **arguments: object) -> None:
        """Warn of each argument of create_node that has a value. libcloud's programs pass them to every driver."""
        names = ", ".join(name for name, value in arguments.items() if value)
        if names:
            logging.getLogger("primetime").warning("create_node of %s does not apply %s: %s", self.type, names, reason)

    def _require_own(self, node: Node) -> None:
        owner = node.driver or self
        topology = (node.id or "").rpartition("/")[0] or owner.key
        if (owner.type, topology) != (self.type, self.key):
            raise NodeNotFound(f"{node.id} is not a node of {self.key} at {self.type}", hint="use the node's driver")


def require_same_host(node: Node, created_at: datetime | None) -> None:
    """NodeNotFound if the node's name now belongs to a host that was created at another time."""
    if node.created_at and created_at and node.created_at != created_at:
        raise NodeNotFound(f"{node.id} was destroyed, and a newer host has its name", hint="list the nodes again")


def _with_private_ips(method: Callable[..., Any], args: tuple[Any, ...], kwargs: dict[str, Any]) -> dict[str, Any]:
    named = dict(**inspect.signature(method).bind_partial(*args).arguments, **kwargs)
    if named.setdefault("ssh_interface", "private_ips") == "public_ips":
        raise UsageError("these nodes have no public address", hint="leave out ssh_interface")
    return named


def _checked(method: Callable[..., Any]) -> Callable[..., Any]:
    @functools.wraps(method)
    def call(self: TopologyDriver, *args: Any, **kwargs: Any) -> Any:
        try:
            for argument in (*args, *kwargs.values()):
                for value in argument if isinstance(argument, list | tuple | set) else (argument,):
                    if isinstance(value, Node):
                        self._require_own(value)
            return method(self, *args, **kwargs)
        except DriverError as error:
            error.driver = self
            raise
        except PrimetimeError as error:  # of a module that does not import libcloud, to keep commands quick to start
            if type(error) not in _DRIVER_ERRORS:
                raise
            converted = _DRIVER_ERRORS[type(error)](error.message, error.hint)
            converted.driver = self
            raise converted from error

    return call
