"""The link between an operator and local hosts: a relay for ssh that counts bytes, and can delay and limit them."""

import asyncio
import re
import socket
import time
from collections import Counter
from collections.abc import Iterator, Mapping
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from threading import Thread

CHUNK_BYTES, CHUNKS_IN_FLIGHT = 1 << 16, 32


@dataclass
class Direction:
    """All connections share it."""

    bytes: Counter[str] = field(default_factory=Counter)  # by host
    busy_until: float = 0


class Link:
    """`received`: host → the bytes that it has sent to the operator."""

    def __init__(self, bits_per_s: float = float("inf"), round_trip_s: float = 0) -> None:
        self._bits_per_s, self.round_trip_s = bits_per_s, round_trip_s
        self.up, self.down = Direction(), Direction()
        self.received = self.down.bytes
        self.connections: list[asyncio.StreamWriter] = []  # one for each login since `disconnect`

    def disconnect(self) -> None:
        """End all logins, so that the next command begins without any."""
        while self.connections:
            with suppress(OSError):
                self.connections.pop().get_extra_info("socket").shutdown(socket.SHUT_RDWR)

    @contextmanager
    def carrying(self, ssh_config: Path, servers: Mapping[str, tuple[str, int]]) -> Iterator[None]:
        """Lead the logins to these hosts over the link."""
        original, lines = ssh_config.read_text(), []
        with asyncio.Runner() as runner:
            listeners = [
                runner.run(asyncio.start_server(partial(self._relay, name, server), "127.0.0.1", 0))
                for name, server in servers.items()
            ]
            for name, listener in zip(servers, listeners, strict=True):
                port = listener.sockets[0].getsockname()[1]
                lines.append(f"Host {name}\n  HostName 127.0.0.1\n  Port {port}\n  HostKeyAlias {name}\n")
            loop = runner.get_loop()
            (thread := Thread(target=loop.run_forever)).start()
            try:
                ssh_config.write_text("".join(lines) + re.sub(r" *Control.*\n", "", original))
                yield
            finally:
                ssh_config.write_text(original)
                loop.call_soon_threadsafe(loop.stop)
                thread.join()
                for listener in listeners:
                    listener.close()

    async def _relay(
        self, name: str, server: tuple[str, int], reader: asyncio.StreamReader, writer: asyncio.StreamWriter
    ) -> None:
        self.connections.append(writer)
        with suppress(OSError, asyncio.CancelledError):
            await asyncio.sleep(self.round_trip_s)  # TCP's handshake
            from_host, to_host = await asyncio.open_connection(*server)
            await asyncio.gather(
                self._copy(name, reader, to_host, self.up), self._copy(name, from_host, writer, self.down)
            )
        writer.close()

    async def _copy(
        self, name: str, reader: asyncio.StreamReader, writer: asyncio.StreamWriter, direction: Direction
    ) -> None:
        in_flight = asyncio.Queue[tuple[float, bytes]](CHUNKS_IN_FLIGHT)

        async def send() -> None:
            with suppress(OSError):
                while chunk := await reader.read(CHUNK_BYTES):
                    direction.bytes[name] += len(chunk)
                    start = max(direction.busy_until, time.monotonic())
                    direction.busy_until = start + 8 * len(chunk) / self._bits_per_s
                    await in_flight.put((direction.busy_until + self.round_trip_s / 2, chunk))
            await in_flight.put((0, b""))

        async def deliver() -> None:
            while (packet := await in_flight.get())[1]:
                await asyncio.sleep(packet[0] - time.monotonic())
                writer.write(packet[1])
                await writer.drain()
            writer.close()

        await asyncio.gather(send(), deliver())
