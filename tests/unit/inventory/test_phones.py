"""A rehearsal uses every address of a load balancer's name."""

import socket

import pytest

from primetime.core.errors import PrimetimeError
from primetime.inventory import phones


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
