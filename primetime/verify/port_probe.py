"""Reports the listening ports of a host, then sends probes from it. port_matrix.py runs it on every host.

It may use only the standard library of Debian's Python. It exchanges JSON lines with port_matrix.py:

1. out: listening sockets, [[transport, address, port]...]
2. in, when every host is ready: probes to send, [[transport, address, port, seconds]...]
3. out: the outcome of each, "open", "refused" (it arrived, but nothing listens), "sent" (UDP) or "silent"
4. in, when all hosts have sent theirs: any line
5. out: sources of received UDP probes, [[source address, port]...]; then again from 2 until the input ends

UDP probes get no answer, so each host receives them on a raw socket. It gets a copy of every packet that passes the
firewall.
"""

import asyncio
import contextlib
import json
import socket
import subprocess
import sys
from typing import Any

MARK = b"primetime verify"  # content of a probe
AT_ONCE = 400  # parallel connections; a login may open 1,024 files
REPEATS = 3  # of a UDP probe, since a lost one is not retransmitted


def listening() -> list[list[Any]]:
    found: list[list[Any]] = []
    for line in subprocess.run(["ss", "-Hltun"], capture_output=True, text=True, check=True).stdout.splitlines():
        transport, _, _, _, local = line.split()[:5]
        address, _, port = local.rpartition(":")
        found.append([transport, address.strip("[]").removeprefix("::ffff:").partition("%")[0], int(port)])
    return found


async def tcp(limit: asyncio.Semaphore, address: str, port: int, seconds: float) -> str:
    async with limit:
        try:
            _, writer = await asyncio.wait_for(asyncio.open_connection(address, port), seconds)
        except ConnectionRefusedError:
            return "refused"
        except (OSError, TimeoutError):
            return "silent"
        writer.close()
        return "open"


async def udp(limit: asyncio.Semaphore, address: str, port: int, seconds: float) -> str:
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as sender:
        for _ in range(REPEATS):
            with contextlib.suppress(OSError):  # EPERM: blocked by its own firewall
                sender.sendto(MARK, (address, port))
            await asyncio.sleep(0.1)
    return "sent"


def udp_receiver() -> socket.socket | None:
    """A raw socket for UDP, or None without permission (on the control machine without root)."""
    with contextlib.suppress(PermissionError):
        receiver = socket.socket(socket.AF_INET, socket.SOCK_RAW, socket.IPPROTO_UDP)
        receiver.setblocking(False)
        return receiver
    return None


def receive(receiver: socket.socket, received: set[tuple[str, int]]) -> None:
    with contextlib.suppress(OSError):
        while packet := receiver.recv(65535):
            segment = packet[(packet[0] & 15) * 4 :]
            if segment[8:].startswith(MARK):
                received.add((socket.inet_ntoa(packet[12:16]), int.from_bytes(segment[2:4], "big")))


async def main() -> None:
    loop, receiver = asyncio.get_running_loop(), udp_receiver()
    received: set[tuple[str, int]] = set()
    if receiver:
        loop.add_reader(receiver, receive, receiver, received)

    async def read_request() -> str:
        return await loop.run_in_executor(None, sys.stdin.readline)

    print(json.dumps(listening()), flush=True)
    limit, ways = asyncio.Semaphore(AT_ONCE), {"tcp": tcp, "udp": udp}
    while probes := await read_request():
        tried = await asyncio.gather(*(ways[transport](limit, *rest) for transport, *rest in json.loads(probes)))
        print(json.dumps(tried), flush=True)
        await read_request()
        if receiver:
            receive(receiver, received)
        print(json.dumps(sorted(received)), flush=True)


if __name__ == "__main__":
    asyncio.run(main())
