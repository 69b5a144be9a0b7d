"""Serves the live page."""

import asyncio
import contextlib
import socket
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path
from urllib.parse import urlsplit

import uvicorn

from primetime.core.errors import PrimetimeError
from primetime.shows.stage import http_server, secure_voting
from primetime.shows.stage.app import Stage
from primetime.shows.stage.director import Director
from primetime.shows.stage.phone_votes import Audience
from primetime.shows.stage.poller import Poller

LOOPBACK = "127.0.0.1"
EVERY_ADDRESS = "0.0.0.0"
POLL_S = 0.05


@dataclass(frozen=True)
class PublicAddress:
    """The address of the page behind a forwarded port. With a `certificate`, all sockets serve HTTPS."""

    url: str
    certificate: Path | None = None


def listening(address: str, port: int) -> socket.socket:
    """Open a listening socket. Raises PrimetimeError if the port is in use."""
    sock = socket.socket()
    sock.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    try:
        sock.bind((address, port))
        sock.listen(128)
    except OSError as error:
        sock.close()
        raise PrimetimeError(
            f"{address}:{port}: {error.strerror}", hint="stop the program that uses it, or choose another --port"
        ) from error
    return sock


def own_address() -> str:
    """This machine's address in its network. Sends no packet. Raises PrimetimeError if there is none."""
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as probe:
        try:
            probe.connect(("192.0.2.1", 9))  # TEST-NET-1; this only looks up the route
            return str(probe.getsockname()[0])
        except OSError as error:
            raise PrimetimeError("cannot find this machine's address", hint="write it after --share") from error


def names(address: str, port: int) -> list[str]:
    """Valid values of the Host header."""
    hosts = (LOOPBACK, "localhost") if address in (LOOPBACK, EVERY_ADDRESS) else (address,)
    return [f"{host}:{port}" for host in hosts]


class Server:
    """The HTTP server. `run` blocks; `stop` ends it from another thread."""

    def __init__(
        self,
        watch: Poller,
        director: Director,
        sockets: Sequence[socket.socket],
        token: str,
        audience: Audience | None = None,
        public: PublicAddress | None = None,
    ) -> None:
        self._public = public
        self._watch = watch
        self._director = director
        self._audience = audience
        self._sockets = list(sockets)
        self._token = token
        self._server: uvicorn.Server | None = None

    def run(self, ready: Callable[[], None] = lambda: None) -> None:
        """Serve until Ctrl-C, SIGTERM or `stop`, and close all streams."""
        stage = Stage(self._watch, self._director, self._audience)
        is_plain = not (self._public and self._public.certificate)
        reached_at = str(urlsplit(self._public.url).hostname) if self._public else ""
        secure = secure_voting.serving(stage.app, self._sockets if self._audience and is_plain else (), reached_at)
        with contextlib.suppress(KeyboardInterrupt), secure as stage.secure_url:
            asyncio.run(self._serve(stage, ready))

    async def _serve(self, stage: Stage, ready: Callable[[], None]) -> None:
        hosts = [name for sock in self._sockets for name in names(*sock.getsockname()[:2])]
        if self._public:
            hosts.append(urlsplit(self._public.url).netloc)
        certificate = self._public.certificate if self._public else None
        self._server = uvicorn.Server(http_server.configuration(stage.app(hosts, self._token), certificate))
        serving = asyncio.ensure_future(self._server.serve(sockets=self._sockets))
        while not self._server.started and not serving.done():
            await asyncio.sleep(POLL_S)
        ready()
        while not self._server.should_exit and not serving.done():
            await asyncio.sleep(POLL_S)
        stage.ends.set()  # otherwise uvicorn would wait for open streams
        await serving

    def stop(self) -> None:
        if self._server:
            self._server.should_exit = True
