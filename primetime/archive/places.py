"""Places for an archive: a folder on this machine or in HDFS, or an S3 bucket and a prefix."""

from __future__ import annotations

import errno
import re
import tempfile
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any, Protocol

from primetime.archive.hadoop import Hadoop, Shell, local
from primetime.core.errors import PrimetimeError, UsageError

_HDFS = re.compile(r"(hdfs://[a-zA-Z0-9.-]*(?::[0-9]+)?)(/.*)")
_S3 = re.compile(r"s3://([a-z0-9][a-z0-9.-]{1,61}[a-z0-9])(?:/(.*))?")


class Place(Protocol):
    """Files, whose names may contain slashes."""

    def names(self, prefix: str) -> Iterator[str]: ...
    def read(self, name: str) -> bytes: ...

    def write(self, name: str, content: bytes) -> None:
        """Write a whole file. A reader sees either the old content or the new one."""

    def remove(self, name: str) -> None: ...


def place(address: str, region: str = "", shell: Callable[[], Shell] | None = None) -> Place:
    """Return the place that an address names, or raise UsageError. `shell` is for the topology's own HDFS."""
    if match := _S3.fullmatch(address):
        return Bucket(match[1], (match[2] or "").strip("/"), region)
    if match := _HDFS.fullmatch(address):
        return Hadoop(match[2], local(match[1]) if match[1] != "hdfs://" or shell is None else shell())
    if "://" in address:
        raise UsageError(
            f"{address} is not a place for an archive: write a folder, s3://BUCKET/PREFIX, hdfs:///FOLDER or "
            "kinesis:STREAM"
        )
    return Folder(Path(address).expanduser().absolute())


class Folder:
    def __init__(self, folder: Path) -> None:
        self._folder = folder

    def names(self, prefix: str) -> Iterator[str]:
        for path in sorted((self._folder / prefix).rglob("*")):
            if path.is_file() and not path.name.startswith("."):
                yield str(path.relative_to(self._folder))

    def read(self, name: str) -> bytes:
        return (self._folder / name).read_bytes()

    def write(self, name: str, content: bytes) -> None:
        target = self._folder / name
        target.parent.mkdir(parents=True, exist_ok=True)
        new = target.with_name(f".{target.name}.new")
        new.write_bytes(content)
        new.rename(target)

    def remove(self, name: str) -> None:
        (self._folder / name).unlink()


class Bucket:
    """Objects in S3, accessed with the same credentials as all AWS commands."""

    def __init__(self, bucket: str, prefix: str, region: str) -> None:
        from libcloud.storage.base import Container  # imported late: not needed for a folder

        self._prefix = f"{prefix}/" if prefix else ""
        self._driver = _driver_for(bucket, self._prefix, region)
        self._container = Container(bucket, {}, self._driver)

    def names(self, prefix: str) -> Iterator[str]:
        for found in self._driver.iterate_container_objects(self._container, prefix=self._prefix + prefix):
            yield found.name.removeprefix(self._prefix)

    def read(self, name: str) -> bytes:
        content: bytes | None = self._driver.ex_read_object(self._container.name, self._prefix + name)
        if content is None:
            raise FileNotFoundError(errno.ENOENT, "No such object", f"s3://{self._container.name}/{self._prefix}{name}")
        return content

    def write(self, name: str, content: bytes) -> None:
        with tempfile.NamedTemporaryFile(prefix="primetime-") as file:
            file.write(content)
            file.flush()
            self._driver.upload_object(file.name, self._container, self._prefix + name, verify_hash=False)

    def remove(self, name: str) -> None:
        from libcloud.storage.base import Object

        self._driver.delete_object(Object(self._prefix + name, 0, "", {}, {}, self._container, self._driver))


def _driver_for(bucket: str, prefix: str, region: str) -> Any:
    """A driver in the bucket's own region, which S3 names if `region` is another. UsageError for a missing bucket."""
    from primetime.drivers.aws.errors import NotThere, PermissionMissing, WrongRegion
    from primetime.drivers.aws.s3 import StorageDriver

    driver = StorageDriver(region=region or None)
    try:
        try:
            driver.ex_check_container(bucket, prefix)
        except WrongRegion as error:
            driver = StorageDriver(region=error.region)
            driver.ex_check_container(bucket, prefix)
    except NotThere as error:
        raise UsageError(f"there is no bucket {bucket}", hint="correct its name, or create it") from error
    except PermissionMissing as error:
        raise PrimetimeError(
            f"these credentials may not list s3://{bucket}/{prefix}",
            hint="check the name, which may belong to another account, or request s3:ListBucket for the bucket",
        ) from error
    return driver
