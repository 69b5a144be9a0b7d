"""The recorded app release on EC2: an object in the topology's bucket, signed with the key that signs bundles.

A machine that joins later installs exactly this release without contact to an operator.
"""

from __future__ import annotations

import base64
import hashlib
import json
import tempfile
from pathlib import Path

from cryptography.exceptions import InvalidSignature
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PublicKey
from cryptography.hazmat.primitives.serialization import load_pem_public_key

from primetime.artifacts.release import Release
from primetime.core.errors import PrimetimeError
from primetime.core.files import write_bytes
from primetime.core.paths import cache
from primetime.inventory.ec2.resources import Aws, aws
from primetime.inventory.ec2.ssh import private_key
from primetime.topology import Topology, cloud_of, ec2_names

SIGNER = Path("/opt/primetime/.new/key.pem")  # on an EC2 machine: the key from its user-data


def read(topology: Topology) -> str:
    """The recorded release; empty if there is none. PrimetimeError if the signature is not valid."""
    services = aws(cloud_of(topology).region)
    content = services.read(topology.name, ec2_names.APP_RECORD)
    if not content:
        return ""
    found = json.loads(content)
    text: str = found["release"]
    try:
        _public_key(services, topology).verify(base64.b64decode(found["signature"]), text.encode())
    except InvalidSignature:
        raise PrimetimeError(
            f"{ec2_names.APP_RECORD} in the bucket of {topology.name} is not signed with the operators' key",
            hint=f"find out who changed it, then replace it with {topology.command('app', 'deploy')}",
        ) from None
    return text


def write(topology: Topology, text: str) -> None:
    """Store the release with its signature in one object, so that readers never see a part of it."""
    services = aws(cloud_of(topology).region)
    signature = private_key(_signing(services, topology)).sign(text.encode())
    with tempfile.TemporaryDirectory() as folder:
        path = Path(folder) / "record.json"
        path.write_text(json.dumps({"release": text, "signature": base64.b64encode(signature).decode()}))
        services.keep(topology.name, ec2_names.APP_RECORD, path)


def store_release(topology: Topology, release: Release) -> None:
    """Upload a release's tar for the machines."""
    aws(cloud_of(topology).region).keep(topology.name, ec2_names.app_release(release.version), release.tar)


def tar(topology: Topology, version: str, sha256: str) -> Path:
    """A release's tar from the cache or the bucket. PrimetimeError if its checksum is wrong."""
    place = cache() / "releases" / f"{version}-{sha256[:12]}.tar"
    if not place.is_file():
        content = aws(cloud_of(topology).region).read(topology.name, ec2_names.app_release(version)) or b""
        if hashlib.sha256(content).hexdigest() != sha256:
            raise PrimetimeError(
                f"release {version} in the bucket of {topology.name} does not match its checksum",
                hint=f"replace it with {topology.command('app', 'deploy')}",
            )
        place.parent.mkdir(parents=True, exist_ok=True)
        write_bytes(place, content)
    return place


def _public_key(services: Aws, topology: Topology) -> Ed25519PublicKey:
    if SIGNER.is_file():
        key = load_pem_public_key(SIGNER.read_bytes())
        assert isinstance(key, Ed25519PublicKey)
        return key
    return private_key(_signing(services, topology)).public_key()


def _signing(services: Aws, topology: Topology) -> str:
    text = services.parameters.get_parameter(ec2_names.parameters(topology.name) + ec2_names.SIGNING)
    if text is None:
        raise PrimetimeError(
            f"{topology.name} has no signing key", hint=f"create it with {topology.command('up', '--yes')}"
        )
    return text
