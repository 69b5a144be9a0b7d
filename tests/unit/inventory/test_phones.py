"""The public names and port, and the addresses for which they stand."""

import socket

import pytest

from primetime.core.errors import PrimetimeError
from primetime.inventory import phones
from primetime.topology import parse


def test_a_name_stands_for_all_its_addresses(monkeypatch):
    records = [(socket.AF_INET, socket.SOCK_STREAM, 6, "", (address, 443)) for address in ("192.0.2.9", "192.0.2.1")]
    monkeypatch.setattr(socket, "getaddrinfo", lambda *_: records)
    assert phones.resolve([("vote.example.org", 443)]) == [("192.0.2.1", 443), ("192.0.2.9", 443)]


def test_a_name_without_an_address_is_named(monkeypatch):
    def unknown(*_):
        raise socket.gaierror(socket.EAI_NONAME, "Name or service not known")

    monkeypatch.setattr(socket, "getaddrinfo", unknown)
    with pytest.raises(PrimetimeError, match=r"vote\.example\.org cannot be resolved .* try again later"):
        phones.resolve([("vote.example.org", 443)])


def public_addresses(names, port):
    text = (
        "name: own\nprovider: nspawn\nimage: trixie\npartial: true\nshows: [quiz]\n"
        "groups: {collector: {roles: [collector], count: 1, memory_mb: 512}}\n"
        f"settings: {{collector_names: {names}, collector_public_port: {port}}}\n"
    )
    return phones.public_addresses(parse(text, "own.yml"))


def test_the_public_port_belongs_to_the_names_or_else_to_the_addresses():
    assert public_addresses(["*.a.test", "10.0.0.1", "a.test", "b.test"], 443) == [("a.test", 443), ("b.test", 443)]
    assert public_addresses(["*.a.test", "10.0.0.1"], 65535) == [("10.0.0.1", 65535)]
    assert public_addresses(["a.test"], 0) == []


@pytest.mark.parametrize(
    ("names", "port", "problem"),
    [
        ([], 443, "needs the name"),
        (["*.a.test"], 443, "needs the name"),
        (["a"], 65536, "0 to 65535"),
        (["a"], -1, "0 to 65535"),
    ],
)
def test_a_public_port_that_cannot_be_tried_is_refused(names, port, problem):
    with pytest.raises(PrimetimeError, match=problem):
        public_addresses(names, port)
