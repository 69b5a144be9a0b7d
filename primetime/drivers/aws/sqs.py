"""Driver for Amazon SQS: queues and messages. libcloud has no driver for it."""

from __future__ import annotations

import json
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from libcloud.common.base import BaseDriver

from primetime.drivers.aws.connection import AwsDriver
from primetime.drivers.aws.errors import NotFound

RETENTION_S = 14 * 86400  # the longest that SQS keeps a message


@dataclass(frozen=True)
class Message:
    """A received message. `receipt` is valid until the message becomes visible again; `tries` includes this time."""

    id: str
    body: str
    receipt: str
    tries: int


class QueuesDriver(AwsDriver, BaseDriver):  # type: ignore[misc]
    """SQS in one region. Queues are identified by their URLs."""

    name = "Amazon SQS"
    service = "sqs"

    def create_queue(
        self, name: str, visible_after_s: int, tags: Mapping[str, str], tries: int = 0, dead_letters: str = ""
    ) -> str:
        """Create a queue; returns its URL. After `tries` receipts, a message goes to the queue with the ARN
        `dead_letters`.

        AlreadyExists if a queue of this name has other attributes.
        """
        attributes = _attributes(visible_after_s, tries, dead_letters)
        made = self.connection.invoke("CreateQueue", QueueName=name, Attributes=attributes, tags=dict(tags) or None)
        return str(made["QueueUrl"])

    def change_queue(self, url: str, visible_after_s: int, tries: int = 0, dead_letters: str = "") -> None:
        self.connection.invoke(
            "SetQueueAttributes", QueueUrl=url, Attributes=_attributes(visible_after_s, tries, dead_letters)
        )

    def delete_queue(self, url: str) -> None:
        """Delete a queue with its messages."""
        self.connection.invoke("DeleteQueue", QueueUrl=url)

    def find_queue(self, name: str) -> str | None:
        """The URL of a queue of this account; None if there is none of this name."""
        try:
            return str(self.connection.invoke("GetQueueUrl", QueueName=name)["QueueUrl"])
        except NotFound:
            return None

    def list_queues(self, prefix: str) -> list[str]:
        """URLs of queues with this prefix. The list may lag a minute behind creations and deletions."""
        answer = self.connection.invoke("ListQueues", QueueNamePrefix=prefix, MaxResults=1000)
        return list(answer.get("QueueUrls") or [])

    def attributes(self, url: str) -> dict[str, str]:
        """All attributes of a queue, named as in SQS."""
        answer = self.connection.invoke("GetQueueAttributes", QueueUrl=url, AttributeNames=["All"])
        return dict(answer.get("Attributes") or {})

    def tags(self, url: str) -> dict[str, str]:
        return dict(self.connection.invoke("ListQueueTags", QueueUrl=url).get("Tags") or {})

    def send(self, url: str, body: str) -> None:
        self.connection.invoke("SendMessage", QueueUrl=url, MessageBody=body)

    def receive(self, url: str, wait_s: int, hidden_s: int) -> Message | None:
        """Wait for the next message, which is then hidden from other readers for `hidden_s`."""
        answer = self.connection.invoke(
            "ReceiveMessage",
            QueueUrl=url,
            MaxNumberOfMessages=1,
            WaitTimeSeconds=wait_s,
            VisibilityTimeout=hidden_s,
            AttributeNames=["ApproximateReceiveCount"],
        )
        return next((_message(each) for each in answer.get("Messages") or []), None)

    def hide(self, url: str, receipt: str, for_s: int) -> None:
        """Hide a message for this long from now on; 0 makes it visible. NotFound if it had already become visible."""
        self.connection.invoke("ChangeMessageVisibility", QueueUrl=url, ReceiptHandle=receipt, VisibilityTimeout=for_s)

    def delete_message(self, url: str, receipt: str) -> None:
        self.connection.invoke("DeleteMessage", QueueUrl=url, ReceiptHandle=receipt)


def _attributes(visible_after_s: int, tries: int, dead_letters: str) -> dict[str, str]:
    redrive = {"deadLetterTargetArn": dead_letters, "maxReceiveCount": tries}
    return {
        "VisibilityTimeout": str(visible_after_s),
        "MessageRetentionPeriod": str(RETENTION_S),
        **({"RedrivePolicy": json.dumps(redrive)} if dead_letters else {}),
    }


def _message(plain: Mapping[str, Any]) -> Message:
    tries = (plain.get("Attributes") or {}).get("ApproximateReceiveCount", 1)
    return Message(plain["MessageId"], plain["Body"], plain["ReceiptHandle"], int(tries))
