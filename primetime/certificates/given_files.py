"""Reads a certificate, its chain and its key from files as issuers deliver them: PEM, DER, PKCS #7 or PKCS #12."""

from __future__ import annotations

import shlex
import warnings
from collections.abc import Iterable, Sequence
from contextlib import suppress
from pathlib import Path

from cryptography import x509
from cryptography.exceptions import UnsupportedAlgorithm
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric.types import PrivateKeyTypes
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat, pkcs7, pkcs12

from primetime.certificates import pem
from primetime.core.errors import UsageError
from primetime.core.parsing import inputs
from primetime.core.parsing.text_files import decoded

_OTHER_FORMAT = (ValueError, TypeError, UnsupportedAlgorithm)
_SEQUENCE, _PKCS12_VERSION = b"\x30", b"\x02\x01\x03"  # in DER


def read(files: Sequence[str]) -> pem.Bundle:
    """The content of the files, which may be in any order. Raises UsageError."""
    with warnings.catch_warnings(action="ignore"):  # about BER, which Windows writes
        return pem.read("\n".join(_as_pem(_content(file), file) for file in files)).in_chain_order()


def _content(file: str) -> bytes:
    try:
        return inputs.read_bytes(Path(file), "a certificate or its key")
    except OSError as error:
        raise UsageError(f"cannot read the PEM file: {error}") from None


def _as_pem(content: bytes, file: str) -> str:
    # Text outside of PEM blocks, such as a friendly name, may have any encoding.
    text = decoded(content, file, errors="replace")
    if "-----BEGIN" in text or content.isascii():
        with suppress(*_OTHER_FORMAT):
            return _encode(pkcs7.load_pem_pkcs7_certificates(text.encode()))
        return text
    with suppress(*_OTHER_FORMAT):
        return _encode([x509.load_der_x509_certificate(content)])
    with suppress(*_OTHER_FORMAT):
        return _encode(pkcs7.load_der_pkcs7_certificates(content))
    with suppress(*_OTHER_FORMAT):
        return _encode([], serialization.load_der_private_key(content, None))
    with suppress(*_OTHER_FORMAT):
        key, leaf, others = pkcs12.load_key_and_certificates(content, None)
        return _encode(filter(None, [leaf, *others]), key)
    if content.startswith(_SEQUENCE) and _PKCS12_VERSION in content[:8]:
        convert = f"openssl pkcs12 -in {shlex.quote(file)} -nodes -out site.pem"
        hint = f"convert it to PEM with {convert} (an old file also needs -legacy), and set site.pem"
        raise UsageError(f"{file} is a PKCS #12 file with a password", hint=hint)
    raise UsageError(f"{file} has no certificate or key", hint="give files in PEM, DER, PKCS #7 or PKCS #12")


def _encode(certificates: Iterable[x509.Certificate], key: PrivateKeyTypes | None = None) -> str:
    chain = b"".join(certificate.public_bytes(Encoding.PEM) for certificate in certificates)
    return (chain + (key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption()) if key else b"")).decode()
