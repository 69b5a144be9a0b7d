"""No message prints a library's objects."""

import subprocess

import pytest
import requests
from libcloud.common.types import LibcloudError, MalformedResponseError
from libcloud.dns.drivers.dummy import DummyDNSDriver
from libcloud.dns.types import ZoneDoesNotExistError

from bench.ports import free_port
from primetime.certificates.dns import AtProvider
from primetime.core import http_client
from primetime.core.error_text import describe
from primetime.core.errors import PrimetimeError
from primetime.data.storage.counts.client import Login, through_sentinels

DRIVER = DummyDNSDriver("key", "secret")


@pytest.mark.parametrize("get", [requests.get, http_client.urlopen])
def test_a_closed_port_is_named_by_the_system_s_words(get, monkeypatch):
    monkeypatch.setenv("no_proxy", "*")
    with pytest.raises(OSError) as failed:
        get(f"http://127.0.0.1:{free_port()}/", timeout=30)
    assert describe(failed.value).partition("] ")[2] == "Connection refused"


@pytest.mark.parametrize(
    ("error", "text"),
    [
        (LibcloudError("the zone is locked", DRIVER), "the zone is locked"),
        (MalformedResponseError("Failed to parse JSON", "<html>", DRIVER), "Failed to parse JSON"),
        (ZoneDoesNotExistError("", DRIVER, "7"), "ZoneDoesNotExistError"),
        (requests.ConnectionError("closed"), "closed"),
    ],
)
def test_a_dns_provider_s_error_has_only_its_text(error, text, monkeypatch):
    def fail():
        raise error

    monkeypatch.setattr(DRIVER, "iterate_zones", fail)
    with pytest.raises(PrimetimeError, match=f"^{DRIVER.name}: {text}$"):
        AtProvider(DRIVER).remove("_acme-challenge.example.org", "value")


def test_a_program_is_named_without_a_list_of_its_arguments():
    assert describe(subprocess.TimeoutExpired(["/usr/bin/hook", "secret"], 59.99)) == "hook did not end within 60 s"
    assert describe(subprocess.CalledProcessError(2, "hook secret")) == "hook exited with code 2"


def test_sentinels_that_are_down_take_one_short_line():
    client = through_sentinels(Login("controller", str), [("127.0.0.1", free_port())] * 3, election_s=3600)
    with pytest.raises(Exception, match=r"^no Sentinel answers: [^<]{,80}$"):
        client.ping()
