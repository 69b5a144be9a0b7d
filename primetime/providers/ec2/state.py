"""The state of a cluster on EC2, in the topology's bucket.

The record of releases is signed with the key that signs bundles. A machine that joins later installs exactly that
release, without contact to an operator.
"""

from __future__ import annotations

import base64
import hashlib
import json
import tempfile
from collections.abc import Callable, Collection, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import TYPE_CHECKING

from cryptography.exceptions import InvalidSignature
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PublicKey
from cryptography.hazmat.primitives.serialization import load_pem_public_key
from libcloud.storage.base import Container

from primetime.core.errors import PrimetimeError
from primetime.core.files import write_bytes
from primetime.core.paths import cache
from primetime.core.records import history
from primetime.core.records.history import Entry
from primetime.drivers.aws.errors import NotFound
from primetime.inventory.records.cluster_state import ClusterState
from primetime.providers.ec2.hosts.ssh import private_key
from primetime.providers.ec2.resources.existing import Aws, aws
from primetime.topology import Topology
from primetime.topology.ec2 import names as ec2_names

if TYPE_CHECKING:
    from primetime.artifacts.release import Release

AT_ONCE = 8  # requests to S3
SIGNER = Path("/opt/primetime/.new/key.pem")  # on an EC2 machine: the key from its user-data


class BucketState(ClusterState):
    def __init__(self, topology: Topology, services: Aws | None = None) -> None:
        super().__init__(topology)
        self._aws = services or aws(topology.region)

    def read(self, name: str) -> str:
        return self._get(ec2_names.record(name)).decode().strip()

    def write(self, name: str, text: str) -> None:
        self._put(ec2_names.record(name), f"{text}\n")

    def append_history(self, entries: Sequence[Entry], within_s: float, on_stored: Callable[[Entry], None]) -> None:
        try:
            for entry in entries:
                self._put(f"{ec2_names.HISTORY}/{entry.id}", history.encode([entry]))
                on_stored(entry)  # the time may not suffice for all
        except NotFound:  # `down` has deleted the bucket, or a new one is not visible yet
            if self.exists():
                raise

    def read_history(self, last: int, known: Collection[str]) -> list[Entry]:
        if not self.exists():
            return []
        storage, prefix = self._aws.storage, f"{ec2_names.HISTORY}/"
        objects = storage.iterate_container_objects(Container(self._bucket, {}, storage), prefix)
        wanted = sorted(item.name for item in objects if item.name.removeprefix(prefix) not in known)[-last:]
        with ThreadPoolExecutor(AT_ONCE) as pool:
            return history.decode(b"\n".join(pool.map(self._get, wanted)).decode(errors="replace"))

    def history_location(self) -> dict[str, str]:
        return {"history": f"s3://{self._bucket}/{ec2_names.HISTORY}", "history_region": self.topology.region}

    def read_releases(self) -> str:
        """PrimetimeError if the signature is not valid."""
        if not (content := self._get(ec2_names.APP_RECORD)):
            return ""
        signed = json.loads(content)
        text: str = signed["release"]
        try:
            self._public_key().verify(base64.b64decode(signed["signature"]), text.encode())
        except InvalidSignature:
            raise PrimetimeError(
                f"{ec2_names.APP_RECORD} in the bucket of {self.topology.name} is not signed with the operators' key",
                hint=f"find out who changed it, then replace it with {self.topology.command('app', 'deploy')}",
            ) from None
        return text

    def write_releases(self, text: str, versions: Collection[str]) -> None:
        """Text and signature are one object, so that readers never see a part."""
        signature = base64.b64encode(private_key(self._signing_key()).sign(text.encode())).decode()
        self._put(ec2_names.APP_RECORD, json.dumps({"release": text, "signature": signature}))

    def store_release(self, release: Release) -> None:
        self._aws.keep(self.topology.name, ec2_names.app_release(release.version), release.tar)

    def release_tar(self, version: str, sha256: str) -> Path:
        """From the cache or the bucket. PrimetimeError if its checksum is wrong."""
        place = cache() / "releases" / f"{version}-{sha256[:12]}.tar"
        if not place.is_file():
            content = self._get(ec2_names.app_release(version))
            if hashlib.sha256(content).hexdigest() != sha256:
                raise PrimetimeError(
                    f"release {version} in the bucket of {self.topology.name} does not match its checksum",
                    hint=f"replace it with {self.topology.command('app', 'deploy')}",
                )
            place.parent.mkdir(parents=True, exist_ok=True)
            write_bytes(place, content)
        return place

    @property
    def _bucket(self) -> str:
        return ec2_names.bucket(self.topology.name, self.topology.region, self._aws.account)

    def exists(self) -> bool:
        try:
            self._aws.storage.ex_check_container(self._bucket, ec2_names.HISTORY)
        except NotFound:
            return False
        return True

    def _get(self, name: str) -> bytes:
        return self._aws.read(self.topology.name, name) or b""

    def _put(self, name: str, text: str) -> None:
        with tempfile.NamedTemporaryFile("w", prefix="primetime-") as file:
            print(text, end="", file=file, flush=True)
            self._aws.keep(self.topology.name, name, Path(file.name))

    def _public_key(self) -> Ed25519PublicKey:
        if SIGNER.is_file():
            key = load_pem_public_key(SIGNER.read_bytes())
            assert isinstance(key, Ed25519PublicKey)
            return key
        return private_key(self._signing_key()).public_key()

    def _signing_key(self) -> str:
        text = self._aws.parameters.get_parameter(ec2_names.parameters(self.topology.name) + ec2_names.SIGNING)
        if text is None:
            raise PrimetimeError(
                f"{self.topology.name} has no signing key",
                hint=f"create it with {self.topology.command('up', '--yes')}",
            )
        return text
