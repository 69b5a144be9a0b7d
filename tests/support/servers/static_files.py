"""Serves a folder to a browser."""

from contextlib import contextmanager
from functools import partial
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from threading import Thread


class _Quiet(SimpleHTTPRequestHandler):
    def log_message(self, *message):
        pass


@contextmanager
def served(folder):
    """Yields the origin. Each has a new port, and so an empty storage in the browser."""
    with ThreadingHTTPServer(("127.0.0.1", 0), partial(_Quiet, directory=folder)) as files:
        Thread(target=files.serve_forever, args=(0.05,), daemon=True).start()
        try:
            yield f"http://127.0.0.1:{files.server_port}"
        finally:
            files.shutdown()
