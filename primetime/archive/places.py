"""Places for an archive: a folder on this machine or in HDFS, or an S3 bucket and a prefix."""

from __future__ import annotations

import re
import tempfile
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any, Protocol

from primetime.archive.hadoop import Hadoop, Shell, local
from primetime.core.errors import UsageError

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
        from primetime.drivers.aws.s3 import StorageDriver  # imported late: not needed for a folder

        self._driver: Any = StorageDriver(region=region) if region else StorageDriver()
        self._container = self._driver.get_container(bucket)
        self._prefix = f"{prefix}/" if prefix else ""

    def names(self, prefix: str) -> Iterator[str]:
        for found in self._driver.iterate_container_objects(self._container, prefix=self._prefix + prefix):
            yield found.name.removeprefix(self._prefix)

    def read(self, name: str) -> bytes:
        return b"".join(self._driver.download_object_as_stream(self._object(name)))

    def write(self, name: str, content: bytes) -> None:
        with tempfile.NamedTemporaryFile(prefix="primetime-") as file:
            file.write(content)
            file.flush()
            self._driver.upload_object(file.name, self._container, self._prefix + name, verify_hash=False)

    def remove(self, name: str) -> None:
        self._driver.delete_object(self._object(name))

    def _object(self, name: str) -> Any:
        return self._driver.get_object(self._container.name, self._prefix + name)
