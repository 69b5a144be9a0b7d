"""`certificate set` with files that OpenSSL has written: their formats, their chain, and what hosts make of them."""

import json
import re
import shlex
import ssl
import subprocess
from argparse import Namespace
from contextlib import suppress
from datetime import UTC, datetime
from pathlib import Path

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization

from primetime.certificates import given_files, pem, roots, serving
from primetime.certificates.trust import Trust
from primetime.cli import certificate
from primetime.converge import tls
from primetime.core.errors import PrimetimeError, UsageError
from primetime.core.terminal.console import Console
from primetime.inventory.needed_collectors import check_stored_key
from primetime.maintenance import collector_certificates
from primetime.providers.base import PlanOptions, provider_for
from primetime.shows.ready.result import Warned
from primetime.topology import load
from primetime.topology.secrets import topology as secrets
from primetime.topology.secrets.value import Value
from primetime.topology.shows.schedule import Broadcast
from primetime.workflows.credentials.secrets import set_secret
from tests.support.servers.tls_server import check_certificate, presenting

pytestmark = [pytest.mark.merge, pytest.mark.needs("openssl")]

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


def run(action, *files):
    return certificate.run(Namespace(action=action, topology="./given.yml", files=files), Console())


def write_expired_copy(name, signer):
    original, issuer = (x509.load_pem_x509_certificate(Path(f"{each}.pem").read_bytes()) for each in (name, signer))
    dates = datetime(2020, 1, 1, tzinfo=UTC), datetime(2021, 1, 1, tzinfo=UTC)
    copy = x509.CertificateBuilder().issuer_name(issuer.subject).subject_name(original.subject).serial_number(1)
    copy = copy.public_key(original.public_key()).not_valid_before(dates[0]).not_valid_after(dates[1])
    for extension in original.extensions:
        copy = copy.add_extension(extension.value, extension.critical)
    key = serialization.load_pem_private_key(Path(f"{signer}.key").read_bytes(), None)
    Path("expired.pem").write_bytes(copy.sign(key, hashes.SHA256()).public_bytes(serialization.Encoding.PEM))


@pytest.mark.parametrize("more", [[], ["retired.pem"]])
def test_an_expired_cross_signature_is_left_out(whole, capsys, more):
    issue("retired", P256)
    write_expired_copy("root", "retired")
    assert run("set", "leaf.pem", "issuer.pem", "expired.pem", *more, "leaf.key") == 0
    assert "left out the chain's certificate CN=root (signed by CN=retired)" in capsys.readouterr().out
    assert pem.read(secrets.value(load("./given.yml"), "collector_certificate").text) == whole


@pytest.mark.parametrize(
    ("name", "signer", "other", "named"),
    [("leaf", "issuer", "issuer.pem", "the certificate"), ("issuer", "root", "leaf.pem", r"CN=issuer \(.*\)")],
)
def test_a_needed_member_that_has_expired_is_named_wherever_it_is_seen(
    tmp_path, monkeypatch, capsys, name, signer, other, named
):
    write_expired_copy(name, signer)
    expired = given_files.read(files := ["expired.pem", other, "leaf.key"])
    with pytest.raises(UsageError, match=f"{named} expired on 2021-01-01"):
        run("set", *files)
    with pytest.raises(PrimetimeError, match=f"{named} at edge-1 expired on 2021-01-01"):
        check_certificate(load("./given.yml"), expired, tmp_path)

    assert run("set", "leaf.pem", "issuer.pem", "leaf.key") == 0
    with presenting(expired, tmp_path) as address:
        edge = collector_certificates.Collector("edge-1", *address, "", serving.served_chain(*address))
    monkeypatch.setattr(collector_certificates, "collectors", lambda _: [edge])
    for source in ("given", "own"):
        Path("given.yml").write_text(TOPOLOGY.replace("certificate: given", f"certificate: {source}"))
        assert run("show") == 3
        assert "edge-1 serves vote.test: expired on 2021-01-01" in capsys.readouterr().out


@pytest.mark.parametrize("key", [P256.replace("256", "521"), "-newkey ed25519"])
def test_a_key_that_chrome_cannot_use_is_stored_with_a_warning(tmp_path, capsys, key):
    issue("leaf", f"{key} {LEAF}")
    bundle = given_files.read(files := ["leaf.pem", "issuer.pem", "leaf.key"])
    assert run("set", *files) == 0
    set_secret(load("./given.yml"), "collector_certificate", bundle.line, Console())
    assert capsys.readouterr().out.count("warning: Chrome cannot connect") == 2
    with pytest.raises(Warned, match="Chrome cannot connect"):
        check_certificate(load("./given.yml"), bundle, tmp_path)


def with_audience(phones):
    show = f'name: quiz, start: "2099-01-01 20:15", time_zone: UTC, lasts: 1h, within: 5s, updates: {phones}'
    Path("given.yml").write_text(TOPOLOGY.replace("[quiz]", f"[{{{show}}}]").replace("256}", "2048}"))
    return load("./given.yml")


@pytest.mark.parametrize(
    ("key", "phones", "warning"),
    [
        ("-newkey rsa:2048", 10_000, r"\(RSA 2,048\) allows 803 handshakes/s .* needs 2 collectors instead of 1"),
        (P256.replace("256", "384"), 10_000, r"\(ECDSA P-384\) .* instead of 1"),
        (P256.replace("256", "384"), 100, ""),
        (P256, 1_000_000, ""),
    ],
)
def test_set_plan_and_show_ready_warn_if_a_key_costs_collectors(tmp_path, capsys, no_local_hosts, key, phones, warning):
    topology = with_audience(phones)
    issue("leaf", f"{key} {LEAF}")
    bundle = given_files.read(files := ["leaf.pem", "issuer.pem", "leaf.key"])
    assert run("set", *files) == 0
    texts = [capsys.readouterr().out, "\n".join(provider_for(topology).plan(PlanOptions()).lines)]
    assert ("times the CPU time" in texts[0]) == (key != P256)
    now = datetime.now(UTC)
    try:
        texts.append(check_certificate(topology, bundle, tmp_path, Broadcast("quiz", *[now] * 4, topology.timed[0])))
    except Warned as warned:
        texts.append(str(warned))
    assert [bool(re.search(warning or "cold crowd", text)) for text in texts] == [bool(warning)] * 3


def test_a_plan_needs_no_access_to_the_certificate(tmp_path):
    topology = with_audience(10_000)
    assert check_stored_key(topology) == ("ECDSA P-256", [])
    assert run("set", "leaf.pem", "issuer.pem", "leaf.key") == 0
    (tmp_path / "home/keys/given.key").unlink()
    _, [line] = check_stored_key(topology)
    assert line.startswith("the certificate cannot be read, so a key of ECDSA P-256 is assumed")
