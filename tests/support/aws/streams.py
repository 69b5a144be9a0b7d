"""A consumer of streams that shares no code with primetime: AWS's own client and reader of aggregated records."""

import random
import threading
from base64 import b64decode
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any
from unittest import mock

import boto3
from aws_kinesis_agg.deaggregator import iter_deaggregate_records
from moto.kinesis.models import KinesisBackend

from primetime.data.storage.receipts import unwrap
from tests.support.aws.moto_server import REGION, Moto


def client(moto: Moto) -> Any:
    """boto3's."""
    return boto3.client(
        "kinesis", endpoint_url=moto.url, region_name=REGION, aws_access_key_id="test", aws_secret_access_key="test"
    )


def make_stream(moto: Moto, name: str, shards: int = 4) -> Any:
    """An empty stream; boto3's client."""
    made = client(moto)
    made.create_stream(StreamName=name, ShardCount=shards)
    return made


def consumed(streams: Any, name: str) -> list[bytes]:
    """Every event that a stream has, each as often as it is there, and without its receipt."""
    return list(map(unwrap, consumed_lines(streams, name)))


def consumed_lines(streams: Any, name: str) -> list[bytes]:
    found = []
    for shard in streams.list_shards(StreamName=name)["Shards"]:
        asked = {"StreamName": name, "ShardId": shard["ShardId"], "ShardIteratorType": "TRIM_HORIZON"}
        iterator = streams.get_shard_iterator(**asked)["ShardIterator"]
        while records := (page := streams.get_records(ShardIterator=iterator, Limit=1000))["Records"]:
            found += [_data(each) for each in iter_deaggregate_records(records, "Boto3")]
            iterator = page["NextShardIterator"]
    return found


def _data(record: Any) -> bytes:
    """Decode a record. AWS's reader returns aggregated records in base64, and others unchanged."""
    data = record["kinesis"]["data"]
    return b64decode(data) if record["kinesis"].get("aggregated") else bytes(data)


@contextmanager
def throttled(share: float, seed: int = 1) -> Iterator[list[int]]:
    """A stream with too few shards: it refuses a share of the records, and now and then a call. Yields how many.

    One call at a time: of two at once moto gives two records one sequence number, and loses the first.
    """
    puts, chance, refused, turn = KinesisBackend.put_records, random.Random(seed), [0], threading.Lock()

    def put(self: KinesisBackend, stream_arn: str, stream_name: str, records: list[Any]) -> dict[str, Any]:
        with turn:
            return some(self, stream_arn, stream_name, records)

    def some(self: KinesisBackend, stream_arn: str, stream_name: str, records: list[Any]) -> dict[str, Any]:
        taken = [chance.random() >= share for _ in records]
        refused[0] += taken.count(False)
        answers = iter(
            puts(self, stream_arn, stream_name, [r for r, yes in zip(records, taken, strict=True) if yes])["Records"]
        )
        why = {"ErrorCode": "ProvisionedThroughputExceededException", "ErrorMessage": "Rate exceeded for shard"}
        return {"FailedRecordCount": taken.count(False), "Records": [next(answers) if yes else why for yes in taken]}

    with mock.patch.object(KinesisBackend, "put_records", put):
        yield refused
