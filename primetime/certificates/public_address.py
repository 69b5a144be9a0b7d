"""A certificate for this machine's public IP address (RFC 8738), proved by HTTP on port 80."""

from __future__ import annotations

import threading
from collections.abc import Iterator
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

from primetime.certificates import pem
from primetime.certificates.acme import Issuer
from primetime.core import files
from primetime.core.errors import PrimetimeError
from primetime.core.messages.progress import Progress
from primetime.core.paths import home

PORT = 80


def certificate(address: str, directory: str, email: str, progress: Progress) -> Path:
    """The file with its chain and key. It is issued again unless it is valid for another day."""
    file = home() / "stage" / f"{address}.pem"
    if not (file.exists() and pem.read(file.read_text()).days_left() >= 1):
        issued = Issuer(directory, home() / "acme", email).issue_for_address(address, _serving, progress)
        file.parent.mkdir(parents=True, exist_ok=True, mode=0o700)
        files.write_text(file, issued.text, mode=0o600)
    return file


@contextmanager
def _serving(path: str, proof: str) -> Iterator[None]:
    class Handler(BaseHTTPRequestHandler):
        timeout = 10

        def do_GET(self) -> None:
            self.send_response(200 if self.path == path else 404)
            self.end_headers()
            self.wfile.write(proof.encode() if self.path == path else b"")

        def log_message(self, format: str, *values: object) -> None:
            pass

    try:
        server = ThreadingHTTPServer(("", PORT), Handler)
    except OSError as error:
        raise PrimetimeError(f"the certificate's issuer needs port {PORT}: {error.strerror}") from error
    with server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield
        finally:
            server.shutdown()
