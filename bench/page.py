"""Measures the new phones that the proxy of an app's host admits by CPU second, with and without HTTPS.

Each phone connects, gets a trivial page and never closes its connection. The proxy has the role's configuration, and
a second HAProxy is the app. The proxy's CPU time includes the kernel's share, but not that of the app.
"""

import argparse
import contextlib
import resource
import shutil
import socket
import ssl
import subprocess
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

from jinja2 import StrictUndefined, Template

from bench import servers
from bench.ports import free_port
from primetime.certificates import own_authority
from primetime.core.errors import PrimetimeError
from primetime.core.paths import REPO
from primetime.core.processes.subprocesses import dies_with_parent
from primetime.core.terminal.console import table
from primetime.core.waiting import wait_for
from primetime.topology.app import App
from roles.app.settings import AppWeb

NAME, AT_ONCE = "play.test", 64
_PAGE = """frontend page
    mode http
    timeout client 60s
    bind 127.0.0.1:{port}
    http-request return status 200 content-type text/html string page
"""


@contextlib.contextmanager
def haproxy(file: Path, config: str, port: int) -> Iterator[servers.Server]:
    def is_listening() -> bool:
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", port)) == 0

    file.write_text(f"{config}\n")
    command = ["env", "RELEASED=1", shutil.which("haproxy") or "/usr/sbin/haproxy", "-db", "-f", str(file)]
    with subprocess.Popen(dies_with_parent(command), stdout=subprocess.DEVNULL) as process:
        try:
            if not wait_for(is_listening, 30):
                raise PrimetimeError("HAProxy has not started", hint="see above, or install the package haproxy")
            yield servers.Server(port, file.parent, process)
        finally:
            process.kill()


@contextlib.contextmanager
def web_host(has_tls: bool) -> Iterator[servers.Server]:
    ports: dict[str, Any] = {name: free_port() for name in ("port", "https_port", "metrics_port")}
    web, slot = AppWeb(tls="proxy" if has_tls else "", **ports), free_port()
    with servers.folder() as root:
        (root / "health").write_text("blue /\n")
        (root / "pem").write_text(own_authority.authority(root / "authority").issue([NAME], 1))
        config = Template((REPO / "templates/app/haproxy.cfg.j2").read_text(), undefined=StrictUndefined).render(
            app=App("page", ""),
            process="web",
            front=web,
            address="127.0.0.1",
            slots=[("blue", slot)],
            health_paths=root / "health",
            run_path=root,
            origins={NAME: f"https://{NAME}"},
            certificate=root / "pem",
            tls_1_2=True,
        )
        with (
            haproxy(root / "page.cfg", _PAGE.format(port=slot), slot),
            haproxy(root / "proxy.cfg", config, web.https_port if has_tls else web.port) as proxy,
        ):
            yield proxy


def measure(has_tls: bool, phones: int) -> float:
    """New phones by CPU second of the proxy. PrimetimeError if one gets no page."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    context.set_ecdh_curve("prime256v1")  # not all Pythons can choose X25519, and a machine may prefer slow P-384

    def visit(_: int) -> None:
        line = kept.enter_context(socket.create_connection(("127.0.0.1", proxy.port), 20))
        if has_tls:
            line = kept.enter_context(context.wrap_socket(line, server_hostname=NAME))
        line.sendall(f"GET / HTTP/1.1\r\nHost: {NAME}\r\n\r\n".encode())
        if not (answer := line.recv(4096)).startswith(b"HTTP/1.1 200"):
            raise PrimetimeError(f"a phone got {answer[:80]!r}")

    with web_host(has_tls) as proxy, contextlib.ExitStack() as kept, ThreadPoolExecutor(AT_ONCE) as pool:
        before_s = proxy.cpu_seconds()
        list(pool.map(visit, range(phones)))
        return phones / max(proxy.cpu_seconds() - before_s, 1 / servers.TICKS)


def main() -> None:
    parser = argparse.ArgumentParser(prog="bench/page", description=__doc__.partition("\n")[0])
    parser.add_argument("--phones", type=int, default=6000, help="for each scheme (default: %(default)s)")
    phones = parser.parse_args().phones
    _, most = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    rows = [(scheme, f"{phones:,}", f"{measure(scheme == 'HTTPS', phones):,.0f}") for scheme in ("HTTP", "HTTPS")]
    print(table(rows, ("scheme", "phones with the page", "new phones by CPU second")))


if __name__ == "__main__":
    main()
