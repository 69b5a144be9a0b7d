"""Puts directly to the RegionServers, for the shipper and for restores.

The gateway decodes every cell and encodes it again, which costs as much CPU time as the RegionServer's own work. Gets,
scans, deletes and the look-up of regions still go through the gateway.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, field
from functools import partial
from typing import NamedTuple

from primetime.data.storage.hbase import multi_request
from primetime.data.storage.hbase.client import Hbase
from primetime.data.storage.hbase.encoding import Cell, ConditionalPut, split_into_calls, split_into_puts
from primetime.data.storage.hbase.multi_request import EncodedPut, EncodedRows, RegionAction, encoded
from primetime.data.storage.hbase.region_servers import NO_ADDRESSES, RegionServers
from primetime.data.storage.hbase.regions import Regions, Server, region_offline_error
from primetime.data.storage.hbase.rpc import Connection, ProtocolError, RemoteError
from primetime.data.storage.hbase.thrift_gateway import Address, HbaseUnavailable

CONNECTION_BYTES = 768 * 1024  # of cells, for each further connection to a server


class _Call(NamedTuple):
    """A call that awaits its response."""

    server: Server
    connection: Connection
    actions: list[RegionAction]


@dataclass
class _Write:
    """The state of a put. Its errors are raised only at its end, so that they do not stop the other regions."""

    table: str
    regions: Regions
    calls: list[_Call] = field(default_factory=list)
    errors: dict[Server | None, HbaseUnavailable] = field(default_factory=dict)  # None: of a single region
    unchanged: set[bytes] = field(default_factory=set)  # rows whose condition did not hold

    def fail(self, server: Server, reason: str, *, is_connection: bool = True) -> None:
        """Record an error. A server whose connection failed gets no further calls."""
        error = HbaseUnavailable(f"RegionServer {server.host}:{server.port}: {reason}")
        failed_server = server._replace(connection=0) if is_connection else None
        self.errors.setdefault(failed_server, error)


class DirectHbase(Hbase):
    """An Hbase that sends puts to the RegionServers, as `user`. `addresses` maps their host names to addresses."""

    def __init__(
        self,
        host: str,
        port: int,
        timeout_s: float = 60,
        user: str = "primetime",
        others: Iterable[Address] = (),
        addresses: Mapping[str, str] = NO_ADDRESSES,
    ) -> None:
        super().__init__(host, port, timeout_s, others)
        self._servers = RegionServers(self._gateway, timeout_s, user, addresses)
        self._user = user
        self._addresses = addresses

    def another(self) -> DirectHbase:
        """See Hbase.another."""
        host, port, timeout_s, others = self._arguments
        return DirectHbase(host, port, timeout_s, self._user, others, self._addresses)

    def put(self, table: str, rows: Mapping[bytes, list[Cell]]) -> None:
        """See Hbase.put. If some regions fail, the rows of all others are stored before the error is raised."""
        self.start_put(table, rows)()

    def start_put(self, table: str, rows: Mapping[bytes, list[Cell]]) -> Callable[[], None]:
        """See Hbase.start_put. On return, the last call has been sent and all earlier ones have their responses."""
        if isinstance(rows, EncodedRows):
            puts = rows.encoded()
        else:
            puts = (encoded(row, cells) for row, cells in split_into_puts(rows))
        write = None
        with self._reset_after_errors():
            for part in split_into_calls((len(put.block), put) for put in puts):
                write = write or _Write(table, self._servers.regions(table))
                self._receive(write)
                by_server = _group_by_server(write, part)
                self._send(write, _spread_over_connections(by_server))
        if write is None:
            return lambda: None
        return partial(self._finish, write)

    def put_if(self, table: str, puts: Iterable[ConditionalPut]) -> set[bytes]:
        """See Hbase.put_if."""
        with self._reset_after_errors():
            write = _Write(table, self._servers.regions(table))
            by_server: dict[Server, list[RegionAction]] = {}
            for put in puts:
                region = write.regions.of_row(put.row)
                if region.server is None:
                    write.errors.setdefault(None, region_offline_error(table, region))
                    continue
                condition = put.qualifier, put.expected or b""
                action = RegionAction(region.name, [encoded(put.row, put.cells)], condition)
                by_server.setdefault(region.server, []).append(action)
            self._send(write, by_server)
        self._finish(write)
        return write.unchanged

    def close(self) -> None:
        self._servers.reset()
        super().close()

    @contextmanager
    def _reset_after_errors(self) -> Iterator[None]:
        """Close all connections and forget the regions if the block raises.

        After any error, a region may have moved, and a response may still arrive.
        """
        try:
            yield
        except BaseException:
            self._servers.reset()
            raise

    def _send(self, write: _Write, by_server: Mapping[Server, list[RegionAction]]) -> None:
        for server, actions in by_server.items():
            if server._replace(connection=0) in write.errors:
                continue
            blocks = [put.block for action in actions for put in action.puts]
            try:
                connection = self._servers.connect(server)
                connection.send("Multi", multi_request.request(actions), blocks)
                write.calls.append(_Call(server, connection, actions))
            except OSError as error:
                write.fail(server, f"cannot be reached ({error})")

    def _receive(self, write: _Write) -> None:
        calls = write.calls
        write.calls = []
        for server, connection, actions in calls:
            if server._replace(connection=0) in write.errors:
                continue
            try:
                response = multi_request.parse_response(connection.receive(), actions)
            except RemoteError as error:
                write.fail(server, str(error))
            except TimeoutError:
                write.fail(server, f"no answer for {self._servers.timeout_s:g} s")
            except (OSError, ProtocolError, ValueError) as error:
                write.fail(server, f"lost the connection ({error})")
            else:
                write.unchanged |= response.unchanged
                if response.error is not None:
                    write.fail(server, response.error, is_connection=False)

    def _finish(self, write: _Write) -> None:
        with self._reset_after_errors():
            self._receive(write)
            for error in write.errors.values():
                raise error


def _group_by_server(write: _Write, puts: list[EncodedPut]) -> dict[Server, list[RegionAction]]:
    """Group puts by region and server. Those of regions that are not open are left out, with an error."""
    by_region: dict[bytes, list[EncodedPut]] = {}
    by_server: dict[Server, list[RegionAction]] = {}
    for put in puts:
        region = write.regions.of_row(put.row)
        if region.name not in by_region:
            by_region[region.name] = []
            if region.server:
                by_server.setdefault(region.server, []).append(RegionAction(region.name, by_region[region.name]))
            else:
                write.errors.setdefault(None, region_offline_error(write.table, region))
        by_region[region.name].append(put)
    return by_server


def _spread_over_connections(by_server: Mapping[Server, list[RegionAction]]) -> dict[Server, list[RegionAction]]:
    """Spread large calls over several connections.

    A server stores the regions of a call one after the other, and waits for a sync of its log after each. Concurrent
    calls share those syncs.
    """
    by_connection: dict[Server, list[RegionAction]] = {}
    for server, actions in by_server.items():
        size = sum(len(put.block) for action in actions for put in action.puts)
        connections = max(1, size // CONNECTION_BYTES)
        for index, action in enumerate(actions):
            by_connection.setdefault(server._replace(connection=index % connections), []).append(action)
    return by_connection
