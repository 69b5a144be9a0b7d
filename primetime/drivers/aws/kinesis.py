"""Driver for Kinesis Data Streams: put records, and read them from shards. libcloud has no driver for it."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any

from libcloud.common.base import BaseDriver

from primetime.drivers.aws.connection import AwsConnection, AwsDriver
from primetime.drivers.aws.errors import Refusal

_CALLS = 100  # remembered calls; the list must not grow in a daemon that runs for months


class StreamsConnection(AwsConnection):
    """Calls are not retried here: the daemons that use it retry themselves, so that they can stop and report."""

    budget_s = 0.0


@dataclass(frozen=True)
class Page:
    """Some records of a shard, oldest first, and the position after them."""

    records: list[bytes]
    last: str  # sequence number of the last record; empty without records
    following: str  # iterator of the next page; empty at the end of a closed shard
    behind_ms: int


@dataclass(frozen=True)
class Shard:
    parents: tuple[str, ...]
    end: str  # its last sequence number; empty while it is open


class StreamsDriver(AwsDriver, BaseDriver):  # type: ignore[misc]
    """The streams of one region."""

    name = "Amazon Kinesis Data Streams"
    connectionCls = StreamsConnection
    service = "kinesis"

    def put_records(self, stream: str, records: Sequence[tuple[str, bytes]]) -> list[Refusal | None]:
        """Put (key, data) into a stream. Returns an entry for each record: None, or why it was refused."""
        given = [{"PartitionKey": key, "Data": data} for key, data in records]
        answers = self._invoke("PutRecords", StreamName=stream, Records=given)["Records"]
        return [
            Refusal(each["ErrorCode"], each.get("ErrorMessage") or "", "kinesis:PutRecords")
            if each.get("ErrorCode")
            else None
            for each in answers
        ]

    def list_shards(self, stream: str) -> dict[str, Shard]:
        """Every shard that still has records, by its name."""
        shards, token = dict[str, Shard](), None
        while True:
            asked = {"NextToken": token} if token else {"StreamName": stream}  # botocore's paginator would send both
            page = self._invoke("ListShards", **asked)
            for each in page["Shards"]:
                parents = (each.get("ParentShardId"), each.get("AdjacentParentShardId"))
                end = each["SequenceNumberRange"].get("EndingSequenceNumber")
                shards[each["ShardId"]] = Shard(tuple(filter(None, parents)), "" if end is None else str(end))
            if not (token := page.get("NextToken")):
                return shards

    def iterator(self, stream: str, shard: str, after: str = "") -> str:
        """An iterator after a sequence number of a shard, or at its oldest record."""
        place = {"ShardIteratorType": "AFTER_SEQUENCE_NUMBER", "StartingSequenceNumber": after}
        asked = place if after else {"ShardIteratorType": "TRIM_HORIZON"}
        return str(self._invoke("GetShardIterator", StreamName=stream, ShardId=shard, **asked)["ShardIterator"])

    def get_records(self, iterator: str, most: int) -> Page:
        """The next records of a shard."""
        page = self._invoke("GetRecords", ShardIterator=iterator, Limit=most)
        records = page["Records"]
        return Page(
            [each["Data"] for each in records],
            str(records[-1]["SequenceNumber"]) if records else "",
            page.get("NextShardIterator") or "",
            int(page.get("MillisBehindLatest") or 0),
        )

    def _invoke(self, action: str, **values: Any) -> Any:
        del self.calls[:-_CALLS]
        return self.connection.first_page(action, **values)
