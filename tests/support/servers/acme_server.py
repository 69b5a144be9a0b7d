"""An ACME server on loopback (RFC 8555) that accepts a name if its TXT record is right, and signs for 90 days.

Like a real one, it refuses signatures of another account, a nonce that is used twice, a proof that is not in the DNS,
and names that were not ordered. `records` is its DNS: a folder with a file for each name. Like Let's Encrypt, it signs
an IP address only with the profile `shortlived`, after a proof by HTTP.
"""

from __future__ import annotations

import base64
import hashlib
import http.client
import itertools
import json
import threading
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager, suppress
from dataclasses import dataclass, field
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

from acme.jws import JWS
from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.serialization import Encoding
from josepy.jwk import JWK

from primetime.certificates import own_authority
from primetime.certificates.own_authority import Authority

PROGRAM = """#!/bin/sh
case $1 in
  set) printf %s "$3" >"{folder}/$2" ;;
  remove) rm "{folder}/$2" ;;
esac
"""
SCHEDULED_RENEWAL = """\
name: test-renews
provider: ec2
region: eu-central-1
zones: [eu-central-1a, eu-central-1b]
network: 10.78.21.0/24
image: ami-0123456789abcdef0
controllers: [10.78.20.1/32]
shows: [rehearsal]
partial: true
groups:
  watch: {roles: [monitoring], size: m6i.large, cores: 1, memory_mb: 768, count: 1}
  collector: {roles: [collector], size: c6i.large, cores: 1, memory_mb: 512, min: 1, max: 2, spool_gb: 20}
settings:
  collector_certificate: given
  collector_names: [vote.internal]
  collector_acme_dns: route53
  collector_acme_wait_s: 0
  collector_renewal: scheduled
"""


class Refused(Exception):
    """(type, sentence) of a problem document."""


@dataclass
class Issuer:
    """State: accounts by URL, orders by number; `issued` counts certificates."""

    signer: Authority
    records: Path
    url: str = ""
    nonces: set[str] = field(default_factory=set)
    accounts: dict[str, JWK] = field(default_factory=dict)
    orders: dict[str, dict[str, Any]] = field(default_factory=dict)
    issued: int = 0
    lookup: Callable[[str], list[str]] | None = None  # the TXT values of a name in another DNS than `records`
    http_port: int = 80
    numbers: Iterator[int] = field(default_factory=lambda: itertools.count(1))

    @property
    def directory(self) -> str:
        return f"{self.url}/directory"

    @property
    def program(self) -> str:
        """The program that adds a record to this server's DNS."""
        path = self.records.parent / "dns"
        path.write_text(PROGRAM.format(folder=self.records))
        path.chmod(0o755)
        return str(path)

    def nonce(self) -> str:
        nonce = base64.urlsafe_b64encode(next(self.numbers).to_bytes(16, "big")).rstrip(b"=").decode()
        self.nonces.add(nonce)
        return nonce

    def answer(self, path: str, body: bytes) -> tuple[int, Any, str]:
        """(status, object or PEM, URL of the created resource) for a signed request."""
        jws = JWS.json_loads(body.decode())
        header = jws.signature.combined
        nonce = base64.urlsafe_b64encode(header.nonce).rstrip(b"=").decode()
        if nonce not in self.nonces:
            raise Refused("badNonce", "this nonce was used, or never given")
        self.nonces.remove(nonce)
        key = header.jwk or self.accounts.get(header.kid)
        if key is None or not jws.verify(key) or header.url != self.url + path:
            raise Refused("unauthorized", "the signature is not this account's, or for another URL")
        said = json.loads(jws.payload) if jws.payload else {}
        verb, _, number = path.strip("/").partition("/")
        return getattr(self, f"_{verb}")(number, said, key)

    def _account(self, number: str, said: dict[str, Any], key: JWK) -> tuple[int, Any, str]:
        known = [url for url, each in self.accounts.items() if each == key]
        url = known[0] if known else f"{self.url}/account/{next(self.numbers)}"
        self.accounts[url] = key
        return 200 if known else 201, {"status": "valid"}, url

    def _order(self, number: str, said: dict[str, Any], key: JWK) -> tuple[int, Any, str]:
        if not number:
            number = str(next(self.numbers))
            names = [each["value"] for each in said["identifiers"]]
            is_address = any(each["type"] == "ip" for each in said["identifiers"])
            if is_address and said.get("profile") != "shortlived":
                raise Refused("rejectedIdentifier", "this profile does not permit IP addresses")
            kinds = {"type": "ip", "challenge": "http-01"} if is_address else {"type": "dns", "challenge": "dns-01"}
            self.orders[number] = {**kinds, "names": names, "proved": set(), "pem": "", "failed": ""}
            return 201, self._told(number), f"{self.url}/order/{number}"
        return 200, self._told(number), ""

    def _told(self, number: str) -> dict[str, Any]:
        order = self.orders[number]
        ready = order["proved"] == set(order["names"])
        return {
            "status": "valid" if order["pem"] else "ready" if ready else "pending",
            "identifiers": [{"type": order["type"], "value": name} for name in order["names"]],
            "authorizations": [f"{self.url}/authz/{number}/{at}" for at in range(len(order["names"]))],
            "finalize": f"{self.url}/finalize/{number}",
            "certificate": f"{self.url}/certificate/{number}",
        }

    def _authz(self, number: str, said: dict[str, Any], key: JWK) -> tuple[int, Any, str]:
        order, at = number.split("/")
        name, found = self.orders[order]["names"][int(at)], self.orders[order]
        status = "valid" if name in found["proved"] else "invalid" if found["failed"] else "pending"
        challenge = {
            "type": found["challenge"],
            "status": status,
            "url": f"{self.url}/challenge/{number}",
            "token": "A" * 43,
        }
        if found["failed"]:
            challenge["error"] = {"type": "urn:ietf:params:acme:error:dns", "detail": found["failed"]}
        identifier = {"type": found["type"], "value": name.removeprefix("*.")}
        return 200, {"status": status, "identifier": identifier, "challenges": [challenge]}, ""

    def _challenge(self, number: str, said: dict[str, Any], key: JWK) -> tuple[int, Any, str]:
        order, at = number.split("/")
        name = self.orders[order]["names"][int(at)]
        record = self.records / f"_acme-challenge.{name.removeprefix('*.')}"
        thumbprint = base64.urlsafe_b64encode(key.thumbprint()).rstrip(b"=")
        digest = hashlib.sha256(b"A" * 43 + b"." + thumbprint).digest()
        values = self.lookup(record.name) if self.lookup else [record.read_text()] if record.is_file() else []
        if self.orders[order]["type"] == "ip":
            if self._fetch(name, f"/.well-known/acme-challenge/{'A' * 43}") == b"A" * 43 + b"." + thumbprint:
                self.orders[order]["proved"].add(name)
            else:
                self.orders[order]["failed"] = f"{name} does not serve the proof"
        elif base64.urlsafe_b64encode(digest).rstrip(b"=").decode() in values:
            self.orders[order]["proved"].add(name)
        else:
            self.orders[order]["failed"] = f"no TXT record at {record.name} proves it"
        challenge = {
            "type": self.orders[order]["challenge"],
            "status": "processing",
            "url": f"{self.url}/challenge/{number}",
            "token": "A" * 43,
        }
        return 200, challenge, ""

    def _fetch(self, address: str, path: str) -> bytes:
        with suppress(OSError), closing(http.client.HTTPConnection(address, self.http_port, timeout=60)) as connection:
            connection.request("GET", path)
            return connection.getresponse().read()
        return b""

    def _finalize(self, number: str, said: dict[str, Any], key: JWK) -> tuple[int, Any, str]:
        order = self.orders[number]
        csr = x509.load_der_x509_csr(base64.urlsafe_b64decode(said["csr"] + "=="))
        names = csr.extensions.get_extension_for_class(x509.SubjectAlternativeName)
        if order["proved"] != set(order["names"]) or {str(name.value) for name in names.value} != order["proved"]:
            raise Refused("badCSR", "it is not for the names that were proved")
        self.issued += 1
        order["pem"] = self._sign(csr, names.value) + self.signer.pem
        return 200, self._told(number), f"{self.url}/order/{number}"

    def _sign(self, csr: x509.CertificateSigningRequest, names: x509.SubjectAlternativeName) -> str:
        pattern = x509.load_pem_x509_certificate(self.signer.issue(["localhost"], 90).encode())
        builder = (
            x509.CertificateBuilder()
            .subject_name(x509.Name([]))
            .issuer_name(pattern.issuer)
            .public_key(csr.public_key())
            .serial_number(x509.random_serial_number())
            .not_valid_before(pattern.not_valid_before_utc)
            .not_valid_after(pattern.not_valid_after_utc)
            .add_extension(names, critical=True)
        )
        return builder.sign(self.signer.key, hashes.SHA256()).public_bytes(Encoding.PEM).decode()

    def _certificate(self, number: str, said: dict[str, Any], key: JWK) -> tuple[int, Any, str]:
        return 200, self.orders[number]["pem"], ""


@contextmanager
def acme_server(folder: Path, address: str = "127.0.0.1", port: int = 0) -> Iterator[Issuer]:
    """A server that is gone after the block."""
    (folder / "records").mkdir(parents=True)
    issuer = Issuer(own_authority.authority(folder / "issuer"), folder / "records")

    class Handler(BaseHTTPRequestHandler):
        def _say(self, status: int, value: Any, url: str = "", kind: str = "application/json") -> None:
            body = (
                b""
                if self.command == "HEAD"
                else value.encode()
                if isinstance(value, str)
                else json.dumps(value).encode()
            )
            self.send_response(status)
            up = f'<{issuer.url}{self.path.replace("challenge", "authz")}>;rel="up"'
            headers = {"Replay-Nonce": issuer.nonce(), "Location": url, "Content-Type": kind, "Link": up}
            for name, text in headers.items():
                if text:
                    self.send_header(name, text)
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

        def do_HEAD(self) -> None:
            self._say(200, "")

        def do_GET(self) -> None:
            paths = {"newNonce": "nonce", "newAccount": "account", "newOrder": "order"}
            self._say(200, {name: f"{issuer.url}/{path}" for name, path in paths.items()})

        def do_POST(self) -> None:
            body = self.rfile.read(int(self.headers["Content-Length"]))
            try:
                self._say(*issuer.answer(self.path, body))
            except Refused as refused:
                kind, sentence = refused.args
                problem = {"type": f"urn:ietf:params:acme:error:{kind}", "detail": sentence}
                self._say(403, problem, kind="application/problem+json")

        def log_message(self, format: str, *values: object) -> None:
            pass

    server = ThreadingHTTPServer((address, port), Handler)
    issuer.url = f"http://{address}:{server.server_port}"
    thread = threading.Thread(target=server.serve_forever)
    thread.start()
    try:
        yield issuer
    finally:
        server.shutdown()
        server.server_close()
        thread.join()


def route53_zone(client: Any, domain: str) -> Callable[[str], list[str]]:
    """Create a public zone with boto3's client, and return a `lookup` in it."""
    zone = client.create_hosted_zone(Name=domain, CallerReference=domain)["HostedZone"]["Id"]

    def lookup(name: str) -> list[str]:
        records = client.list_resource_record_sets(HostedZoneId=zone)["ResourceRecordSets"]
        named = [record for record in records if (record["Name"].rstrip("."), record["Type"]) == (name, "TXT")]
        return [value["Value"].strip('"') for record in named for value in record["ResourceRecords"]]

    return lookup
