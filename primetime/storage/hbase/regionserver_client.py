"""Puts straight to the RegionServers, past the gateway: what the shipper stores a burst with.

The gateway decodes every cell and encodes it again, which costs as much CPU as all that the RegionServer does with it.
Everything else (get, scan, delete, and where the regions are) goes through the gateway.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import contextmanager
from functools import partial

from primetime.storage.hbase.cell_blocks import CellBlocks
from primetime.storage.hbase.client import Hbase
from primetime.storage.hbase.encoding import Cell, calls, puts
from primetime.storage.hbase.multi_request import EncodedPut, encoded, refusal, request
from primetime.storage.hbase.region_servers import RegionServers
from primetime.storage.hbase.regions import Server
from primetime.storage.hbase.rpc import Broken, Refused
from primetime.storage.hbase.thrift_gateway import Address, HbaseUnavailable

CONNECTION_BYTES = 768 * 1024  # of cells, for each further connection to a server

Shares = dict[Server, dict[bytes, list[EncodedPut]]]  # server → name of a region there → its cells


class DirectHbase(Hbase):
    """An Hbase that puts by itself, as `user`. RegionServers are found by the names they have for each other."""

    def __init__(
        self,
        host: str,
        port: int,
        timeout_s: float = 60,
        user: str = "primetime",
        others: Iterable[Address] = (),
    ) -> None:
        super().__init__(host, port, timeout_s, others)
        self._servers = RegionServers(self._gateway, timeout_s, user)
        self._user = user

    def another(self) -> DirectHbase:
        """As Hbase.another."""
        host, port, timeout_s, others = self._where
        return DirectHbase(host, port, timeout_s, self._user, others)

    def put(self, table: str, rows: Mapping[bytes, list[Cell]]) -> None:
        """As Hbase.put. After an error it looks anew for where the regions are."""
        self.begin_put(table, rows)()

    def begin_put(self, table: str, rows: Mapping[bytes, list[Cell]]) -> Callable[[], None]:
        """As Hbase.begin_put: on return, all but the last of the calls are stored, and the last is sent."""
        ready = rows.encoded() if isinstance(rows, CellBlocks) else (encoded(*put) for put in puts(rows))
        sent: list[Server] = []
        with self._forgetting_after_errors():
            for part in calls((len(put.block), put) for put in ready):
                self._stored_by(sent)
                sent = self._send(table, part)
        return partial(self._stored_by, sent)

    def close(self) -> None:
        self._servers.forget()
        super().close()

    @contextmanager
    def _forgetting_after_errors(self) -> Iterator[None]:
        """Whatever happens: a region may have moved, and an answer may still be on its way."""
        try:
            yield
        except BaseException:
            self._servers.forget()
            raise

    def _send(self, table: str, part: list[EncodedPut]) -> list[Server]:
        """Who has been sent some of it, and owes an answer."""
        shares = _by_connection(self._by_server(table, part))
        for server, regions in shares.items():
            blocks = [put.block for found in regions.values() for put in found]
            try:
                self._servers.connected(server).send("Multi", request(regions), blocks)
            except OSError as error:
                raise _unavailable(server, f"cannot be reached ({error})") from error
        return list(shares)

    def _stored_by(self, servers: Iterable[Server]) -> None:
        with self._forgetting_after_errors():
            for server in servers:
                if refused := self._answer(server):
                    raise _unavailable(server, refused)

    def _by_server(self, table: str, part: list[EncodedPut]) -> Shares:
        regions = self._servers.regions(table)
        shares: Shares = {}
        for put in part:
            region = regions.of_row(put.row)
            shares.setdefault(region.server, {}).setdefault(region.name, []).append(put)
        return shares

    def _answer(self, server: Server) -> str | None:
        try:
            return refusal(self._servers.asked(server).answer())
        except Refused as error:
            return str(error)
        except TimeoutError:
            return f"no answer for {self._servers.timeout_s:g} s"
        except (OSError, Broken, ValueError) as error:
            return f"lost the connection ({error})"


def _by_connection(shares: Shares) -> Shares:
    """Spread large shares over several connections.

    A server stores the regions of a call one after the other, and waits for its log's sync after each. Calls that run
    side by side share those syncs.
    """
    spread: Shares = {}
    for server, regions in shares.items():
        size = sum(len(put.block) for found in regions.values() for put in found)
        connections = max(1, size // CONNECTION_BYTES)
        for number, (name, found) in enumerate(regions.items()):
            spread.setdefault(server._replace(connection=number % connections), {})[name] = found
    return spread


def _unavailable(server: Server, reason: str) -> HbaseUnavailable:
    return HbaseUnavailable(f"RegionServer {server.host}:{server.port}: {reason}")
