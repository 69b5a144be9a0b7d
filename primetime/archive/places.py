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
from pathlib import Path
from typing import Any, BinaryIO, Protocol

from primetime.archive.hadoop import Hadoop, Shell, local
from primetime.core import outputs
from primetime.core.errors import PrimetimeError, UsageError

_HDFS = re.compile(r"(hdfs://[a-zA-Z0-9.-]*(?::[0-9]+)?)(/.*)")
_S3 = re.compile(r"s3://([a-z0-9][a-z0-9.-]{1,61}[a-z0-9])(?:/(.*))?")
_ENCRYPTION = "x-amz-server-side-encryption"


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


class NotListable(PrimetimeError):
    """The credentials are valid, but may not list the bucket."""


def open_destination(
    address: str, region: str = "", shell: Callable[[], Shell] | None = None, access: BucketAccess | None = None
) -> Destination:
    """Return the place that an address names, or raise UsageError. `shell` is for the topology's own HDFS."""
    if bucket := bucket_of(address):
        return Bucket(*bucket, region, access or BucketAccess())
    if match := _HDFS.fullmatch(address):
        return Hadoop(match[2], local(match[1]) if match[1] != "hdfs://" or shell is None else shell())
    if "://" in address:
        raise UsageError(
            f"{address} is not a place for an archive",
            hint="write a folder, s3://BUCKET/PREFIX, hdfs:///FOLDER or kinesis:STREAM",
        )
    return Folder(Path(address).expanduser().absolute())


def absolute(address: str) -> str:
    """The address in a form that names the same place from any folder."""
    return address.rstrip("/") if "://" in address else str(Path(address).expanduser().resolve())


def bucket_of(address: str) -> tuple[str, str] | None:
    """(bucket, prefix without slashes at its ends), or None if the address is not in S3."""
    match = _S3.fullmatch(address)
    return (match[1], (match[2] or "").strip("/")) if match else None


class Folder:
    def __init__(self, folder: Path) -> None:
        self.path = folder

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
            with outputs.create(new) as file:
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
    """Objects in S3."""

    def __init__(self, bucket: str, prefix: str, region: str, access: BucketAccess) -> None:
        from libcloud.storage.base import Container  # imported late: not needed for a folder

        self._prefix = f"{prefix}/" if prefix else ""
        self._driver = _driver_for(bucket, self._prefix, region, access)
        self._headers = (
            {_ENCRYPTION: "aws:kms", f"{_ENCRYPTION}-aws-kms-key-id": access.kms_key} if access.kms_key else {}
        )
        self._container = Container(bucket, {}, self._driver)

    def names(self, prefix: str) -> Iterator[str]:
        return iter(self.sizes(prefix))

    def sizes(self, prefix: str) -> dict[str, int]:
        objects = self._driver.iterate_container_objects(self._container, prefix=self._prefix + prefix)
        return {item.name.removeprefix(self._prefix): item.size for item in objects if not item.name.endswith("/")}

    def read(self, name: str) -> bytes:
        content: bytes | None = self._driver.ex_read_object(self._container.name, self._prefix + name)
        if content is None:
            raise FileNotFoundError(errno.ENOENT, "No such object", f"s3://{self._container.name}/{self._prefix}{name}")
        return content

    def write(self, name: str, content: bytes | BinaryIO) -> None:
        with tempfile.NamedTemporaryFile(prefix="primetime-") as file:
            shutil.copyfileobj(_as_file(content), file)
            file.flush()
            # The server verifies the driver's Content-MD5. libcloud's check of the ETag fails with encryption by KMS.
            self._driver.upload_object(
                file.name, self._container, self._prefix + name, verify_hash=False, headers=self._headers
            )

    def remove(self, name: str) -> None:
        from libcloud.storage.base import Object

        self._driver.delete_object(Object(self._prefix + name, 0, "", {}, {}, self._container, self._driver))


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
        raise UsageError(f"there is no bucket {bucket}", hint="correct its name, or create it") from error
    except PermissionMissing as error:
        raise NotListable(
            f"these credentials may not list s3://{bucket}/{prefix}",
            hint="check the name, which may belong to another account, or request s3:ListBucket for the bucket",
        ) from error
    return driver
