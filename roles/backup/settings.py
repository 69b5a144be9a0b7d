"""Backup: its settings. They follow from the topology's key `backup`."""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any, ClassVar, Literal

from primetime.rolespec import RoleSettings, Secret


@dataclass(frozen=True)
class Backup(RoleSettings):
    """Backs up the store to S3 from a timer. Several hosts share the work through a lock in the place."""

    group: ClassVar[str] = "backup"
    firewall_users: ClassVar[tuple[str, ...]] = ("primetime-backup",)
    watches: ClassVar[str] = "hbase_master"
    watched_for: ClassVar[str] = "backup"
    packages: ClassVar[tuple[str, ...]] = ("python3",)
    packages_on: ClassVar[Mapping[str, tuple[str, ...]]] = {"jammy": ("python3.11",)}
    secrets: ClassVar[tuple[Secret, ...]] = (
        Secret(
            "backup_key",
            "the key of the backups; the command `backup key` creates and sets it",
            "the next backup writes all data again. `backup key --new` replaces it, and earlier keys are kept",
            random_bytes=0,
        ),
        Secret(
            "backup_aws_keys",
            "`ID:SECRET`, an AWS access key that may list, read, write and delete in the place of the backups",
            "commands use it at once, and scheduled backups after the converge",
            random_bytes=0,
            when="needs_keys",
        ),
    )
    validated_with: ClassVar[tuple[str, ...]] = ("zookeeper", "hdfs/namenode", "hdfs/datanode", "hbase")
    validate_memory_mb: ClassVar[int] = 2304
    # The host of `validate` is gone before its timer starts the first backup.
    validate_secrets: ClassVar[Mapping[str, str]] = {
        "backup_key": f"{'Kk' * 21}A=",
        "backup_aws_keys": f"{'A' * 20}:{'b' * 40}",
    }

    to: str = ""  # place of the backups; this and the next seven follow from the topology's key `backup`
    region: str = ""  # region of the bucket
    endpoint: str = ""  # URL of the S3 server; empty for Amazon's
    kms_key: str = ""  # ARN of the KMS key with which S3 encrypts the objects; empty for the bucket's default
    every_s: int = 86_400  # time between two backups
    keep: int = 14  # number of newest backups to keep
    keep_days: int = 14  # also keep each backup that was the newest within this time
    earlier: tuple[dict[str, Any], ...] = ()  # places that get no more backups, but erasures and the retention
    # AWS credentials. "role": those of the EC2 machine's role; elsewhere always "given": the secret backup_aws_keys
    keys: Literal["role", "given"] = "role"

    @property
    def keys_are_given(self) -> bool:
        return self.keys == "given"

    @property
    def needs_keys(self) -> bool:
        return self.keys_are_given or any(place["has_keys"] for place in self.earlier)


SETTINGS = (Backup,)
