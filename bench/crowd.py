"""Measures the cost of 20,000 open connections, of new ones, and of TLS handshakes on one core.

Rates are per CPU second of the server, so the generator does not limit them. Handshakes are measured with nginx that
stores nothing, with the collector's settings, for each usual kind of key.
"""

import argparse
import contextlib
import json
import socket
import ssl
import subprocess
import sys
import time
from collections.abc import Iterator

from bench import accept, hold, servers, wrk
from bench.accept import GENERATOR_CORE, MAX_SECONDS, SERVER_CORE
from bench.servers import Server
from primetime.certificates.trust import exchanging_keys_like_phones
from primetime.core.errors import PrimetimeError
from primetime.core.parsing.quantities import count, seconds
from primetime.core.paths import REPO
from primetime.core.processes.subprocesses import dies_with_parent
from primetime.core.terminal.console import table
from primetime.providers.doctor import prerequisites
from primetime.topology.shows.capacity_data import HELD_CONNECTIONS

COLUMNS = ("connections", "server", "of server CPU /s", "wall clock /s", "made")
KEYS = {
    **{f"ECDSA P-{bits}": ["-newkey", "ec", "-pkeyopt", f"ec_paramgen_curve:P-{bits}"] for bits in (256, 384)},
    **{f"RSA-{bits}": ["-newkey", f"rsa:{bits}"] for bits in (2048, 3072, 4096)},
}


def main() -> None:
    parser = argparse.ArgumentParser(prog="bench/crowd", description=__doc__.partition("\n")[0])
    parser.add_argument("--connections", default="20e3", help="number of open connections (default: 20e3)")
    parser.add_argument("--for", dest="lasting", default="4s", help="duration of each measurement (default: 4s)")
    parser.add_argument("--https", action="store_true", help="only measure open connections, over HTTPS")
    arguments = parser.parse_args()
    accept.ready()
    prerequisites.install(prerequisites.missing({"openssl": "openssl"}), lambda text: print(text, file=sys.stderr))
    lasting = min(seconds(arguments.lasting), MAX_SECONDS)
    print(hold.measure(min(count(arguments.connections), HELD_CONNECTIONS), 0, arguments.https))
    if arguments.https:
        return
    print(table([*new_connections(lasting), *handshakes(lasting)], COLUMNS))


def new_connections(lasting_s: float) -> list[tuple[str, ...]]:
    """Measure a new connection for each request, to nginx that stores nothing and to the collector."""
    rows = []
    for name, made in (("nginx return 204", servers.plain), ("collector, stored", servers.collector)):
        with made(SERVER_CORE) as server:
            before = server.cpu_seconds()
            said = wrk.load(server.port, lasting_s, shape="close", core=GENERATOR_CORE)
            spent = server.cpu_seconds() - before
        rows.append(_row("new, one request each", name, said.acked, spent, said.seconds))
    return rows


def handshakes(lasting_s: float) -> list[tuple[str, ...]]:
    """Measure TLS 1.3 handshakes with and without resumption, one request per connection, for each kind of key."""
    rows = []
    for key in KEYS:
        for resumed in (False, True):
            with _tls(key, resumed) as server:
                before = server.cpu_seconds()
                code = ["taskset", "-c", str(GENERATOR_CORE), sys.executable, "-m", "bench.crowd"]
                command = [*code, "--shake", str(server.port), str(lasting_s), str(int(resumed))]
                done = subprocess.run(dies_with_parent(command), capture_output=True, text=True, check=True, cwd=REPO)
                spent = server.cpu_seconds() - before
            said = json.loads(done.stdout)
            if resumed != (said["resumed"] >= said["made"] - 1) or not said["made"]:
                raise PrimetimeError(
                    f"{said['resumed']} of {said['made']} handshakes were resumed, which is not what this row measures"
                )
            name = f"nginx TLS 1.3, {key}"
            rows.append(_row("resumed" if resumed else "full handshake", name, said["made"], spent, said["seconds"]))
    return rows


def shake(port: int, lasting_s: float, resume: bool) -> dict[str, float]:
    """Repeat for a time: handshake, one request, close."""
    context = exchanging_keys_like_phones(ssl.create_default_context())
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    session, made, resumed, began = None, 0, 0, time.monotonic()
    while (passed := time.monotonic() - began) < lasting_s:
        with context.wrap_socket(socket.create_connection(("127.0.0.1", port), 10), session=session) as connection:
            connection.sendall(b"GET / HTTP/1.1\r\nHost: bench\r\nConnection: close\r\n\r\n")
            connection.recv(4096)
            made, resumed = made + 1, resumed + bool(connection.session_reused)
            session = connection.session if resume else None
    return {"made": made, "resumed": resumed, "seconds": passed}


@contextlib.contextmanager
def _tls(key: str, resume: bool) -> Iterator[Server]:
    with servers.folder() as root:
        command = ["openssl", "req", "-x509", "-nodes", "-days", "2", "-subj", "/CN=bench", *KEYS[key]]
        command += ["-keyout", str(root / "key.pem"), "-out", str(root / "certificate.pem")]
        subprocess.run(command, check=True, capture_output=True, stdin=subprocess.DEVNULL)
        (root / "key.pem").chmod(0o644)  # this key is only for this run
        extra = f"ssl_certificate {root}/certificate.pem; ssl_certificate_key {root}/key.pem; ssl_protocols TLSv1.3;"
        extra += f"ssl_session_tickets {'on' if resume else 'off'};"
        extra += f"ssl_session_cache {'shared:sessions:16m' if resume else 'off'};"
        with servers.plain(SERVER_CORE, tls=extra) as server:
            yield server


def _row(what: str, server: str, made: int, spent_s: float, wall_s: float) -> tuple[str, ...]:
    return what, server, f"{made / spent_s:,.0f}" if spent_s else "-", f"{made / wall_s:,.0f}", f"{made:,}"


if __name__ == "__main__":
    if sys.argv[1:2] == ["--shake"]:
        print(json.dumps(shake(int(sys.argv[2]), float(sys.argv[3]), sys.argv[4] == "1")))
    else:
        main()
