"""Moto: its settings and ports."""

from dataclasses import dataclass
from typing import ClassVar

from primetime.rolespec import Endpoint, RoleSettings


@dataclass(frozen=True)
class Moto(RoleSettings):
    """The app's queues and buckets on local hosts. They are only in memory: a restart loses their contents."""

    group: ClassVar[str] = "moto"
    services: ClassVar[tuple[str, ...]] = ("primetime-moto",)
    packages: ClassVar[tuple[str, ...]] = ("python3",)
    single: ClassVar[bool] = True
    needed_for_votes: ClassVar[bool] = False

    port: int = 4580  # port of its SQS and S3

    def exposes(self) -> list[Endpoint]:
        return [Endpoint("aws", self.port, open_to=["app", "controller"], protocol="http")]


SETTINGS = (Moto,)
