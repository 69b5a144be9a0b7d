"""The endpoint and access of each bucket that has had backups. The store records them, because a topology changes.

Two servers may have the same address. The one that is not in use is then called ADDRESS@ENDPOINT, or ADDRESS@aws.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence

import msgspec

from primetime.data.archive.places import Bucket, BucketAccess, Destination, NotListable, open_destination
from primetime.data.storage.hbase import Hbase
from primetime.data.storage.tables import erasures
from primetime.data.storage.tables.forgotten import TABLE
from primetime.drivers.aws.regions import parse_url

AccessKey = tuple[str, str] | None  # ID and secret; None for this machine's own credentials
_ROW = b"endpoints:"
_CELL = b"list"
_AMAZON = "aws"
_FULL_NAME = re.compile(rf"(s3://.+?)/?@(?:{_AMAZON}|(https?://[^/@]+))")


class Location(msgspec.Struct, frozen=True):
    """A bucket on a server."""

    to: str
    region: str = ""
    endpoint: str = ""
    kms_key: str = ""
    has_keys: bool = False  # whether it takes the secret backup_aws_keys
    server: str = ""  # the HOST:PORT that has answered

    @property
    def full_name(self) -> str:
        return f"{self.to}@{self.endpoint.rstrip('/') or _AMAZON}"

    def covers(self, other: Location) -> bool:
        """Whether `other` is the same place, also if it was reached through AWS_ENDPOINT_URL."""
        if self.to == other.to and self.endpoint and not other.endpoint:
            server = parse_url(self.endpoint)
            return other.server == f"{server.host}:{server.port}"
        return self.full_name == other.full_name

    def open(self, keys: Sequence[AccessKey]) -> Destination:
        """Open it with the first key that it accepts, or raise the error of the last one."""
        from primetime.drivers.aws.errors import (
            CredentialsRefused,
            NoCredentials,  # imported late: slow
        )

        try:
            return open_destination(self.to, self.region, access=BucketAccess(self.endpoint, self.kms_key, keys[0]))
        except (NoCredentials, CredentialsRefused, NotListable):
            if len(keys) == 1:
                raise
        return self.open(keys[1:])


def parse(name: str) -> Location | None:
    """The location in a name that has its endpoint."""
    match = _FULL_NAME.fullmatch(name)
    return Location(match[1], endpoint=match[2] or "", has_keys=bool(match[2])) if match else None


def address_of(name: str) -> str:
    location = parse(name)
    return location.to if location else name


def by_name(locations: Iterable[Location]) -> dict[str, Location]:
    """Name each place once. The first one with an address gets that as its name, and later ones their full name."""
    named = dict[str, Location]()
    for location in locations:
        if not any(known.covers(location) for known in named.values()):
            name = location.full_name if location.to in named else location.to
            named[name] = location
    return named


def of_bucket(bucket: Bucket, address: str) -> Location:
    access = bucket.access
    return Location(address, bucket.region, access.endpoint, access.kms_key, bool(access.keys), bucket.server)


def read(hbase: Hbase, address: str) -> list[Location]:
    """The servers with backups at this address, the last one used first. Versions up to 0.6.0 recorded none."""
    content = hbase.get(TABLE, _ROW + address.encode()).get(_CELL, b"[]")
    return msgspec.json.decode(content, type=list[Location])


def is_new_server(hbase: Hbase, location: Location) -> bool:
    """Whether only other servers have had backups at its address."""
    known = read(hbase, location.to)
    return bool(known) and not any(map(location.covers, known))


def record(hbase: Hbase, location: Location) -> None:
    known = read(hbase, location.to)
    if any(other.has_keys and location.covers(other) for other in known):  # also if one caller has used other keys
        location = msgspec.structs.replace(location, has_keys=True)
    if known[:1] != [location]:
        _write(hbase, location.to, list(by_name([location, *known]).values()))


def remove(hbase: Hbase, location: Location) -> None:
    """Forget a server, and with the last one its address."""
    known = read(hbase, location.to)
    others = [other for other in known if not location.covers(other)]
    if not others and location.to in erasures.places(hbase):
        erasures.remove_place(hbase, location.to)
    if others != known:
        _write(hbase, location.to, others)


def _write(hbase: Hbase, address: str, locations: list[Location]) -> None:
    erasures.overwrite(hbase, _ROW + address.encode(), _CELL, msgspec.json.encode(locations))
