"""Packs values for a job. A bucket is opened again on the host, and never with the operator's own credentials."""

from __future__ import annotations

import io
import pickle
from dataclasses import replace
from hashlib import sha256
from pathlib import Path
from typing import Any

import msgspec

from primetime.core.errors import PrimetimeError
from primetime.data.archive.hadoop import Hadoop
from primetime.data.archive.places import Bucket, BucketAccess, Destination, Folder, open_destination
from primetime.drivers.aws import regions
from primetime.inventory import backup_places
from primetime.jobs.host_inventory import UnfitHost
from primetime.topology import Topology
from primetime.topology.ec2 import names as ec2_names

PROTOCOL = 5  # the host may have an older Python


class LocalPlace(Exception):
    """An argument is a place that only the control machine has."""


def pack(value: object, topology: Topology) -> bytes:
    """Raises LocalPlace, and UnfitHost for a bucket to which the hosts have no credentials."""

    class Packer(pickle.Pickler):
        def reducer_override(self, part: Any) -> Any:
            if isinstance(part, Folder | Hadoop):
                raise LocalPlace
            if isinstance(part, Bucket):
                return _open_bucket, (part.address, part.region, _access_of_hosts(part, topology), part.server)
            return (_make_path, (str(part),)) if isinstance(part, Path) else NotImplemented

    Packer(packed := io.BytesIO(), PROTOCOL).dump(value)
    return packed.getvalue()


def digest(value: object) -> str:
    """A name that is equal for equal values in any process, which a pickle is not."""

    def simplify(part: Any) -> Any:
        return (part.address, part.server) if isinstance(part, Bucket) else vars(part)

    return sha256(msgspec.msgpack.encode(value, enc_hook=simplify, order="deterministic")).hexdigest()[:32]


def _access_of_hosts(bucket: Bucket, topology: Topology) -> BucketAccess:
    if bucket.access.keys:  # these are the cluster's secret
        return bucket.access
    if access := backup_places.access_by_secret(topology, bucket):
        return replace(access, kms_key=bucket.access.kms_key)
    is_scheduled = any(
        f"{bucket.address}/".startswith(f"{to.rstrip('/')}/") for to in backup_places.scheduled_place(topology)
    )
    may_be_allowed = is_scheduled or not ec2_names.is_own_bucket(topology.name, bucket.name)
    if topology.instance_groups and may_be_allowed:  # by their role, or by the bucket's policy
        return bucket.access
    raise UnfitHost(f"the hosts have no credentials for {bucket.address}")


def _open_bucket(address: str, region: str, access: BucketAccess, server: str) -> Destination:
    own = regions.parse_url(access.endpoint) if access.endpoint else regions.endpoint("s3", region)
    servers = {server, f"{own.host}:{own.port}"}
    if len(servers) > 1 and not all(regions.is_at_aws(f"https://{each}") for each in servers):
        raise UnfitHost(f"its S3 server is not {server}")
    try:
        return open_destination(address, region, access=access)
    except PrimetimeError as error:
        raise UnfitHost(f"it cannot use {address} ({error.message})") from error


def _make_path(text: str) -> Path:
    """The module of Path depends on the version of Python."""
    return Path(text)
