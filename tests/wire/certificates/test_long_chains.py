"""Chains of commercial issuers in the 8 KB of a parameter on EC2."""

import os
from datetime import UTC, datetime, timedelta

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec, rsa
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat

from primetime.certificates import pem, renewal
from primetime.core.errors import UsageError
from primetime.topology.secrets.parameters import ParameterStore
from tests.support.aws.moto_server import REGION

NAME = "vote.example.org"


def chain(key, *sizes):
    """Certificates of these sizes in DER. Their filler is random, so real ones compress better."""
    keys, now = [key, *(ec.generate_private_key(ec.SECP256R1()) for _ in sizes)], datetime.now(UTC)

    def signed(level, filler):
        names = (x509.Name.from_rfc4514_string(f"CN={number}") for number in (level + 1, level))
        builder = x509.CertificateBuilder(*names, keys[level].public_key(), 1, now, now + timedelta(days=90))
        builder = builder.add_extension(x509.SubjectAlternativeName([x509.DNSName(NAME)]), False)
        extension = x509.UnrecognizedExtension(x509.ObjectIdentifier("2.999"), os.urandom(filler))
        return builder.add_extension(extension, False).sign(keys[level + 1], hashes.SHA256())

    text = key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption())
    for level, size in enumerate(sizes):
        text += signed(level, size - len(signed(level, 0).public_bytes(Encoding.DER))).public_bytes(Encoding.PEM)
    return pem.read(text.decode())


@pytest.mark.parametrize(("bits", "leaf"), [(2048, 1833), (4096, 2089), (None, 2800)])
def test_a_chain_with_a_cross_signed_root_is_stored_whole(moto, bits, leaf):
    key = rsa.generate_private_key(65537, bits) if bits else ec.generate_private_key(ec.SECP256R1())
    bundle, store = chain(key, leaf, 1616, 1689), ParameterStore("tv", REGION, {})
    assert len(bundle.line) > 8192
    store.set({renewal.SECRET: renewal.secret_text(bundle, "issuer")})
    text = store.get(renewal.SECRET).text
    assert pem.read(text).chain == bundle.chain
    assert "another issuer" in renewal.reason(text, [NAME], "other")  # which is asked after the key was checked


def test_a_short_chain_stays_pem_and_a_huge_one_is_referred_to_acm():
    key = ec.generate_private_key(ec.SECP256R1())
    assert pem.fit(line := chain(key, 1000).line, 8192) == line
    with pytest.raises(UsageError, match="acm_certificate"):
        pem.fit(chain(key, 9000).line, 8192)
