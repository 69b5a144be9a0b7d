"""A compact text for a certificate chain and its key, since a parameter of AWS Systems Manager holds only 8 KB.

One parameter, unlike several, is replaced atomically, and needs no further permission.
"""

from __future__ import annotations

import base64
import zlib
from collections.abc import Iterator, Sequence

from cryptography import x509
from cryptography.hazmat.primitives.asymmetric import rsa
from cryptography.hazmat.primitives.asymmetric.types import PrivateKeyTypes
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat, load_der_private_key

PREFIX = "packed1:"


def pack(chain: Sequence[x509.Certificate], key: PrivateKeyTypes) -> str:
    """The key must be that of the first certificate. Unlike base85, Ascii85 has no `{{`, which AWS refuses."""
    if isinstance(key, rsa.RSAPrivateKey):  # its other numbers follow from one prime and the certificate
        prime = key.private_numbers().p
        secret = prime.to_bytes((prime.bit_length() + 7) // 8)
    else:
        secret = key.private_bytes(Encoding.DER, PrivateFormat.PKCS8, NoEncryption())
    parts = [secret, *(certificate.public_bytes(Encoding.DER) for certificate in chain)]
    data = b"".join(len(part).to_bytes(3) + part for part in parts)
    return PREFIX + base64.a85encode(zlib.compress(data, 9)).decode()


def unpack(text: str) -> str:
    """Return the PEM of a text that contains PREFIX. Raises ValueError or zlib.error."""
    secret, *parts = _parts(zlib.decompress(base64.a85decode(text.partition(PREFIX)[2])))
    chain = [x509.load_der_x509_certificate(part) for part in parts]
    if isinstance(public := chain[0].public_key(), rsa.RSAPublicKey):
        key = _rsa_key(int.from_bytes(secret), public.public_numbers())
    else:
        key = load_der_private_key(secret, None)
    blocks = b"".join(certificate.public_bytes(Encoding.PEM) for certificate in chain)
    return (blocks + key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption())).decode()


def _parts(data: bytes) -> Iterator[bytes]:
    while data:
        end = 3 + int.from_bytes(data[:3])
        yield data[3:end]
        data = data[end:]


def _rsa_key(p: int, public: rsa.RSAPublicNumbers) -> PrivateKeyTypes:
    q = public.n // p
    d = rsa.rsa_recover_private_exponent(public.e, p, q)
    crt = rsa.rsa_crt_dmp1(d, p), rsa.rsa_crt_dmq1(d, q), rsa.rsa_crt_iqmp(p, q)
    return rsa.RSAPrivateNumbers(p, q, d, *crt, public).private_key()
