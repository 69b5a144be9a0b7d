"""Serves the voting page with HTTPS too, because browsers offer the microphone only to secure pages.

The plain address stays: phones warn of this machine's own certificate, and a vote alone should not need that step.
"""

import ipaddress
import secrets
import socket
from collections.abc import Callable, Collection, Iterator, Sequence
from contextlib import contextmanager

from starlette.types import ASGIApp

from primetime.certificates.own_authority import NETWORKS, authority
from primetime.core import notices
from primetime.core.errors import PrimetimeError
from primetime.shows.stage import http_server

VALID_DAYS = 30


@contextmanager
def serving(
    app: Callable[[Collection[str], str], ASGIApp], sockets: Sequence[socket.socket], reached_at: str = ""
) -> Iterator[str]:
    """Serve `app(hosts, token)` beside the shared socket during the block. Yields the voting page's URL, or "".

    The token is never shown, so only the paths for phones answer. `reached_at` is the address that forwards the ports.
    """
    bound = [sock.getsockname() for sock in sockets]
    shared = [name for name in bound if not ipaddress.ip_address(name[0]).is_loopback]
    address = reached_at or (shared[0][0] if shared else "")
    is_needed = shared and address not in ("127.0.0.1", "localhost")  # browsers count these as secure
    certificate = _certificate(address) if is_needed else ""
    if not certificate:
        yield ""
        return
    with _listening(*shared[0]) as sock:
        host = f"{address}:{sock.getsockname()[1]}"
        with http_server.in_thread(app([host], secrets.token_urlsafe()), [sock], certificate):
            yield f"https://{host}/vote"


def _certificate(address: str) -> str:
    """A certificate with its key, or "" after a notice. The live page works without one."""
    reason = f"{address} is not a private address"
    is_name = not address.replace(".", "").isdecimal()
    if is_name or any(ipaddress.ip_address(address) in ipaddress.ip_network(network) for network in NETWORKS):
        try:
            return authority().issue([address], VALID_DAYS)
        except PrimetimeError as error:
            reason = str(error)
    notices.send(f"phones can vote, but cannot listen to the clip, because there is no HTTPS: {reason}")
    return ""


def _listening(address: str, plain_port: int) -> socket.socket:
    """Listen on the port after the plain one, or else on any free port."""
    try:
        return socket.create_server((address, plain_port + 1))
    except OSError, OverflowError:
        return socket.create_server((address, 0))
