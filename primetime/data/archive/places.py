"""Places for an archive: a folder on this machine or in HDFS, or an S3 bucket and a prefix."""

from __future__ import annotations

import errno
import io
import os
import re
import shutil
import tempfile
from collections.abc import Callable, Iterator
from contextlib import suppress
from dataclasses import dataclass, field
from datetime import datetime
from pathlib import Path
from typing import Any, BinaryIO, NamedTuple, Protocol

from primetime.core import notices
from primetime.core.errors import PrimetimeError, UsageError
from primetime.core.filesystem import outputs
from primetime.data.archive.hadoop import Hadoop, Shell, local

_HDFS = re.compile(r"(hdfs://[a-zA-Z0-9.-]*(?::[0-9]+)?)(/.*)")
_S3 = re.compile(r"s3://([a-z0-9][a-z0-9.-]{1,61}[a-z0-9])(?:/(.*))?")
_ENCRYPTION = "x-amz-server-side-encryption"
_COLD_CLASSES = ("GLACIER", "DEEP_ARCHIVE")
_EXPIRY = re.compile(r'expiry-date="([^"]+)"')
THAW_HINT = (
    "thaw with `aws s3api restore-object`, which needs the permission s3:RestoreObject and can take hours, then run "
    "the command again"
)
VERSIONS_END = "until a lifecycle rule expires its noncurrent versions"


class Destination(Protocol):
    """Files, whose names may contain slashes."""

    def names(self, prefix: str) -> Iterator[str]: ...
    def read(self, name: str) -> bytes: ...

    def sizes(self, prefix: str) -> dict[str, int]:
        """The bytes of each file in a folder and below it. Empty only if there are none: a failure raises."""

    def write(self, name: str, content: bytes | BinaryIO) -> None:
        """Write a whole file durably. A reader sees either the old content or the new one."""

    def remove(self, name: str) -> None: ...


@dataclass(frozen=True)
class BucketAccess:
    """The way to a bucket. Without an endpoint or keys, those of all AWS commands apply."""

    endpoint: str = ""  # URL
    kms_key: str = ""  # ARN of the key for new objects; empty for the bucket's default
    keys: tuple[str, str] | None = field(default=None, repr=False)  # ID, secret


def read_keys(file: Path) -> tuple[str, str]:
    """The ID and secret in a file like ~/.aws/credentials."""
    import configparser  # imported late: only jobs need it

    profiles = configparser.RawConfigParser()
    profiles.read_string(file.read_text())
    return profiles["default"]["aws_access_key_id"], profiles["default"]["aws_secret_access_key"]


class NotListable(PrimetimeError):
    """The credentials are valid, but may not list the bucket."""


class NoBucket(UsageError):
    """S3 says that the bucket does not exist."""


class InColdStorage(PrimetimeError):
    """An object is listed, but cannot be read until it is thawed."""

    def __init__(self, address: str) -> None:
        super().__init__(f"{address} is in cold storage", THAW_HINT)
        self.address = address


class ListedObject(NamedTuple):
    size: int
    written_s: float
    is_cold: bool  # the archive tiers of Intelligent-Tiering show only when an object is read


def open_destination(
    address: str,
    region: str = "",
    shell: Callable[[], Shell] | None = None,
    access: BucketAccess | None = None,
    *,
    is_private: bool = False,
) -> Destination:
    """Return the place that an address names, or raise UsageError. `shell` is for the topology's own HDFS.

    With `is_private`, only their owner can read the files that are written to a folder.
    """
    if bucket := bucket_of(address):
        return Bucket(*bucket, region, access or BucketAccess())
    if match := _HDFS.fullmatch(address):
        return Hadoop(match[2], local(match[1]) if match[1] != "hdfs://" or shell is None else shell())
    if "://" in address:
        raise UsageError(
            f"{address} is not a place for an archive",
            hint="write a folder, s3://BUCKET/PREFIX, hdfs:///FOLDER or kinesis:STREAM",
        )
    return Folder(Path(address).expanduser().absolute(), is_private=is_private)


def absolute(address: str) -> str:
    """The address in a form that names the same place from any folder."""
    return address.rstrip("/") if "://" in address else str(Path(address).expanduser().resolve())


def bucket_of(address: str) -> tuple[str, str] | None:
    """(bucket, prefix without slashes at its ends), or None if the address is not in S3."""
    match = _S3.fullmatch(address)
    return (match[1], (match[2] or "").strip("/")) if match else None


def keeps_versions(place: Destination) -> bool:
    """Whether the answers so far show that replaced and removed files stay readable."""
    return isinstance(place, Bucket) and place.has_versions


def warn_of_versions(place: Destination) -> None:
    """Call this after files with viewers' data were replaced or removed."""
    if keeps_versions(place):
        notices.send(f"warning: the bucket keeps earlier versions of these files, with any erased data, {VERSIONS_END}")


class Folder:
    def __init__(self, folder: Path, *, is_private: bool = False) -> None:
        self.path = folder
        self._widest_mode = outputs.PRIVATE if is_private else 0o666

    def names(self, prefix: str) -> Iterator[str]:
        return iter(self.sizes(prefix))

    def sizes(self, prefix: str) -> dict[str, int]:
        sizes = {}
        for folder, _, names in os.walk(self.path / prefix, onerror=_raise_unless_missing):
            for path in (Path(folder, name) for name in names if not name.startswith(".")):
                with suppress(FileNotFoundError):  # removed meanwhile
                    sizes[str(path.relative_to(self.path))] = path.stat().st_size
        return dict(sorted(sizes.items()))

    def read(self, name: str) -> bytes:
        return (self.path / name).read_bytes()

    def write(self, name: str, content: bytes | BinaryIO) -> None:
        target = self.path / name
        created = [folder for folder in target.parents if not folder.exists()]
        outputs.make_folder(target.parent)
        new = target.with_name(f".{target.name}.new")
        try:
            with outputs.create(new, self._widest_mode) as file:
                shutil.copyfileobj(_as_file(content), file)
                file.flush()
                os.fsync(file.fileno())
            new.rename(target)
        except BaseException:
            new.unlink(missing_ok=True)
            raise
        for entry in (target, *created):
            _sync_folder(entry.parent)

    def remove(self, name: str) -> None:
        (self.path / name).unlink(missing_ok=True)
        _sync_folder((self.path / name).parent)

    def remove_unfinished(self, prefix: str) -> None:
        """Remove what killed writers have left of files whose names begin with `prefix`."""
        folder, _, start = prefix.rpartition("/")
        for path in (self.path / folder).glob(f".{start}*.new"):
            path.unlink(missing_ok=True)


def _as_file(content: bytes | BinaryIO) -> BinaryIO:
    return io.BytesIO(content) if isinstance(content, bytes) else content


def _raise_unless_missing(error: OSError) -> None:
    if not isinstance(error, FileNotFoundError):
        raise PrimetimeError(f"cannot list {error.filename}: {error.strerror}", hint="check the folder") from error


def _sync_folder(folder: Path) -> None:
    descriptor = os.open(folder, os.O_RDONLY)
    try:
        os.fsync(descriptor)
    except OSError as error:
        if error.errno != errno.EINVAL:  # network file systems that need no sync of folders
            raise
    finally:
        os.close(descriptor)


class Bucket:
    """Objects in S3. Versioning and expiry are read from the answers' headers, which needs no further permission."""

    def __init__(self, bucket: str, prefix: str, region: str, access: BucketAccess) -> None:
        from libcloud.storage.base import Container  # imported late: not needed for a folder

        self.name, self.address = bucket, f"s3://{bucket}/{prefix}".rstrip("/")
        self.access, self.has_versions = access, False
        self.lifetime_s = 0.0  # the shortest time after which a rule deletes an object that was read; 0 for never
        self._prefix = f"{prefix}/" if prefix else ""
        self._driver = _driver_for(bucket, self._prefix, region, access)
        self.region: str = self._driver.region_name
        self.server = f"{self._driver.connection.host}:{self._driver.connection.port}"
        self._headers = (
            {_ENCRYPTION: "aws:kms", f"{_ENCRYPTION}-aws-kms-key-id": access.kms_key} if access.kms_key else {}
        )
        self._container = Container(bucket, {}, self._driver)

    def names(self, prefix: str) -> Iterator[str]:
        return iter(self.sizes(prefix))

    def sizes(self, prefix: str) -> dict[str, int]:
        return {name: item.size for name, item in self.objects(prefix).items()}

    def objects(self, prefix: str) -> dict[str, ListedObject]:
        """The objects whose names begin with `prefix`."""
        return {
            item.name.removeprefix(self._prefix): ListedObject(
                item.size,
                datetime.fromisoformat(item.extra["last_modified"]).timestamp(),
                item.extra["storage_class"] in _COLD_CLASSES,
            )
            for item in self._driver.iterate_container_objects(self._container, prefix=self._prefix + prefix)
            if not item.name.endswith("/")
        }

    def read(self, name: str) -> bytes:
        from primetime.drivers.aws.errors import ObjectArchived

        address = f"s3://{self._container.name}/{self._prefix}{name}"
        try:
            content: bytes | None = self._driver.ex_read_object(self._container.name, self._prefix + name)
        except ObjectArchived as error:
            raise InColdStorage(address) from error
        if content is None:
            raise FileNotFoundError(errno.ENOENT, "No such object", address)
        self._note_headers()
        return content

    def write(self, name: str, content: bytes | BinaryIO) -> None:
        with tempfile.NamedTemporaryFile(prefix="primetime-") as file:
            shutil.copyfileobj(_as_file(content), file)
            file.flush()
            # The server verifies the driver's Content-MD5. libcloud's check of the ETag fails with encryption by KMS.
            self._driver.upload_object(
                file.name, self._container, self._prefix + name, verify_hash=False, headers=self._headers
            )
        self._note_headers()

    def remove(self, name: str) -> None:
        from libcloud.storage.base import Object

        self._driver.delete_object(Object(self._prefix + name, 0, "", {}, {}, self._container, self._driver))
        self._note_headers()

    def _note_headers(self) -> None:
        from email.utils import parsedate_to_datetime  # imported late: slow

        headers = self._driver.connection.last_headers
        self.has_versions |= headers.get("x-amz-version-id", "null") != "null"
        if expiry := _EXPIRY.search(headers.get("x-amz-expiration", "")):
            with suppress(KeyError, ValueError):  # only the answer to a read has both dates
                lifetime = parsedate_to_datetime(expiry[1]) - parsedate_to_datetime(headers["last-modified"])
                self.lifetime_s = min(lifetime.total_seconds(), self.lifetime_s or float("inf"))


def _driver_for(bucket: str, prefix: str, region: str, access: BucketAccess) -> Any:
    """A driver in the bucket's own region, which S3 names if `region` is another. UsageError for a missing bucket."""
    from primetime.drivers.aws.errors import NotFound, PermissionMissing, WrongRegion
    from primetime.drivers.aws.regions import parse_url
    from primetime.drivers.aws.s3 import StorageDriver

    keys, server = access.keys or (), vars(parse_url(access.endpoint)) if access.endpoint else {}
    driver = StorageDriver(*keys, region=region or None, **server)
    try:
        try:
            driver.ex_check_container(bucket, prefix)
        except WrongRegion as error:
            driver = StorageDriver(*keys, region=error.region, **server)
            driver.ex_check_container(bucket, prefix)
    except NotFound as error:
        raise NoBucket(f"there is no bucket {bucket}", hint="correct its name, or create it") from error
    except PermissionMissing as error:
        raise NotListable(
            f"these credentials may not list s3://{bucket}/{prefix}",
            hint="check the name, which may belong to another account, or request s3:ListBucket for the bucket",
        ) from error
    return driver
