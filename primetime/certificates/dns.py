"""Creates temporary TXT records for ACME, at a DNS provider or with a program of the user."""

from __future__ import annotations

import contextlib
import os
import subprocess
from collections.abc import Iterator, Mapping
from typing import Any, Protocol

import requests
from libcloud.common.base import Connection
from libcloud.common.exceptions import BaseHTTPError
from libcloud.common.types import LibcloudError
from libcloud.dns.base import DNSDriver
from libcloud.dns.providers import DRIVERS, get_driver
from libcloud.dns.types import RecordType

from primetime.core import error_text, tls
from primetime.core.errors import PrimetimeError, UsageError
from primetime.core.waiting import stretch
from primetime.drivers.aws.route53 import Route53Driver, text_record
from primetime.drivers.aws.transport import TrustingConnection

_PROVIDER_ERRORS = (LibcloudError, BaseHTTPError, requests.RequestException)
TTL_S = 60
PROGRAM_S = 300
KEY, SECRET = "PRIMETIME_DNS_KEY", "PRIMETIME_DNS_SECRET"


class Records(Protocol):
    """Creates a TXT record for the duration of a block."""

    def having(self, name: str, value: str) -> contextlib.AbstractContextManager[None]: ...

    def remove(self, name: str, value: str) -> None:
        """Delete a record that a killed run may have left."""


class ByProgram:
    """Runs `PROGRAM set NAME VALUE` to create a record, and `PROGRAM remove NAME VALUE` to delete it."""

    def __init__(self, program: str) -> None:
        self._program = program

    @contextlib.contextmanager
    def having(self, name: str, value: str) -> Iterator[None]:
        self._run("set", name, value)
        try:
            yield
        finally:
            self.remove(name, value)

    def remove(self, name: str, value: str) -> None:
        self._run("remove", name, value)

    def _run(self, *words: str) -> None:
        try:
            done = subprocess.run([self._program, *words], capture_output=True, text=True, timeout=stretch(PROGRAM_S))
        except (OSError, subprocess.TimeoutExpired) as error:
            raise PrimetimeError(f"{self._program} {words[0]}: {error_text.describe(error)}") from error
        if done.returncode:
            output = (done.stderr or done.stdout).strip()[-500:]
            raise PrimetimeError(
                f"{self._program} {words[0]} {words[1]} failed with exit code {done.returncode}: {output}"
            )


class AtProvider:
    """Uses one of libcloud's DNS drivers."""

    def __init__(self, driver: DNSDriver) -> None:
        self._driver = driver

    @contextlib.contextmanager
    def having(self, name: str, value: str) -> Iterator[None]:
        with self._naming_errors():
            zone, label = self._zone_of(name)
            record = zone.create_record(label, RecordType.TXT, value, extra={"ttl": TTL_S})
        try:
            yield
        finally:
            with self._naming_errors():
                record.delete()

    def remove(self, name: str, value: str) -> None:
        with self._naming_errors():
            for record in list(self._zone_of(name)[0].list_records()):
                if record.type == RecordType.TXT and record.data.strip('"') == value:  # the value is random
                    record.delete()

    @contextlib.contextmanager
    def _naming_errors(self) -> Iterator[None]:
        try:
            yield
        except _PROVIDER_ERRORS as error:
            name = str(self._driver.name)
            raise PrimetimeError(tls.refusal(error, name) or f"{name}: {error_text.describe(error)}") from error

    def _zone_of(self, name: str) -> tuple[Any, str]:
        """The zone that contains `name`, and the name within it."""
        zones = {zone.domain.rstrip("."): zone for zone in self._driver.iterate_zones()}
        fitting = [domain for domain in zones if name.endswith(f".{domain}")]
        if not fitting:
            raise PrimetimeError(f"{self._driver.name} has no zone for {name}, only {', '.join(zones) or 'none'}")
        domain = max(fitting, key=len)
        return zones[domain], name.removesuffix(f".{domain}")


class AtRoute53:
    """Uses the public zones of Route 53. A record that an interrupted run has left behind is replaced."""

    def __init__(self, driver: Route53Driver) -> None:
        self._driver = driver

    @contextlib.contextmanager
    def having(self, name: str, value: str) -> Iterator[None]:
        zones, record = self._driver.zones_of(name), text_record(name, value)
        if not zones:
            raise PrimetimeError(
                f"Route 53 has no public zone for {name}", "check collector_names, and the account of your credentials"
            )
        with contextlib.ExitStack() as written:
            for zone in zones:  # of several zones with one name, any may be the one that the issuer asks
                self._driver.change(zone, upsert=[record])
                written.callback(self._driver.change, zone, delete=[record])
            yield

    def remove(self, name: str, value: str) -> None:
        record = text_record(name, value)
        for zone in self._driver.zones_of(name):
            if record in self._driver.records(zone, name):
                self._driver.change(zone, delete=[record])


def records(where: str, environ: Mapping[str, str] = os.environ) -> Records:
    """Records at a provider (`route53`, `cloudflare`), or by the path of a program.

    Route 53 uses the usual AWS credentials, other providers PRIMETIME_DNS_KEY and PRIMETIME_DNS_SECRET.
    """
    if "/" in where:
        return ByProgram(where)
    if where not in DRIVERS:
        known = ", ".join(sorted(map(str, DRIVERS)))
        raise UsageError(f"collector_acme_dns: {where!r} is neither a path nor a provider", hint=f"choose from {known}")
    if where == "route53":
        return AtRoute53(Route53Driver())
    driver: Any = get_driver(where)
    if KEY not in environ:
        raise UsageError(
            f"{KEY} is not set", hint=f"set it to the API key of {where}, and {SECRET} if there is a second part"
        )
    Connection.conn_class = TrustingConnection  # for all drivers, since some log in through connections of their own
    return AtProvider(driver(*(environ[each] for each in (KEY, SECRET) if each in environ)))
