"""This machine's own certificate authority (CA) for demos, stored in PRIMETIME_HOME.

Name constraints (RFC 5280, 4.2.1.10) limit it to private addresses and names outside of public DNS. So a phone or
browser that trusts it is not at risk on other sites.
"""

from __future__ import annotations

import ipaddress
from collections.abc import Sequence
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from functools import cached_property
from pathlib import Path

from cryptography import x509
from cryptography.exceptions import InvalidSignature
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.serialization import (
    Encoding,
    NoEncryption,
    PrivateFormat,
    load_pem_private_key,
)
from cryptography.x509.oid import ExtendedKeyUsageOID, NameOID

from primetime.core import files
from primetime.core.errors import PrimetimeError, UsageError
from primetime.core.filesystem import file_lock
from primetime.core.paths import home

NETWORKS = ("10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "100.64.0.0/10", "127.0.0.0/8", "169.254.0.0/16")
DOMAINS = ("localhost", "test", "internal", "local", "lan", "home.arpa")
LASTS = timedelta(days=3650)
RENEWED = timedelta(days=30)  # before expiry, converge creates a new certificate
_EARLIER = timedelta(hours=1)  # tolerance for clocks that are behind
LOCK_TIMEOUT_S = 10
_SIGNS = x509.KeyUsage(
    key_cert_sign=True,
    crl_sign=True,
    digital_signature=False,
    content_commitment=False,
    key_encipherment=False,
    data_encipherment=False,
    key_agreement=False,
    encipher_only=False,
    decipher_only=False,
)


@dataclass(frozen=True)
class Authority:
    """The CA's certificate, which is public, and its key, which never leaves this machine."""

    pem: str
    key: ec.EllipticCurvePrivateKey

    @cached_property
    def certificate(self) -> x509.Certificate:
        return x509.load_pem_x509_certificate(self.pem.encode())

    def issue(self, names: Sequence[str], days: int) -> str:
        """Sign a certificate for addresses and names. Returns it with its new key, as PEM."""
        subject, key = [_name(name) for name in names], ec.generate_private_key(ec.SECP256R1())
        now = datetime.now(UTC)
        made = (
            _builder("primetime demo", self.certificate.subject, key, now, timedelta(days=days))
            .add_extension(x509.SubjectAlternativeName(subject), critical=False)
            .add_extension(x509.BasicConstraints(ca=False, path_length=None), critical=True)
            .add_extension(x509.ExtendedKeyUsage([ExtendedKeyUsageOID.SERVER_AUTH]), critical=False)
            .add_extension(
                x509.AuthorityKeyIdentifier.from_issuer_public_key(self.key.public_key()),
                critical=False,
            )
            .sign(self.key, hashes.SHA256())
        )
        return made.public_bytes(Encoding.PEM).decode() + _private_key_pem(key)

    def has_issued(self, pem: str, names: Sequence[str]) -> bool:
        """Whether this CA has signed the certificate, for exactly these names, and it stays valid for RENEWED."""
        try:
            certificate = x509.load_pem_x509_certificate(pem.encode())
            certificate.verify_directly_issued_by(self.certificate)
            shown = certificate.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
        except (ValueError, TypeError, x509.ExtensionNotFound, InvalidSignature):
            return False
        return (
            set(shown) == {_name(name) for name in names}
            and certificate.not_valid_after_utc > datetime.now(UTC) + RENEWED
        )


def file() -> Path:
    """The path of the CA's certificate."""
    return home() / "authority" / "certificate.pem"


def authority(folder: Path | None = None) -> Authority:
    """This machine's CA, or the one in `folder`. It is created if missing."""
    folder = folder or file().parent
    certificate, key = folder / "certificate.pem", folder / "key.pem"
    folder.mkdir(parents=True, exist_ok=True, mode=0o700)
    with file_lock.locked(folder / "lock", "making a certificate authority", LOCK_TIMEOUT_S):
        if not certificate.exists():
            _make(certificate, key)
        try:
            private = load_pem_private_key(key.read_bytes(), None)
        except (OSError, ValueError) as error:
            raise PrimetimeError(
                f"{key}: {error}",
                hint=f"remove {folder}, then run converge (as processes: up), which creates a new one",
            ) from None
    assert isinstance(private, ec.EllipticCurvePrivateKey)
    return Authority(certificate.read_text(), private)


def _make(certificate: Path, key: Path) -> None:
    private, now = ec.generate_private_key(ec.SECP256R1()), datetime.now(UTC)
    title = f"primetime demos, {now:%Y-%m-%d}"
    allowed = [x509.IPAddress(ipaddress.IPv4Network(each)) for each in NETWORKS]
    made = (
        _builder(title, x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, title)]), private, now, LASTS)
        .add_extension(x509.BasicConstraints(ca=True, path_length=0), critical=True)
        .add_extension(
            x509.NameConstraints(permitted_subtrees=[*allowed, *map(x509.DNSName, DOMAINS)], excluded_subtrees=None),
            critical=True,
        )
        .add_extension(_SIGNS, critical=True)
        .add_extension(x509.SubjectKeyIdentifier.from_public_key(private.public_key()), critical=False)
        .sign(private, hashes.SHA256())
    )
    files.write_text(key, _private_key_pem(private), mode=0o600)
    files.write_text(
        certificate, made.public_bytes(Encoding.PEM).decode()
    )  # last, since the next command starts over if it is missing


def _builder(
    title: str, issuer: x509.Name, key: ec.EllipticCurvePrivateKey, now: datetime, lasts: timedelta
) -> x509.CertificateBuilder:
    return (
        x509.CertificateBuilder()
        .subject_name(x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, title)]))
        .issuer_name(issuer)
        .public_key(key.public_key())
        .serial_number(x509.random_serial_number())
        .not_valid_before(now - _EARLIER)
        .not_valid_after(now + lasts)
    )


def _name(name: str) -> x509.GeneralName:
    """An address or name in a certificate's format. Raises UsageError if the CA may not sign it."""
    try:
        address = ipaddress.IPv4Address(name)
    except ValueError:
        if any(name == domain or name.endswith(f".{domain}") for domain in DOMAINS):
            return x509.DNSName(name)
    else:
        if any(address in ipaddress.IPv4Network(each) for each in NETWORKS):
            return x509.IPAddress(address)
    raise UsageError(
        f"{name}: this machine's own CA can sign only private addresses and names below {', '.join(DOMAINS)}: for "
        "others, set collector_certificate: given"
    )


def _private_key_pem(key: ec.EllipticCurvePrivateKey) -> str:
    return key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption()).decode()
