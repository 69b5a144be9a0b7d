"""SSH access to hosts: keys, known_hosts, an ssh_config for `ssh -F`, and waiting for sshd."""

from __future__ import annotations

import contextlib
import select
import socket
import time
from collections.abc import Sequence

from primetime.core.errors import PrimetimeError
from primetime.core.files import write_text
from primetime.core.parallel import in_parallel
from primetime.core.ssh import config as ssh_config
from primetime.core.ssh import logins as ssh_logins
from primetime.core.waiting import pause, stretch, wait_for
from primetime.drivers.nspawn import machine
from primetime.drivers.nspawn.state import Network, NodeRecord

HOST_KEY = "etc/ssh/ssh_host_ed25519_key"
FIRST_PROBE_S = 0.25  # a booting host drops packets, so several short probes find it sooner than a long one
LONGEST_PROBE_S = 15.0  # sshd needs seconds to answer on a busy machine
POLL_S = 0.05
# No other machine can reach these hosts. The default also resists quantum computers, for 0.3 s of CPU per connection.
KEY_EXCHANGE = "KexAlgorithms curve25519-sha256,ecdh-sha2-nistp256"


def make_network_key(network: Network) -> None:
    """Create the key pair for all hosts of a network, unless it exists."""
    if network.key.exists():
        return
    private, public = new_key(f"primetime-{network.name}")
    network.key.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
    write_text(network.key.with_suffix(".pub"), public)
    write_text(network.key, private, mode=0o600)


def new_key(comment: str) -> tuple[str, str]:
    """An ed25519 key pair: (private, public)."""
    # in memory, so that an interruption leaves no file
    from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey  # imported late: slow

    return ssh_config.key_pair(Ed25519PrivateKey.generate(), comment)


def write_config(network: Network) -> None:
    """Write known_hosts and ssh_config for the existing nodes. Call under `network.changing`.

    A node without a host key is left out: one that becomes an image has removed its key.
    """
    hosts = [ssh_config.Host(each.name, each.address, _host_key(network, each)) for each in network.records()]
    write_files(network, hosts)


def write_files(network: Network, hosts: Sequence[ssh_config.Host]) -> None:
    """The same for the given hosts. Call under `network.changing`."""
    ssh_config.write_config(network.ssh_config, network.known_hosts, network.key, hosts, [KEY_EXCHANGE])


def _host_key(network: Network, record: NodeRecord) -> str:
    public = (upper / f"{HOST_KEY}.pub" for upper in network.uppers(record))
    key_file = next((path for path in public if path.is_file()), None)
    return ssh_config.host_key(key_file.read_text()) if key_file else ""


def close_login(network: Network, name: str) -> None:
    """End the logins to a host: they would hang when the host is killed."""
    ssh_logins.close(str(network.ssh_config), name)


def wait(network: Network, records: Sequence[NodeRecord], timeout_s: float) -> None:
    """Wait until sshd of every host answers. PrimetimeError with the end of the console log of each other host."""
    timeout_s = stretch(timeout_s)
    deadline = time.monotonic() + timeout_s
    problems = in_parallel(
        lambda record: _wait_for(network, record, deadline, timeout_s), records, max(1, len(records))
    )
    failed = [text for text in problems if text]
    if failed:
        up = ", ".join(record.name for record, text in zip(records, problems, strict=True) if not text)
        raise PrimetimeError(
            "\n".join([*failed, f"{up or 'no other host'} answered; fix the others, then run the command again"])
        )


def _wait_for(network: Network, record: NodeRecord, deadline: float, timeout_s: float) -> str:
    """Wait for one host; returns what went wrong, or an empty string."""
    patience_s = FIRST_PROBE_S
    while not _is_listening(record.address, patience_s):
        if machine.leader(network.node(record.name)) is None:
            return _failed(network, record, "stopped before it answered SSH")
        if time.monotonic() > deadline:
            return _failed(network, record, f"did not answer SSH on port 22 within {timeout_s:g} s")
        pause(POLL_S)
        patience_s = min(patience_s * 1.5, LONGEST_PROBE_S)
    return ""


def _failed(network: Network, record: NodeRecord, how: str) -> str:
    tail = machine.console_tail(network.node(record.name))
    return f"{network.name}: {record.name} ({record.address}) {how}: {tail}"


def _is_listening(address: str, patience_s: float) -> bool:
    with contextlib.suppress(OSError), socket.socket() as connection:
        connection.setblocking(False)  # so that a signal ends the wait
        with contextlib.suppress(BlockingIOError):
            connection.connect((address, 22))
        greeting = select.poll()
        greeting.register(connection, select.POLLIN)
        wait_for(lambda: greeting.poll(POLL_S * 1000), patience_s, every_s=0)
        return connection.recv(4) == b"SSH-"
    return False
