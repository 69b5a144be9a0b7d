"""Clients of outside services trust the site's authority, and name a refused certificate without a retry."""

import os
import ssl
import subprocess
from functools import partial

import pytest
from libcloud.common.base import Connection
from libcloud.dns.drivers.cloudflare import CloudFlareDNSDriver

from primetime.certificates import dns
from primetime.core import notices, tls
from primetime.core.errors import PrimetimeError
from primetime.data.archive.places import BucketAccess, open_destination
from primetime.drivers.aws import credentials
from primetime.drivers.aws.ssm_parameters import ParametersDriver
from roles.jenkins import plugins, repository
from tests.support.aws.bucket_server import HOME, NAME, bucket_server
from tests.support.aws.pauses import pause_with


@pytest.fixture(scope="module")
def company(tmp_path_factory):
    """A folder with a root that lacks keyUsage, as older ones do, and a server's certificate."""
    folder = tmp_path_factory.mktemp("company")
    (folder / "roots").mkdir()
    new = "req -config /dev/null -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes"
    for command in (
        f"{new} -subj /CN=root -keyout root.key -out roots/root.pem -addext basicConstraints=CA:TRUE",
        f"{new} -subj /CN=s3 -keyout s3.key -out s3.pem -CA roots/root.pem -CAkey root.key "
        "-addext subjectAltName=IP:127.0.0.1",
        "rehash roots",
    ):
        subprocess.run(["openssl", *command.split()], cwd=folder, check=True, capture_output=True)
    return folder


@pytest.fixture
def server(company, tmp_path, monkeypatch):
    for name in [name for name in os.environ if name.startswith("AWS_") or name in tls.VARIABLES]:
        monkeypatch.delenv(name)
    for name in ("AWS_CONFIG_FILE", "AWS_SHARED_CREDENTIALS_FILE"):
        monkeypatch.setenv(name, str(tmp_path / name))
    monkeypatch.setenv("AWS_EC2_METADATA_DISABLED", "true")
    pause_with(monkeypatch, lambda _: pytest.fail("a retry"))
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(company / "s3.pem", company / "s3.key")
    with bucket_server(context) as server:
        monkeypatch.setenv("AWS_ENDPOINT_URL", server.url)
        yield server


def write(url):
    open_destination(f"s3://{NAME}", HOME, access=BucketAccess(url, keys=("id", "secret"))).write("a", b"events")


@pytest.mark.parametrize("source", ["system", "profile", "AWS_CA_BUNDLE", *tls.VARIABLES])
def test_each_way_to_configure_an_authority_counts(server, company, monkeypatch, tmp_path, source):
    root = company / "roots" / "root.pem"
    if source == "system":
        monkeypatch.setattr(tls, "SYSTEM_STORES", (str(root),))
    elif source == "profile":
        (tmp_path / "AWS_CONFIG_FILE").write_text(f"[default]\nca_bundle = {root}\n")
    else:
        monkeypatch.setenv(source, str(root.parent if source.endswith("DIR") else root))
    write(server.url)
    assert server.objects == {"a": b"events"}


def test_a_certificate_for_another_name_is_refused(server, company, monkeypatch):
    monkeypatch.setenv("SSL_CERT_DIR", str(company / "roots"))
    with pytest.raises(PrimetimeError, match=r"certificate of localhost:\d+ was refused \(Hostname.*use a name"):
        write(server.url.replace("127.0.0.1", "localhost"))


@pytest.mark.parametrize("client", ["s3", "aws", "login", "dns", "plugin", "key"])
def test_each_client_names_an_unknown_authority_until_it_is_trusted(server, company, monkeypatch, tmp_path, client):
    requests = []
    server.answer = lambda request: (
        requests.append(request.rfile.read(int(request.headers["Content-Length"] or 0)))
        or (400, b'{"errors": [{"code": 1, "message": "no"}]}')
    )
    (tmp_path / "token").write_text("a token")
    identity = {
        "AWS_WEB_IDENTITY_TOKEN_FILE": str(tmp_path / "token"),
        "AWS_ROLE_ARN": "arn:aws:iam::123456789012:role/ci",
    }
    for name, value in identity.items():
        monkeypatch.setenv(name, value)
    local_dns = partial(CloudFlareDNSDriver, host="127.0.0.1", port=int(server.url.rpartition(":")[2]))
    monkeypatch.setattr(dns, "get_driver", lambda _: local_dns)
    monkeypatch.setattr(Connection, "conn_class", Connection.conn_class)  # restored afterwards
    call = {
        "s3": lambda: write(server.url),
        "aws": lambda: ParametersDriver("id", "secret", region=HOME).get_parameter("/a"),
        "login": credentials.find,
        "dns": lambda: dns.records("cloudflare", {dns.KEY: "key"}).remove("a.example.org", "text"),
        "plugin": lambda: plugins._cached(plugins.Plugin("git", "1", "0" * 64), server.url, tmp_path),
        "key": lambda: repository._download(server.url),
    }[client]
    with pytest.raises(PrimetimeError, match=r"unable to get local issuer certificate.*update-ca-certificates"):
        call()
    assert not requests
    monkeypatch.setattr(tls, "SYSTEM_STORES", (str(company / "roots" / "root.pem"),))
    with pytest.raises(PrimetimeError):  # the server's own refusal
        call()
    assert requests


@pytest.mark.parametrize(("name", "reason"), [("missing.pem", "No such file"), ("root.key", "not in PEM format")])
def test_an_unusable_file_is_named(company, monkeypatch, name, reason):
    monkeypatch.setattr(notices, "send", (sent := []).append)
    assert tls.context(str(company / name)).get_ca_certs()
    assert reason in sent[-1]
