"""`certificate set` with files that OpenSSL has written: their formats, their chain, and what hosts make of them."""

import json
import shlex
import ssl
import subprocess
from argparse import Namespace
from contextlib import suppress
from pathlib import Path

import pytest

from primetime.certificates import given_files, roots
from primetime.certificates.trust import Trust
from primetime.cli import certificate
from primetime.converge import tls
from primetime.core.console import Console
from primetime.core.errors import PrimetimeError, UsageError
from primetime.topology import load
from primetime.topology.secrets import topology as secrets
from primetime.topology.secrets.value import Value
from primetime.workflows.secrets import set_secret

pytestmark = pytest.mark.needs("openssl")

P256 = "-newkey ec -pkeyopt ec_paramgen_curve:P-256"
LEAF = "-CA issuer.pem -CAkey issuer.key -addext subjectAltName=DNS:vote.test"
TOPOLOGY = """\
name: given
provider: nspawn
image: trixie
shows: [quiz]
partial: true
groups: {edge: {roles: [collector], count: 1, memory_mb: 256}}
settings: {collector_certificate: given}
"""


def openssl(words):
    subprocess.run(["openssl", *shlex.split(words)], check=True, capture_output=True)


def issue(name, words):
    openssl(f"req -config /dev/null -x509 -nodes -days 9 -subj /CN={name} -keyout {name}.key -out {name}.pem {words}")


@pytest.fixture(autouse=True)
def whole(tmp_path, monkeypatch):
    """The root has an older style: no key usage, and constraints that are not critical."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("PRIMETIME_HOME", str(tmp_path / "home"))
    monkeypatch.setenv("SSL_CERT_FILE", "root.pem")
    Path("given.yml").write_text(TOPOLOGY)
    issue("root", f"{P256} -addext basicConstraints=CA:TRUE")
    issue("issuer", f"{P256} -CA root.pem -CAkey root.key -addext basicConstraints=critical,CA:TRUE")
    issue("leaf", f"{P256} {LEAF}")
    return given_files.read(["leaf.pem", "issuer.pem", "leaf.key"])


def handshake(bundle):
    """Between a server with Debian's security level, and the client of a member's own check."""
    Path("served.pem").write_text(bundle.text)
    context, up, down = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER), ssl.MemoryBIO(), ssl.MemoryBIO()
    context.set_ciphers("ECDHE+AESGCM:@SECLEVEL=2")
    context.load_cert_chain("served.pem")
    client = Trust(bundle.leaf, pinned=True).context().wrap_bio(down, up)
    for side in [client, context.wrap_bio(up, down, server_side=True)] * 3:
        with suppress(ssl.SSLWantReadError):
            side.do_handshake()
    return client.version()


@pytest.mark.parametrize(("files", "is_known"), [(["leaf.pem", "issuer.pem"], True), (["leaf.pem"], False)])
def test_a_missing_issuer_is_named_and_a_converge_needs_no_further_secret(capsys, files, is_known):
    topology, arguments = (
        load("./given.yml"),
        Namespace(action="set", topology="./given.yml", files=[*files, "leaf.key"]),
    )
    assert certificate.run(arguments, Console()) == 0
    assert ("lacks the issuer CN=issuer" in capsys.readouterr().out) != is_known
    assert secrets.missing(topology) == []
    tickets = secrets.value(topology, "collector_tickets").text
    assert certificate.run(arguments, Console(as_json=True)) == 0
    assert json.loads(capsys.readouterr().out.splitlines()[-1])["has_known_root"] == is_known
    assert secrets.value(topology, "collector_tickets").text == tickets


def test_a_root_is_known_by_its_key_and_may_be_cross_signed(monkeypatch):
    chain = given_files.read(["leaf.pem", "issuer.pem", "root.pem", "leaf.key"]).certificates
    issue("root", P256)
    assert "CN=root is no public authority" in roots.problem_of(chain).message
    monkeypatch.setenv("REQUESTS_CA_BUNDLE", "issuer.pem")
    assert roots.problem_of(chain) is None


def test_an_older_root_passes_the_defaults_of_python_3_13(monkeypatch):
    def strict(create=ssl.create_default_context, **arguments):
        context = create(**arguments)
        context.verify_flags |= ssl.VERIFY_X509_STRICT
        return context

    monkeypatch.setattr(ssl, "create_default_context", strict)
    assert handshake(given_files.read(["leaf.pem", "issuer.pem", "root.pem", "leaf.key"]))


@pytest.mark.parametrize(
    ("words", "flaw"),
    [
        ("-newkey rsa:1024", "RSA key of 1,024 bits"),
        (f"{P256} -sha1", "signed with SHA1"),
        (P256.replace("P-256", "secp256k1"), "curve secp256k1"),
        (f"{P256} -addext extendedKeyUsage=clientAuth", "lacks the usage serverAuth"),
    ],
)
def test_what_a_host_cannot_serve_is_refused_first(words, flaw):
    issue("leaf", f"{words} {LEAF}")
    bundle = given_files.read(["leaf.pem", "issuer.pem", "leaf.key"])
    with pytest.raises(ssl.SSLError):
        handshake(bundle)
    with pytest.raises(UsageError, match=flaw):
        bundle.check()
    with pytest.raises(PrimetimeError, match=flaw):
        tls.given(Value("collector_certificate", bundle.line))
    with pytest.raises(UsageError, match=flaw):
        set_secret(load("./given.yml"), "collector_certificate", bundle.line)


@pytest.mark.parametrize(
    ("conversion", "others"),
    [
        ("pkcs12 -export -in leaf.pem -inkey leaf.key -certfile issuer.pem -passout pass:", ""),
        ("crl2pkcs7 -nocrl -certfile issuer.pem -certfile leaf.pem", "leaf.key"),
        ("crl2pkcs7 -nocrl -certfile issuer.pem -certfile leaf.pem -outform DER", "leaf.key"),
        ("x509 -in issuer.pem -outform DER", "leaf.key leaf.pem"),
        ("pkey -in leaf.key -outform DER", "leaf.pem issuer.pem leaf.pem"),
    ],
)
def test_other_formats_and_orders_give_the_same_bundle(whole, conversion, others):
    openssl(f"{conversion} -out converted")
    assert given_files.read(["converted", *others.split()]) == whole


def test_the_advised_conversion_of_a_pfx_with_a_password_is_accepted(whole):
    openssl(
        "pkcs12 -export -in leaf.pem -inkey leaf.key -certfile issuer.pem -name Köln -passout pass:x -out 'a b.pfx'"
    )
    with pytest.raises(UsageError, match="with a password") as refusal:
        given_files.read(["a b.pfx"])
    openssl(refusal.value.hint.partition("openssl ")[2].partition(" (")[0] + " -passin pass:x")
    assert given_files.read(["site.pem"]) == whole


def test_unreadable_files_are_refused_with_the_cause(whole):
    openssl("ec -in leaf.key -aes128 -passout pass:secret -out locked")
    Path("cut").write_text(whole.text.replace(whole.leaf.splitlines()[2], ""))
    Path("picture").write_bytes(b"\x89PNG")
    for file, cause in {"locked": "passphrase", "cut": "is damaged", "picture": "no certificate or key"}.items():
        with pytest.raises(UsageError, match=cause):
            given_files.read([file])
