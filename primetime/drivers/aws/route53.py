"""Driver for Amazon Route 53: public zones and their records.

libcloud's driver signs with a scheme that AWS no longer documents, and does not tell private zones from public ones.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any
from xml.etree import ElementTree

from libcloud.common.base import BaseDriver

from primetime.drivers.aws import query_protocol, regions
from primetime.drivers.aws.connection import AwsConnection, AwsDriver, AwsResponse
from primetime.drivers.aws.errors import AwsError

VERSION = "2013-04-01"
NAMESPACE = f"https://route53.amazonaws.com/doc/{VERSION}/"
TTL_S = 60
_INVALID_BATCH = "InvalidChangeBatch"
_NEXT_RECORD = {"NextRecordName": "name", "NextRecordType": "type", "NextRecordIdentifier": "identifier"}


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


class Route53Response(AwsResponse):
    """An answer with typed errors. A refused batch of changes may have a format of its own."""

    def _code_and_message(self) -> tuple[str, str]:
        try:
            document = query_protocol.in_namespace(ElementTree.XML(self.body), "")
        except ElementTree.ParseError:
            return super()._code_and_message()
        if document.tag == _INVALID_BATCH:
            return _INVALID_BATCH, "; ".join(each.text or "" for each in document.iter("Message"))
        return super()._code_and_message()


class Route53Connection(AwsConnection):
    """Route 53 has paths and XML documents instead of the query protocol."""

    service_name = "route53"
    version = VERSION
    responseCls = Route53Response

    def call(self, action: str, path: str, params: Mapping[str, str] | None = None, body: str = "") -> Any:
        """GET, or POST with a body. Returns the answer's root element, without namespaces."""
        return self._with_retries({"Action": action, "path": path, "params": params or {}, "body": body}).object

    def send(self, asked: dict[str, Any]) -> Any:
        path, request = f"/{VERSION}/{asked['path']}", super(AwsConnection, self).request
        if asked["body"]:
            return request(path, data=asked["body"], headers={"Content-Type": "application/xml"}, method="POST")
        return request(path, params=dict(asked["params"]))

    def add_default_params(self, params: dict[str, str]) -> dict[str, str]:
        return params  # the version is part of the path


class Route53Driver(AwsDriver, BaseDriver):  # type: ignore[misc]
    """Route 53, which is one service for all regions of a partition."""

    name = "Amazon Route 53"
    connectionCls = Route53Connection
    service = "route_53"  # as in AWS_ENDPOINT_URL_ROUTE_53

    def __init__(self, *args: Any, **kwargs: Any) -> None:
        """`region`: any region of the partition. Route 53's own region replaces it, because signatures require that."""
        region = kwargs.get("region") or regions.default_region() or "us-east-1"
        if not kwargs.get("host") and not regions.configured_url(self.service):
            kwargs["host"] = f"route53.{'us-gov.' if region.startswith('us-gov-') else ''}{regions.suffix(region)}"
        signed_in = "cn-northwest-1" if region.startswith("cn-") else regions.iam_region(region)
        super().__init__(*args, **{**kwargs, "region": signed_in})

    def zones_of(self, name: str) -> list[Zone]:
        """The public zones with the longest name that contains `name`. An account can have several of one name."""
        fitting = [zone for zone in self._public_zones() if f".{host_name(name)}".endswith(f".{zone.name}")]
        longest = max((len(zone.name) for zone in fitting), default=0)
        return [zone for zone in fitting if len(zone.name) == longest]

    def records(self, zone: Zone, name: str) -> list[Record]:
        """The records of exactly this name, of all types."""
        name = host_name(name)
        records: list[Record] = []
        start = {"name": f"{name}."}
        while host_name(start.get("name", "")) == name:  # a list begins at the name, and goes on to the zone's end
            page = self._call("ListResourceRecordSets", f"hostedzone/{zone.id}/rrset", {**start, "maxitems": "20"})
            records += [_record(element) for element in page.iterfind("ResourceRecordSets/ResourceRecordSet")]
            next_record = {parameter: page.findtext(tag) for tag, parameter in _NEXT_RECORD.items()}
            start = {parameter: value for parameter, value in next_record.items() if value}
        return [record for record in records if record.name == name]

    def change(self, zone: Zone, upsert: Sequence[Record] = (), delete: Sequence[Record] = ()) -> None:
        """Delete records and create or replace others, all or nothing. A deleted record must have all its values."""
        changes = [*(_change("DELETE", each) for each in delete), *(_change("UPSERT", each) for each in upsert)]
        request = _element("ChangeResourceRecordSetsRequest", [_element("ChangeBatch", [_element("Changes", changes)])])
        request.set("xmlns", NAMESPACE)
        body = ElementTree.tostring(request, "unicode")
        try:
            self._call("ChangeResourceRecordSets", f"hostedzone/{zone.id}/rrset/", body=body)
        except AwsError as error:  # a retry after a lost answer finds nothing to delete
            if error.code != _INVALID_BATCH or not delete or not self._is_done(zone, upsert, delete):
                raise

    def _is_done(self, zone: Zone, upsert: Sequence[Record], delete: Sequence[Record]) -> bool:
        names = {record.name for record in (*upsert, *delete)}
        existing = {record for name in names for record in self.records(zone, name)}
        return existing.issuperset(upsert) and existing.isdisjoint(delete)

    def _public_zones(self) -> Iterator[Zone]:
        start: dict[str, str] = {}
        while True:
            page = self._call("ListHostedZones", "hostedzone", start)
            for each in page.iterfind("HostedZones/HostedZone"):
                if each.findtext("Config/PrivateZone", "").lower() != "true":
                    yield Zone(each.findtext("Id", "").rpartition("/")[2], host_name(each.findtext("Name", "")))
            if not (marker := page.findtext("NextMarker")):
                return
            start = {"marker": marker}

    def _call(
        self, action: str, path: str, params: Mapping[str, str] | None = None, body: str = ""
    ) -> ElementTree.Element:
        answer: ElementTree.Element = self.connection.call(action, path, params, body)
        return answer


def _record(element: ElementTree.Element) -> Record:
    alias = None
    if (target := element.find("AliasTarget")) is not None:
        evaluates = target.findtext("EvaluateTargetHealth", "").lower() == "true"
        alias = Alias(host_name(target.findtext("DNSName", "")), target.findtext("HostedZoneId", ""), evaluates)
    return Record(
        host_name(element.findtext("Name", "")),
        element.findtext("Type", ""),
        tuple(each.text or "" for each in element.iterfind("ResourceRecords/ResourceRecord/Value")),
        int(element.findtext("TTL") or TTL_S),
        alias,
        element.findtext("SetIdentifier", ""),
    )


def _change(action: str, record: Record) -> ElementTree.Element:
    parts = [_element("Name", record.name), _element("Type", record.type)]
    if alias := record.alias:
        target = [_element("HostedZoneId", alias.zone), _element("DNSName", alias.name)]
        target.append(_element("EvaluateTargetHealth", str(alias.evaluates_health).lower()))
        parts.append(_element("AliasTarget", target))
    else:
        values = [_element("ResourceRecord", [_element("Value", each)]) for each in record.values]
        parts += [_element("TTL", str(record.ttl_s)), _element("ResourceRecords", values)]
    return _element("Change", [_element("Action", action), _element("ResourceRecordSet", parts)])


def _element(tag: str, content: str | Sequence[ElementTree.Element]) -> ElementTree.Element:
    element = ElementTree.Element(tag)
    if isinstance(content, str):
        element.text = content
    else:
        element.extend(content)
    return element
