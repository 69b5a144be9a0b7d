"""Driver for Amazon Route 53: public zones and their records.

libcloud's driver signs with a scheme that AWS no longer documents, and does not tell private zones from public ones.
"""

from __future__ import annotations

import html
import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Any

from libcloud.common.base import BaseDriver

from primetime.drivers.aws.connection import AwsConnection, AwsDriver
from primetime.drivers.aws.errors import AwsError, Refusal

TTL_S = 60
_INVALID_BATCH = "InvalidChangeBatch"
_POSITION = ("RecordName", "RecordType", "RecordIdentifier")


@dataclass(frozen=True)
class Zone:
    """A public hosted zone. `name` has no final dot."""

    id: str
    name: str


@dataclass(frozen=True)
class Alias:
    """The target of an alias record: its host name, and the zone of that name."""

    name: str
    zone: str
    evaluates_health: bool = False


@dataclass(frozen=True)
class Record:
    """All values of one name and type, or an alias. `variant` identifies one of several weighted or regional sets."""

    name: str
    type: str
    values: tuple[str, ...] = ()
    ttl_s: int = TTL_S
    alias: Alias | None = None
    variant: str = ""


def text_record(name: str, text: str) -> Record:
    """A TXT record. `text` has at most 255 characters, and neither quotes nor backslashes."""
    return Record(host_name(name), "TXT", (f'"{text}"',))


def host_name(name: str) -> str:
    """A name in the form in which names are compared: lower case, no final dot."""
    return name.lower().rstrip(".")


class Route53Connection(AwsConnection):
    def error_for(self, refusal: Refusal, response: Any) -> AwsError:
        """A refused batch of changes may have a format of its own, in which botocore finds no code."""
        if f"<{_INVALID_BATCH}" in response.text:
            messages = re.findall(r"<Message>(.*?)</Message>", response.text, re.DOTALL)
            refusal = replace(refusal, code=_INVALID_BATCH, message=html.unescape("; ".join(messages)))
        return super().error_for(refusal, response)


class Route53Driver(AwsDriver, BaseDriver):  # type: ignore[misc]
    """Route 53, which is one service for all regions of a partition."""

    name = "Amazon Route 53"
    connectionCls = Route53Connection
    service = "route53"

    def zones_of(self, name: str) -> list[Zone]:
        """The public zones with the longest name that contains `name`. An account can have several of one name."""
        fitting = [zone for zone in self._public_zones() if f".{host_name(name)}".endswith(f".{zone.name}")]
        longest = max((len(zone.name) for zone in fitting), default=0)
        return [zone for zone in fitting if len(zone.name) == longest]

    def records(self, zone: Zone, name: str) -> list[Record]:
        """The records of exactly this name, of all types."""
        name = host_name(name)
        records: list[Record] = []
        start = {"StartRecordName": f"{name}."}
        # a list begins at the name, and goes on to the zone's end
        while host_name(start.get("StartRecordName", "")) == name:
            page = self.connection.first_page("ListResourceRecordSets", HostedZoneId=zone.id, MaxItems="20", **start)
            records += map(_record, page["ResourceRecordSets"])
            start = {f"Start{part}": page[f"Next{part}"] for part in _POSITION if page.get(f"Next{part}")}
        return [record for record in records if record.name == name]

    def change(self, zone: Zone, upsert: Sequence[Record] = (), delete: Sequence[Record] = ()) -> None:
        """Delete records and create or replace others, all or nothing. A deleted record must have all its values."""
        changes = [*(_change("DELETE", each) for each in delete), *(_change("UPSERT", each) for each in upsert)]
        try:
            self.connection.invoke("ChangeResourceRecordSets", HostedZoneId=zone.id, ChangeBatch={"Changes": changes})
        except AwsError as error:  # a retry after a lost answer finds nothing to delete
            if error.code != _INVALID_BATCH or not delete or not self._is_done(zone, upsert, delete):
                raise

    def _is_done(self, zone: Zone, upsert: Sequence[Record], delete: Sequence[Record]) -> bool:
        names = {record.name for record in (*upsert, *delete)}
        existing = {record for name in names for record in self.records(zone, name)}
        return existing.issuperset(upsert) and existing.isdisjoint(delete)

    def _public_zones(self) -> Iterator[Zone]:
        for each in self.connection.invoke("ListHostedZones")["HostedZones"]:
            if not each.get("Config", {}).get("PrivateZone"):
                yield Zone(each["Id"].rpartition("/")[2], host_name(each["Name"]))


def _record(plain: Mapping[str, Any]) -> Record:
    alias = None
    if target := plain.get("AliasTarget"):
        alias = Alias(host_name(target["DNSName"]), target["HostedZoneId"], target["EvaluateTargetHealth"])
    values = tuple(each["Value"] for each in plain.get("ResourceRecords", ()))
    variant = plain.get("SetIdentifier", "")
    return Record(host_name(plain["Name"]), plain["Type"], values, plain.get("TTL", TTL_S), alias, variant)


def _change(action: str, record: Record) -> dict[str, Any]:
    content: dict[str, Any] = {"TTL": record.ttl_s, "ResourceRecords": [{"Value": each} for each in record.values]}
    if alias := record.alias:
        target = {"HostedZoneId": alias.zone, "DNSName": alias.name, "EvaluateTargetHealth": alias.evaluates_health}
        content = {"AliasTarget": target}
    return {"Action": action, "ResourceRecordSet": {"Name": record.name, "Type": record.type, **content}}
