"""Finds the names that phones can no longer reach once a certificate is replaced."""

from __future__ import annotations

from collections.abc import Collection
from datetime import UTC, datetime

from cryptography import x509

from primetime.certificates import pem


def valid_names(leaf: x509.Certificate) -> list[str]:
    """None if the certificate has expired, or is not valid yet."""
    is_valid = leaf.not_valid_before_utc <= datetime.now(UTC) < leaf.not_valid_after_utc
    return pem.names_of(leaf) if is_valid else []


def find(served: x509.Certificate, new_names: Collection[str]) -> list[str]:
    covered = {name.lower() for name in new_names}
    names = map(str.lower, valid_names(served))
    return [name for name in names if covered.isdisjoint((name, f"*.{name.partition('.')[2]}"))]


def in_text(served: str, new_names: Collection[str]) -> list[str]:
    """The same for a chain in PEM. A text without a certificate serves no name."""
    try:
        leaf = x509.load_pem_x509_certificate(served.encode())
    except ValueError:
        return []
    return find(leaf, new_names)
