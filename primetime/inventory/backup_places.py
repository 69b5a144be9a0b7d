"""A topology's backup places and their key, as the control machine sees them."""

from __future__ import annotations

import os
from dataclasses import replace
from typing import TYPE_CHECKING

from primetime.archive.places import BucketAccess, Destination, NotListable, bucket_of, open_destination
from primetime.core import notices
from primetime.core.errors import PrimetimeError
from primetime.core.files import write_text
from primetime.core.paths import home
from primetime.topology import Topology
from primetime.topology.secrets import access_key
from primetime.topology.secrets import topology as secrets
from primetime.topology.secrets.keys import Key

if TYPE_CHECKING:
    from primetime.backup.vault import Vault

VARIABLE = "PRIMETIME_BACKUP_KEY"
SECRET = "backup_key"  # the copy for scheduled backups
AWS_KEYS = "backup_aws_keys"


def declared(topology: Topology) -> dict[str, str]:
    """The place of the scheduled backups, if there is one: address → region."""
    address = topology.settings.get("backup_to")
    return {address: topology.settings.get("backup_region", "")} if address else {}


def open_place(topology: Topology, address: str, region: str) -> Destination:
    """A place of backups. The topology's bucket is reached as its hosts reach it: same endpoint, keys and KMS key."""
    settings = topology.settings
    bucket, own = bucket_of(address), bucket_of(settings.get("backup_to", ""))
    if not (bucket and own and bucket[0] == own[0]):
        return open_destination(address, region)
    access = BucketAccess(settings.get("backup_endpoint", ""), settings.get("backup_kms_key", ""))
    region = region or settings.get("backup_region", "")
    if settings.get("backup_keys") != "given":
        return open_destination(address, region, access=access)
    return _open_with_secret(topology, address, region, access)


def _open_with_secret(topology: Topology, address: str, region: str, access: BucketAccess) -> Destination:
    """Use the secret. If it is missing or refused, as after a total loss, use the caller's own credentials."""
    from primetime.drivers.aws.credentials import NoCredentials  # imported late: slow
    from primetime.drivers.aws.errors import CredentialsRefused

    keys, problem = None, f"the secret {AWS_KEYS}, for {address}, is not set"
    hint = f"give the bucket's ID:SECRET to {topology.command('secret', 'set', AWS_KEYS)}"
    try:
        secret = secrets.store(topology).get(AWS_KEYS)
        keys = access_key.split(secret) if secret else None
    except PrimetimeError as error:
        problem, hint = error.message, error.hint
    if keys:
        try:
            return open_destination(address, region, access=replace(access, keys=keys))
        except (CredentialsRefused, NotListable):
            problem = f"{access.endpoint or 'S3'} refuses the secret {AWS_KEYS} for {address}"
    try:
        place = open_destination(address, region, access=access)
    except (NoCredentials, CredentialsRefused, NotListable) as error:
        raise PrimetimeError(problem, hint=hint) from error
    if keys:
        notices.send(f"warning: {problem}, so your own AWS credentials are used: {hint}")
    return place


def local_key(topology: Topology) -> Key:
    return Key(home() / "backup-keys" / topology.name, VARIABLE, "backups")


def key_if_any(topology: Topology) -> str | None:
    """The key from the environment, from this machine's file, or else from the topology's secrets."""
    key = local_key(topology)
    if os.environ.get(VARIABLE) or key.file.exists():
        return key.read()[0]
    secret = secrets.store(topology).get(SECRET) if declared(topology) else None
    return secret.text.strip() if secret else None


def keep_copy(topology: Topology) -> str:
    """Save the key of the scheduled backups on this machine, above earlier keys. Returns a sentence if it was new."""
    secret = secrets.store(topology).get(SECRET) if declared(topology) else None
    file = local_key(topology).file
    kept = file.read_text().split() if file.exists() else []
    if secret is None or (key := secret.text.strip()) in (*kept[:1], os.environ.get(VARIABLE)):
        return ""
    file.parent.mkdir(parents=True, exist_ok=True, mode=0o700)
    write_text(file, "".join(f"{each}\n" for each in dict.fromkeys((key, *kept))), mode=0o600)
    return f"saved the key of the backups in {file}: keep a copy elsewhere"


def missing_key(topology: Topology) -> PrimetimeError:
    return PrimetimeError(
        f"the key of the backups of {topology.name} is missing, and they cannot be read without it",
        hint=f"copy it to {local_key(topology).file}, or set {VARIABLE}",
    )


def vault_of(topology: Topology, address: str, region: str) -> Vault:
    """The backups in a place, with the topology's key."""
    from primetime.backup.vault import Vault  # imported late: slow

    where, key = open_place(topology, address, region), key_if_any(topology)
    if key is None:
        raise missing_key(topology)
    return Vault(where, key)
