"""Which RegionServer has which rows, and an open connection to each server that was needed."""

from __future__ import annotations

from collections.abc import Mapping
from types import MappingProxyType

from primetime.storage.hbase.regions import Regions, Server
from primetime.storage.hbase.rpc import CONNECT_S, Connection
from primetime.storage.hbase.thrift_gateway import Gateway

_NONE: Mapping[str, str] = MappingProxyType({})


class RegionServers:
    """Connects as `user`. `addresses` has those of servers whose names this machine cannot resolve."""

    def __init__(
        self,
        gateway: Gateway,
        timeout_s: float,
        user: str,
        addresses: Mapping[str, str] = _NONE,
        connect_s: float = CONNECT_S,
    ) -> None:
        self.timeout_s = timeout_s
        self._gateway, self._user, self._addresses, self._connect_s = gateway, user, addresses, connect_s
        self._regions: dict[str, Regions] = {}  # by table
        self._connections: dict[Server, Connection] = {}

    def regions(self, table: str) -> Regions:
        """The regions of a table, read once. HbaseUnavailable as from Regions.of."""
        if (found := self._regions.get(table)) is None:
            found = self._regions[table] = Regions.of(self._gateway, table)
        return found

    def share_regions(self, other: RegionServers) -> None:
        """Look up and forget regions together with `other`, which may belong to another thread."""
        self._regions = other._regions

    def connected(self, server: Server) -> Connection:
        """A connection that is ready for a call. OSError if the server cannot be reached."""
        connection = self._connections.get(server)
        if connection and not connection.is_idle():
            connection.close()
            connection = None
        if connection is None:
            host = self._addresses.get(server.host, server.host)
            connection = Connection(host, server.port, self.timeout_s, self._user, self._connect_s)
            self._connections[server] = connection
        return connection

    def asked(self, server: Server) -> Connection:
        """The connection on which the last call was sent to this server."""
        return self._connections[server]

    def forget(self) -> None:
        """Close all connections. Regions are looked up again, since they may have moved."""
        self._regions.clear()
        for connection in list(self._connections.values()):
            connection.close()
        self._connections.clear()
