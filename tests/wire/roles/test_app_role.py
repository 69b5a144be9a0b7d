"""An app gets its bucket, but not the certificate's key, from the role proxy. Every server is on loopback."""

import json
import runpy
import threading
from contextlib import contextmanager

import boto3
import pytest
import yaml
from botocore.auth import SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials
from botocore.exceptions import ClientError
from botocore.utils import InstanceMetadataFetcher

from primetime.core.paths import REPO
from primetime.drivers.aws.metadata import Metadata
from primetime.topology import parse
from primetime.topology.ec2 import app_role
from primetime.topology.ec2 import names as ec2_names
from tests.support.aws.account import OPERATOR, TEXT
from tests.support.aws.metadata_server import metadata_server
from tests.support.aws.moto_server import REGION

PROGRAM = runpy.run_path(str(REPO / "primetime/agents/standalone/app/role_proxy.py"))
KEY = "/primetime/evening/collector_certificate"


def text(buckets=("pictures",)):
    document = yaml.safe_load(TEXT)
    web = {"roles": ["app/web"], "size": "c6i.large", "memory_mb": 2048, "cores": 2, "min": 1, "max": 2}
    document["groups"] = {"collector": document["groups"]["collector"], "web": web}
    app = {"name": "page", "source": "page", "names": ["play.example.org"], "buckets": list(buckets)}
    return yaml.safe_dump(document | {"app": app, "settings": {"collector_certificate": "given"}})


@contextmanager
def role_proxy(account, topology):
    services, instance = account.as_instance(topology, "web")
    config = {"port": 0, "region": REGION, "sts": account.proxy.url}
    config["role"] = app_role.role_arn(topology, "web", services.account)
    config["policy"] = app_role.session_policy(topology, "web", services.account)
    keys = {"AccessKeyId": instance, "SecretAccessKey": "s", "Token": "t", "Expiration": "2099-01-01T00:00:00Z"}
    with metadata_server() as metadata, PROGRAM["RoleProxy"](config | {"metadata": metadata.url}) as proxy:
        metadata.paths |= {"instance-id": instance, f"iam/security-credentials/{proxy.role}": json.dumps(keys)}
        metadata.paths["identity-credentials/ec2/info"] = "of the host"
        proxy.url = f"http://127.0.0.1:{proxy.server_port}"
        threading.Thread(target=proxy.serve_forever, args=(0.01,), daemon=True).start()
        try:
            yield proxy
        finally:
            proxy.shutdown()


def client(service, account, proxy):
    keys = InstanceMetadataFetcher(timeout=60, base_url=proxy.url, env={}).retrieve_iam_role_credentials()
    session = boto3.Session(keys["access_key"], keys["secret_key"], keys["token"], REGION)
    return session.client(service, endpoint_url=account.proxy.url)


@pytest.mark.release
def test_the_app_has_its_bucket_but_not_the_key(account):
    topology = account.up(text())
    bucket = ec2_names.app_bucket("evening", "pictures", REGION, account.as_user(OPERATOR).account)
    with role_proxy(account, topology) as proxy:
        assert proxy.renew()
        assert client("s3", account, proxy).list_objects_v2(Bucket=bucket)["KeyCount"] == 0
        with pytest.raises(ClientError, match="AccessDenied"):
            client("ssm", account, proxy).get_parameter(Name=KEY)
        with pytest.raises(ClientError, match="AccessDenied"):
            client("sts", account, proxy).assume_role(RoleArn=proxy.config["role"], RoleSessionName="again")
        metadata = Metadata({"AWS_EC2_METADATA_SERVICE_ENDPOINT": proxy.url})  # as the message service asks
        assert metadata.get("instance-id").startswith("i-") and metadata.get("identity-credentials/ec2/info") is None
        assert PROGRAM["fetch"]("GET", proxy.url + PROGRAM["CREDENTIALS"] + proxy.role, {})[1] == b""  # no token
        role = f"iam/security-credentials/{proxy.role}"
        session, account.proxy.faults = metadata.get(role), lambda _: "throttled"
        assert not proxy.renew() and metadata.get(role) == session and "AccessKeyId" in session


@pytest.mark.release
def test_if_aws_denies_the_session_the_app_gets_no_credentials(account):
    account.up(text(buckets=()))
    with role_proxy(account, account.declare(text())) as proxy:
        assert not proxy.renew() and not proxy.credentials
        account.up(text())
        assert proxy.renew()


def test_only_hosts_with_both_the_app_and_the_key_get_the_proxy():
    assert app_role.limited_groups(parse(text(), "t.yml")) == ["web"]
    assert app_role.limited_groups(unused := parse(text(buckets=()), "t.yml")) == []
    assert app_role.is_unreachable(unused)


def test_the_signature_is_that_of_botocore():
    url, keys = "https://sts.example.org", {"AccessKeyId": "key", "SecretAccessKey": "secret", "Token": "token"}
    headers = PROGRAM["sign"](url, REGION, b"Action=AssumeRole", keys)
    ours, signer = headers.pop("authorization"), SigV4Auth(Credentials(*keys.values()), "sts", REGION)
    request = AWSRequest("POST", url, headers, b"Action=AssumeRole")
    request.context["timestamp"] = headers["x-amz-date"]
    assert ours.endswith(signer.signature(signer.string_to_sign(request, signer.canonical_request(request)), request))
