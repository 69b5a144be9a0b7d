"""Scheduled backups: `backup: {to: s3://BUCKET/PREFIX, every: 1d}`. They run on the hosts of HBase's masters."""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Any

from primetime.core.errors import Problem
from primetime.core.parsing.quantities import seconds
from primetime.data.archive.places import bucket_of
from primetime.drivers.aws.regions import REGION, is_at_aws
from primetime.topology.ec2.account import KMS_KEY
from primetime.topology.parsing import values
from primetime.topology.parsing.validate_values import DeclaredGroup
from primetime.topology.parsing.values import Place
from primetime.topology.parsing.yaml_source import Source

ROLE = "backup"
OWN_BUCKET = re.compile(r"primetime-.+-[0-9a-f]{12}")  # ec2_names.bucket and ec2_names.app_bucket


def declared_in(data: Any) -> Any:
    """The value of the key. Empty without it, and for `backup: none`. The file need not be valid."""
    declared = data.get("backup", {}) if isinstance(data, dict) else {}
    return {} if declared == values.NONE else declared


def roles(data: Any) -> set[str]:
    """The role that follows from the key. The file need not be valid."""
    return {ROLE} if declared_in(data) else set()


def settings(data: dict[str, Any]) -> dict[str, Any]:
    """The role's settings that follow from a validated file."""
    declared = declared_in(data)
    if not declared:
        return {}
    present, *others = (location(data, each) for each in (declared, *declared.get("earlier", ())))
    earlier = [each for each in others if (each["to"], each["endpoint"]) != (present["to"], present["endpoint"])]
    return {
        "backup_to": present["to"],
        "backup_every_s": round(seconds(declared["every"])),
        "backup_region": present["region"],
        "backup_keys": "given" if present["has_keys"] else "role",
        **({"backup_earlier": earlier} if earlier else {}),
        **{f"backup_{key}": declared[key] for key in ("keep", "keep_days", "endpoint", "kms_key") if key in declared},
    }


def location(data: dict[str, Any], declared: dict[str, Any]) -> dict[str, Any]:
    """The fields of backup.locations.Location. Only AWS itself accepts the role of an EC2 host."""
    is_at_amazon = "endpoint" not in declared or is_at_aws(declared["endpoint"])
    region = data.get("region", "") if is_at_amazon else "us-east-1"  # the default of other S3 servers
    return {
        "to": declared["to"].rstrip("/"),
        "region": declared.get("region", region),
        **{key: declared.get(key, "") for key in ("endpoint", "kms_key")},
        "has_keys": not (data["provider"] == "ec2" and is_at_amazon),
    }


def _destination(place: Place) -> Iterator[Problem]:
    bucket = bucket_of(place.value)
    if bucket is None:
        yield place.wrong("write s3://BUCKET/PREFIX; a folder on a host would be lost with the cluster")
    elif OWN_BUCKET.fullmatch(bucket[0]):
        yield place.wrong("`down` deletes the buckets that primetime creates, so create another one")
    elif not re.fullmatch(r"[\w./=-]*", bucket[1]):
        yield place.wrong("use only letters, digits and . _ - = / in the prefix")


def _region(place: Place) -> Iterator[Problem]:
    """Only other S3 servers have regions of any name, and S3 takes a KMS key only from the bucket's region."""
    region, key = (place.value.get(name) for name in ("region", "kms_key"))
    if not isinstance(region, str):
        return
    if "endpoint" not in place.value and not REGION.fullmatch(region):
        yield place.child("region").wrong(KEYS["region"].hint)
    elif re.fullmatch(KMS_KEY, str(key)) and key.split(":")[3] != region:
        yield place.child("kms_key").wrong(f"choose a key in the bucket's region, {region}")


KEYS = {
    "to": values.text("write s3://BUCKET/PREFIX").then(_destination).required(),
    # the timer starts a run every 15 minutes
    "every": values.duration("15m", "7d", "6h").where(lambda value: str(value)[-1].isalpha()).required(),
    "region": values.text("write the bucket's region, for example eu-central-1", r"[A-Za-z0-9][A-Za-z0-9_-]*"),
    "endpoint": values.endpoint("https://s3.example.org:9000"),
    "kms_key": values.text("write the ARN of a KMS key, not of an alias", KMS_KEY),
    "keep": values.whole(1),
    "keep_days": values.whole(0),
}
_EARLIER = values.record(
    {key: KEYS[key] for key in ("to", "region", "endpoint", "kms_key")}, "write {to: s3://BUCKET/PREFIX}"
)
KEYS["earlier"] = values.list_of(_EARLIER.then(_region), "write [{to: s3://BUCKET/PREFIX}]", "an earlier place")
VALUE = values.or_none(values.record(KEYS, "write {to: s3://BUCKET/PREFIX, every: 1d}").then(_region))


def fits(source: Source, groups: list[DeclaredGroup]) -> Iterator[Problem]:
    """Problems between the key and the groups."""
    declared = {role for group in groups for role in group.roles}
    if declared_in(source.data) and not {"hbase/master", "hbase/thrift"} <= declared:
        yield Problem(
            f"{source.key('backup')}: there is no store to back up", "add hbase/master and hbase/thrift, or remove it"
        )
