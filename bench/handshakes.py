"""Measures TLS 1.3 handshakes by CPU second: the collector, an earlier revision, HAProxy, and the bare cryptography.

Each program is Debian's own, and runs in the file system of a local host's image. All servers have one worker and the
same kind of certificate. They take turns in short rounds, so that other load meets all alike.
"""

import argparse
import contextlib
import os
import subprocess
import sys
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, replace
from itertools import product
from pathlib import Path
from statistics import median
from typing import Any

from bench import servers
from bench.ports import free_port
from bench.servers import NOBODY, Server
from bench.wrk import SHOW
from primetime.certificates import own_authority
from primetime.core.distributions import DISTRIBUTIONS
from primetime.core.errors import PrimetimeError
from primetime.core.processes.subprocesses import dies_with_parent
from primetime.core.terminal.console import table
from primetime.drivers.nspawn import images, prepared
from primetime.providers.doctor import prerequisites
from primetime.rolespec.settings import packages
from roles.collector.settings import Collector

# The key exchanges of phones. Recent browsers prefer the hybrid one, which Debian 12 lacks.
GROUPS = {"bookworm": ("X25519",), "trixie": ("X25519", "X25519MLKEM768")}
A_ROUND, CORE = 100, 0
_ENTER = """
mount -t tmpfs tmpfs /run; cd /run; mkdir upper lower root
mount --bind "$0" upper; mount --bind "$1" lower; shift
mount -t overlay overlay -o lowerdir=upper:lower root
for folder in dev proc var/tmp; do mount --rbind /$folder root/$folder; done
exec chroot root "$@"
"""
_PHONE = """openssl_conf = main
[main]
ssl_conf = ssl
[ssl]
system_default = phone
[phone]
Ciphersuites = TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256
Groups = {group}:P-256
"""
_HAPROXY = """global
    nbthread 1
    maxconn 4000
    ssl-default-bind-options prefer-client-ciphers
frontend phones
    mode http
    timeout client 60s
    bind 127.0.0.1:{port} ssl crt {root}/certificate.pem
    http-request return status 200 content-type text/plain string live
"""


@dataclass(frozen=True)
class Debian:
    """The file system of a release, with nginx and HAProxy."""

    layers: tuple[str, str]

    @classmethod
    def ensure(cls, release: str) -> Debian:
        image, wanted = (
            images.ensure(release).folder,
            [*packages(["collector"], release), "haproxy", "openssl", "python3"],
        )
        [layer] = prepared.ensure(image, wanted, (), (), lambda text: print(text, file=sys.stderr))
        return cls((layer, str(image / "root")))

    def command(self, *words: object) -> list[str]:
        as_nobody = ["setpriv", f"--reuid={NOBODY}", f"--regid={NOBODY}", "--clear-groups", "--pdeathsig=TERM"]
        clean = ["env", "-i", "PATH=/usr/sbin:/usr/bin"]
        return ["unshare", "--mount", "sh", "-ec", _ENTER, *self.layers, *as_nobody, *clean, *map(str, words)]


@contextlib.contextmanager
def collector(debian: Debian, templates: Path) -> Iterator[Server]:
    with servers.folder() as root:
        (root / "spool").mkdir()
        ports = {name: free_port() for name in ("port", "metrics_port", "https_port")}
        overrides: dict[str, Any] = {"workers": 1, "spool_path": str(root / "spool"), "certificate": "given", **ports}
        settings = replace(Collector(), **overrides)
        servers.render(root, settings, [SHOW], templates=templates)
        for name in ("run", "spool"):
            os.chown(root / name, NOBODY, NOBODY)
        command = debian.command("nginx", "-c", root / "nginx.conf", "-e", "stderr")
        with servers.running(command, root, root / "spool", settings.https_port, CORE) as server:
            yield server


@contextlib.contextmanager
def haproxy(debian: Debian) -> Iterator[Server]:
    with servers.folder() as root:
        port = free_port()
        (root / "certificate.pem").write_text(own_authority.authority(root / "authority").issue(["127.0.0.1"], 2))
        (root / "haproxy.cfg").write_text(_HAPROXY.format(port=port, root=root))
        with servers.running(
            debian.command("haproxy", "-db", "-f", root / "haproxy.cfg"), root, root, port, CORE
        ) as server:
            yield server


def _cpu_s(server: Server) -> float:
    """From the scheduler's nanoseconds, since a round lasts only a few ticks."""
    tasks = (file for pid in server.pids() for file in Path(f"/proc/{pid}/task").glob("*/schedstat"))
    return sum(int(file.read_text().split()[0]) for file in tasks) / 1e9


def measure(
    debian: Debian, sides: Mapping[str, Server], group: str, kind: str, rounds: int, queued: bool
) -> dict[str, float]:
    """Each server's median of handshakes by CPU second."""
    program, pipe = Path(__file__).with_name("handshake_client.py").read_text(), subprocess.PIPE
    rates: dict[str, list[float]] = {name: [] for name in sides}
    with servers.folder() as root, contextlib.ExitStack() as stack:
        (root / "phone.cnf").write_text(_PHONE.format(group=group))
        clients = {}
        for name, server in sides.items():
            words = debian.command(
                f"OPENSSL_CONF={root}/phone.cnf", "python3", "-c", program, server.port, A_ROUND, kind
            )
            words += map(str, server.pids()[-1:] if queued else ())
            clients[name] = stack.enter_context(subprocess.Popen(dies_with_parent(words), 0, stdin=pipe, stdout=pipe))
            _await(clients[name], name, b"")
        for _ in range(rounds):
            for name, server in sides.items():
                before_s = _cpu_s(server)
                _await(clients[name], name, b"\n")
                rates[name].append(A_ROUND / (_cpu_s(server) - before_s))
    return {name: median(values) for name, values in rates.items()}


def _await(client: subprocess.Popen[bytes], name: str, order: bytes) -> None:
    assert client.stdin and client.stdout
    client.stdin.write(order)
    if not client.stdout.readline():
        raise PrimetimeError(f"a handshake with {name} failed: see above")


def limits(debian: Debian, group: str) -> dict[str, float]:
    """The rate of each kind of handshake if it cost only its public-key operations, by `openssl speed`."""

    def cost_s(algorithm: str) -> float:
        command = debian.command("openssl", "speed", "-mr", "-seconds", 1, algorithm)
        lines = subprocess.run(command, capture_output=True, text=True, check=True).stdout.splitlines()
        [result] = [line for line in lines if line.startswith("+F")]
        return 1 / float(result.split(":")[3])  # derivations, signatures or encapsulations a second

    exchange_s = 2 * cost_s("ecdhx25519") + (cost_s("ML-KEM-768") if "MLKEM" in group else 0)  # a key, and the secret
    return {"full": 1 / (exchange_s + cost_s("ecdsap256")), "resumed": 1 / exchange_s}


def rows(release: str, earlier: Path, rounds: int) -> Iterator[tuple[str, ...]]:
    debian = Debian.ensure(release)
    with collector(debian, servers.TEMPLATES) as ours, collector(debian, earlier) as before, haproxy(debian) as peer:
        sides = {"the collector": ours, "the earlier collector": before, "HAProxy": peer}
        for group in GROUPS[release]:
            for (kind, limit), queued in product(limits(debian, group).items(), (True, False)):
                rate, *others = measure(debian, sides, group, kind, rounds, queued).values()
                compared = (f"{other:,.0f} ({rate / other:.2f})" for other in (*others, limit))
                yield DISTRIBUTIONS[release].title, group, kind, "yes" if queued else "no", f"{rate:,.0f}", *compared


def main() -> None:
    parser = argparse.ArgumentParser(prog="bench/handshakes", description=__doc__.partition("\n")[0])
    parser.add_argument("--on", action="append", choices=GROUPS, help="only this release (repeatable)")
    parser.add_argument("--since", default="d1d28467", help="the earlier revision (default: %(default)s)")
    parser.add_argument("--rounds", type=int, default=9, help=f"of {A_ROUND} handshakes (default: %(default)s)")
    arguments = parser.parse_args()
    prerequisites.require_root("this measurement")
    with servers.templates_of(arguments.since) as earlier:
        results = [
            row for release in arguments.on or GROUPS for row in rows(release, earlier, max(1, arguments.rounds))
        ]
    head = ("system", "key exchange", "handshake", "queue", "collector", arguments.since, "HAProxy", "openssl speed")
    print(table(results, head))
    print("handshakes by CPU second, each with one request; in brackets, the collector's rate divided by that one")


if __name__ == "__main__":
    main()
