"""libcloud's verbs for servers that already exist. A node is a claimed server."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import AbstractContextManager
from typing import Any

from libcloud.compute.base import Node
from libcloud.compute.types import NodeState

from primetime.core.errors import PrimetimeError, UsageError
from primetime.drivers.errors import NodeNotFound
from primetime.drivers.ssh import lock, on_server
from primetime.drivers.ssh.login import Login, Server
from primetime.drivers.ssh.site import FOREIGN, OURS, UNREACHABLE, ReachedServer, Site, recorded_servers
from primetime.drivers.topology_driver import TopologyDriver


class SshNodeDriver(TopologyDriver):
    """`key` is the topology's name. `create_node` claims a declared server, and `destroy_node` releases it."""

    type = "ssh"
    name = "Servers over ssh"
    ex_takes_many = False
    ex_breaks = False

    def __init__(self, key: str, ex_servers: Sequence[Server] = (), ex_login: Login | None = None) -> None:
        self.key = key  # without the base class's HTTP connection
        self._site = Site(key, ex_login or Login(), tuple(ex_servers))

    def list_nodes(self) -> list[Node]:
        """The claimed servers, and with the state `unknown` those that cannot be reached."""
        return [self._node(each) for each in self._site.survey_all() if each.state in (OURS, UNREACHABLE)]

    def create_node(
        self, name: str, size: Any = None, image: Any = None, location: Any = None, auth: Any = None, **extra: Any
    ) -> Node:
        """Claim the declared server of this name. PrimetimeError if another topology has it."""
        self._public_key(auth)
        self._warn_of_unused("the server exists already", size=size, image=image, location=location, **extra)
        servers = [server for server in self._site.servers if server.name == name]
        if not servers:
            raise UsageError(
                f"{self.key} has no server {name}, and cannot create one", hint="add it to a group's hosts"
            )
        self._site.survey(servers)[0].call(on_server, "claim", topology=self.key, node=name)
        return self._node(self._site.survey(servers)[0])

    def destroy_node(self, node: Node) -> bool:
        """Remove primetime's roles from a server, and restore it. It keeps running, and their data stays."""
        self.ex_release(node.extra["found"], purge=False)
        others = [each for each in self._site.survey() if each.state == OURS]
        if others:
            self._site.record_servers(each for each in recorded_servers(others) if each.name != node.name)
        return True

    def ex_release(self, found: ReachedServer, purge: bool) -> list[str]:
        """Remove the roles, and with `purge` their data. Returns the folders of data that stay."""
        return found.release_roles(self.key, purge)["data"]

    def start_node(self, node: Node) -> bool:
        """True for a server that runs. PrimetimeError for one that does not answer."""
        [reached] = self._site.survey([node.extra["found"].server])
        if reached.state == OURS:
            return True
        if reached.state != UNREACHABLE:
            raise NodeNotFound(f"{self.key} has no node {node.name}", hint="claim the server with create_node")
        raise PrimetimeError(
            f"{reached.server} {reached.problem}, and provider ssh cannot start a server",
            hint="start it, and check its ssh login",
        )

    def ex_lock(self, command: str) -> AbstractContextManager[None]:
        """Allow one command at a time, from any machine. PrimetimeError that names the holder."""
        return lock.lock_servers(self.key, self._lockable(), command)

    def ex_at_work(self) -> str | None:
        """The command that holds `ex_lock` now, or None."""
        return next((each.lock_holder for each in self._lockable() if each.lock_holder), None)

    def _lockable(self) -> list[ReachedServer]:
        return [each for each in self._site.survey() if each.state not in (FOREIGN, UNREACHABLE)]

    def _node(self, reached: ReachedServer) -> Node:
        server, state = reached.server, NodeState.RUNNING if reached.state == OURS else NodeState.UNKNOWN
        extra = {"address": server.address, "ssh_config": reached.config, "found": reached}
        return Node(server.name, server.name, state, [], [server.address], self, extra=extra)
