"""A cache of region locations, and of connections to the RegionServers."""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import ExitStack, closing
from types import MappingProxyType

from primetime.data.storage.hbase.regions import Regions, Server
from primetime.data.storage.hbase.rpc import ADMIN, CLIENT, CONNECT_S, Connection
from primetime.data.storage.hbase.scan_request import region_field
from primetime.data.storage.hbase.thrift_gateway import Gateway

NO_ADDRESSES: Mapping[str, str] = MappingProxyType({})


class RegionServers:
    """Connects as `user`. `addresses` maps the host names that this machine cannot resolve to their addresses."""

    def __init__(
        self,
        gateway: Gateway,
        timeout_s: float,
        user: str,
        addresses: Mapping[str, str] = NO_ADDRESSES,
        connect_s: float = CONNECT_S,
    ) -> None:
        self.timeout_s = timeout_s
        self._gateway = gateway
        self._user = user
        self._addresses = addresses
        self._connect_s = connect_s
        self._regions: dict[str, Regions] = {}  # by table
        self._connections: dict[Server, Connection] = {}

    def regions(self, table: str) -> Regions:
        """Return the regions of a table. They are cached only if all are open, since the others open within seconds."""
        regions = self._regions.get(table) or Regions.read(self._gateway, table)
        if regions.are_all_open:
            self._regions[table] = regions
        return regions

    def share_regions(self, other: RegionServers) -> None:
        """Use the same cache of regions as `other`, which may belong to another thread."""
        self._regions = other._regions

    def connect(self, server: Server) -> Connection:
        """Return a connection that is ready for a call. Raises OSError if the server cannot be reached."""
        connection = self._connections.get(server)
        if connection and not connection.is_idle():
            connection.close()
            connection = None
        if connection is None:
            connection = self._open(server, CLIENT)
            self._connections[server] = connection
        return connection

    def flush(self, table: str) -> None:
        """Write the cells of a table's open regions to files, all at once. Raises the errors of a Connection."""
        with ExitStack() as opened:
            connections = []
            for _, region in self.regions(table).between(b"", b""):
                if region.server:
                    connection = opened.enter_context(closing(self._open(region.server, ADMIN)))
                    connection.send("FlushRegion", region_field(region.name), [])
                    connections.append(connection)
            for connection in connections:
                connection.receive()

    def _open(self, server: Server, service: bytes) -> Connection:
        host = self._addresses.get(server.host, server.host)
        return Connection(host, server.port, self.timeout_s, self._user, self._connect_s, service)

    def reset(self) -> None:
        """Close all connections and clear the cache of regions, which may have moved."""
        self._regions.clear()
        self.close()

    def close(self) -> None:
        """Close all connections. The cache stays, because other clients share it."""
        for connection in list(self._connections.values()):
            connection.close()
        self._connections.clear()
