"""Runs an ASGI application with uvicorn."""

import socket
import tempfile
import threading
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path

import uvicorn
from starlette.types import ASGIApp

POLL_S = 0.01


def configuration(app: ASGIApp, certificate: Path | None = None) -> uvicorn.Config:
    """With the file of a `certificate` and its key, all sockets serve HTTPS."""
    return uvicorn.Config(
        app,
        ssl_certfile=certificate,
        lifespan="off",
        log_level="error",
        access_log=False,
        server_header=False,
        timeout_graceful_shutdown=2,
    )


@contextmanager
def in_thread(app: ASGIApp, sockets: Sequence[socket.socket], certificate: str = "") -> Iterator[None]:
    """Serve during the block, and leave the signals alone. `certificate` is a chain with its key, as PEM."""
    with tempfile.NamedTemporaryFile("w") as pem:
        pem.write(certificate)
        pem.flush()
        config = configuration(app, Path(pem.name) if certificate else None)
        config.load()
    server = uvicorn.Server(config)
    thread = threading.Thread(target=server.run, args=(list(sockets),), daemon=True)
    thread.start()
    try:
        while not server.started and thread.is_alive():
            thread.join(POLL_S)
        yield
    finally:
        server.should_exit = True
        thread.join()
