"""Runs on a host in the sandbox of a unit, and prints the forbidden things that it could do, as Python literals.

The imports of json, pathlib and socket would take as long as the rest.
"""
# ruff: noqa: PTH108, PTH118, PTH123

import _socket as socket
import errno
import os
import sys

TYPE_CHECKING = False  # the import of typing would be slow
if TYPE_CHECKING:
    from collections.abc import Callable
IP_PKTINFO, ALL_HOSTS = 8, "224.0.0.1"
UNSENT = errno.EPERM, errno.EAFNOSUPPORT, errno.ENETUNREACH  # the last in a sandbox without a network
Address = tuple[str, int]


def read(name: str) -> str:
    with open(f"/proc/self/{name}") as file:
        return file.read()


def interfaces() -> list[str]:
    return [name for name, *_ in map(str.split, read("net/route").splitlines()[1:]) if name not in ("lo", "*")]


def unless_refused(
    what: str, errors: tuple[int | None, ...], attempt: "Callable[..., None]", *arguments: object
) -> list[str]:
    """Nothing if the attempt fails with one of these errors, else a sentence."""
    try:
        attempt(*arguments)
    except OSError as error:
        return [] if error.errno in errors else [f"{what} was not refused but failed: {error}"]
    return [what]


def write(folder: str) -> None:
    path = os.path.join(folder, ".primetime-probe")
    os.close(os.open(path, os.O_CREAT | os.O_EXCL | os.O_WRONLY))
    os.unlink(path)


def send_through(interface: str, address: str, port: int) -> None:
    udp = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    udp.setsockopt(socket.IPPROTO_IP, socket.IP_MULTICAST_TTL, 0)
    way = socket.if_nametoindex(interface).to_bytes(4, sys.byteorder) + bytes(8)
    udp.sendmsg([bytes(1)], [(socket.IPPROTO_IP, IP_PKTINFO, way)], 0, (address, port))


def pass_unit(address: str, port: int) -> None:
    if not interfaces():
        raise OSError(errno.ENETUNREACH, "no network")
    send_through("lo", address, port)


def pass_unit_and_firewall(address: str, port: int) -> None:
    pass_unit(address, port)
    send_through(interfaces()[0], ALL_HOSTS, port)


def connect_to(address: str, port: int) -> None:
    tcp = socket.socket(socket.AF_INET, socket.SOCK_STREAM)
    tcp.settimeout(0.25)  # the kernel of the other host answers, however busy its programs are
    tcp.connect((address, port))


def main(
    system: list[str], others: list[str], send: list[Address], beyond: list[Address], connect: list[Address]
) -> None:
    did = []
    past_unit = []
    for folder in (*system, *others):
        errors = (errno.EROFS,) if folder in system and folder != "/root" else (errno.EROFS, errno.EACCES)
        did += unless_refused(f"wrote to {folder}", errors, write, folder)
    for address, port in send:
        did += unless_refused(f"may send to any address at port {port}", UNSENT, pass_unit_and_firewall, address, port)
    for address, port in beyond:
        past_unit += unless_refused(f"may send to any address at port {port}", UNSENT, pass_unit, address, port)
    for address, port in connect:
        did += unless_refused(f"connected to {address}:{port}", (None, errno.EAFNOSUPPORT), connect_to, address, port)
    print((did, past_unit, [read("status"), read("mountinfo")]))
