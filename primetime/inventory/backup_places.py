"""A topology's backup places, as the control machine sees them."""

from __future__ import annotations

from contextlib import closing, suppress
from typing import TYPE_CHECKING

from msgspec.structs import replace

from primetime.core import notices
from primetime.core.errors import PrimetimeError
from primetime.data.archive.places import Bucket, BucketAccess, Destination, NotListable, bucket_of, open_destination
from primetime.data.backup import locations
from primetime.data.backup.locations import Location
from primetime.data.storage.hbase import Hbase
from primetime.data.storage.tables import erasures
from primetime.inventory import backup_keys
from primetime.inventory.clients.hbase import hbase_of
from primetime.inventory.live import live
from primetime.topology import Topology
from primetime.topology.secrets import access_key, earlier
from primetime.topology.secrets import topology as secrets

if TYPE_CHECKING:
    from primetime.data.backup.vault import Vault

AWS_KEYS = "backup_aws_keys"
LOOKUP_S = 10  # for asking the store about a place


def scheduled_place(topology: Topology) -> dict[str, str]:
    """The place of the scheduled backups, if there is one: address → region."""
    address = topology.settings.get("backup_to")
    return {address: topology.settings.get("backup_region", "")} if address else {}


def known_locations(topology: Topology, hbase: Hbase | None = None) -> dict[str, Location]:
    """By name: the topology's bucket, its earlier ones, and those that the store has recorded."""
    recorded: list[Location] = []
    if hbase:
        for address in erasures.places(hbase):
            recorded += locations.read(hbase, address)
    return locations.by_name(filter(None, (_present(topology), *earlier_locations(topology), *recorded)))


def earlier_locations(topology: Topology) -> list[Location]:
    return [Location(**fields) for fields in topology.settings.get("backup_earlier", ())]


def _present(topology: Topology) -> Location | None:
    settings = topology.settings
    fields = {key: settings.get(f"backup_{key}", "") for key in ("to", "region", "endpoint", "kms_key")}
    return Location(**fields, has_keys=settings.get("backup_keys") == "given") if fields["to"] else None


def find(known: dict[str, Location], name: str) -> Location | None:
    return known.get(name) or next((each for each in known.values() if each.full_name == name), None)


def open_place(topology: Topology, name: str, region: str, location: Location | None = None) -> Destination:
    """A place of backups. A bucket is reached as its hosts reach or reached it: same endpoint, keys and KMS key."""
    bucket, present = bucket_of(locations.address_of(name)), _present(topology)
    if bucket and (location := location or _look_up(topology, name) or locations.parse(name)):
        return open_location(topology, replace(location, region=region or location.region))
    if not (bucket and present):
        return open_destination(name, region)
    beside = replace(present, to=name, region=region or present.region)
    if f"{present.to}/".startswith(f"s3://{bucket[0]}/"):
        return open_location(topology, beside)
    try:
        return open_destination(name, region)
    except PrimetimeError:  # versions up to 0.6.0 did not record the server, which may be the present one
        if present.has_keys:
            with suppress(PrimetimeError):
                return open_location(topology, replace(beside, kms_key=""))
        raise


def _look_up(topology: Topology, name: str) -> Location | None:
    if (location := find(known_locations(topology), name)) or not scheduled_place(topology):
        return location
    with suppress(PrimetimeError), closing(hbase_of(live(topology), LOOKUP_S)) as hbase:  # backups need no cluster
        return find(known_locations(topology, hbase), name)
    return None


def open_location(topology: Topology, location: Location) -> Destination:
    """Use the secret, if the place takes it. If it is missing or refused, use the caller's own credentials."""
    from primetime.drivers.aws.errors import (
        CredentialsRefused,
        NoCredentials,  # imported late: slow
    )

    if not location.has_keys:
        return location.open([None])
    keys, problem = [], f"the secret {AWS_KEYS}, for {location.to}, is not set"
    hint = f"give the bucket's ID:SECRET to {topology.command('secret', 'set', AWS_KEYS)}"
    try:
        secret, present = secrets.store(topology).get(AWS_KEYS), _present(topology)
        keys = [access_key.split(secret)] if secret else []
        if not (present and present.covers(location)):  # there, an earlier key would hide that the hosts are refused
            keys += access_key.split_valid(earlier.values(topology, AWS_KEYS))
            hint += ", then the present one again: earlier values are kept"
    except PrimetimeError as error:
        problem, hint = error.message, error.hint
    if keys:
        try:
            return location.open(keys)
        except (CredentialsRefused, NotListable):
            problem = f"{location.endpoint or 'S3'} refuses the secret {AWS_KEYS} for {location.to}"
    try:
        place = location.open([None])
    except (NoCredentials, CredentialsRefused, NotListable) as error:
        raise PrimetimeError(problem, hint=hint) from error
    if keys:
        notices.send(f"warning: {problem}, so your own AWS credentials are used: {hint}")
    return place


def access_by_secret(topology: Topology, bucket: Bucket) -> BucketAccess | None:
    """The hosts' way to any prefix in the bucket of the scheduled backups, if they have the secret for it."""
    if (present := _present(topology)) and present.has_keys and f"{present.to}/".startswith(f"s3://{bucket.name}/"):
        with suppress(PrimetimeError):
            if secret := secrets.store(topology).get(AWS_KEYS):
                return BucketAccess(present.endpoint, keys=access_key.split(secret))
    return None


def vault_of(topology: Topology, address: str, region: str, location: Location | None = None) -> Vault:
    """The backups in a place, with all keys of the topology."""
    return unlock(topology, address, open_place(topology, address, region, location))


def unlock(topology: Topology, address: str, place: Destination) -> Vault:
    """Like `vault_of`, for an open place. A key that only this machine has never takes over from the cluster's."""
    from primetime.data.backup import key_chain, manifest, vault  # imported late: slow

    own = backup_keys.read_own(topology)
    try:
        shared = backup_keys.read_shared(topology)
    except PrimetimeError:  # as after a total loss
        if not own:
            raise
        shared = []
    if not (keys := backup_keys.merge(own, shared)):
        raise backup_keys.missing_key(topology)
    if (valid := list(filter(vault.is_key, shared))) and keys[0] != valid[0]:
        is_scheduled = address in scheduled_place(topology)
        if is_scheduled or manifest.newest_readable(vault.Vault(place, *valid), topology.name):
            keys = [*valid, *keys]
    backup_keys.require_valid(topology, keys[0])
    return key_chain.open_vault(place, topology.name, keys)
