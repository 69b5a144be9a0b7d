"""Checks of moto, beyond running and listening."""

import json
import urllib.request

from primetime.core import http_client
from primetime.core.waiting import scale_by_load
from primetime.verify import LiveNode
from primetime.verify.host import Host
from roles.moto.settings import Moto

GROUP = "moto"
DECLARED = "/etc/primetime/moto/declared.json"
LIST_QUEUES = {  # moto reads the service's name from the signature
    "X-Amz-Target": "AmazonSQS.ListQueues",
    "Content-Type": "application/x-amz-json-1.0",
    "Authorization": "AWS4-HMAC-SHA256 Credential=local/20260101/us-east-1/sqs/aws4_request",
}


def _request(node: LiveNode, path: str, body: bytes | None = None, headers: dict[str, str] | None = None) -> bytes:
    where = f"http://{node.address}:{node.settings(Moto).port}{path}"
    with http_client.urlopen(urllib.request.Request(where, body, headers or {}), timeout=scale_by_load(10)) as answer:
        return bytes(answer.read())


def test_has_every_queue_of_the_app(host: Host, node: LiveNode) -> None:
    wanted = json.loads(host.file(DECLARED).content_string)["queues"]
    queue_urls = json.loads(_request(node, "/", b"{}", LIST_QUEUES)).get("QueueUrls", [])
    assert set(wanted) - {url.rpartition("/")[2] for url in queue_urls} == set()


def test_has_every_bucket_of_the_app(host: Host, node: LiveNode) -> None:
    for bucket in json.loads(host.file(DECLARED).content_string)["buckets"]:
        assert b"ListBucketResult" in _request(node, f"/{bucket}"), f"bucket {bucket} is missing"
