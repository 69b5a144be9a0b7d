"""Stream: its settings and ports."""

from dataclasses import dataclass
from typing import ClassVar, Literal

from primetime.rolespec import Endpoint, RoleSettings, Secret

FOLDER = "/var/lib/primetime-stream"  # positions in the streams, and events that collectors refused


@dataclass(frozen=True)
class Stream(RoleSettings):
    """Reads the streams that are sources of the topology's flows."""

    group: ClassVar[str] = "stream"
    services: ClassVar[tuple[str, ...]] = ("primetime-stream",)
    packages: ClassVar[tuple[str, ...]] = ("python3",)
    needs: ClassVar[tuple[str, ...]] = ("collector",)
    needs_on_host: ClassVar[tuple[str, ...]] = ("collector",)  # it posts to the address of its own host
    data_dirs: ClassVar[tuple[str, ...]] = (FOLDER,)
    replaceable_files: ClassVar[tuple[str, ...]] = data_dirs  # without checkpoints, it reads again
    single: ClassVar[bool] = True  # two would read all events twice
    secrets: ClassVar[tuple[Secret, ...]] = (
        Secret(
            "stream_keys",
            "`ID:SECRET`, an AWS access key that may read the flows' streams",
            "the stream reader restarts",
            random_bytes=0,
            when="keys_are_given",
        ),
    )
    validated_with: ClassVar[tuple[str, ...]] = ("collector",)
    validate_memory_mb: ClassVar[int] = 512

    # AWS credentials. "role": those of the EC2 machine's role; elsewhere always "given": the secret stream_keys
    keys: Literal["role", "given"] = "role"
    metrics_port: int = 9147  # port of its metrics
    nice: int = 5  # nice value; phones have priority
    cpu_weight: int = 50  # priority between control groups; systemd's default is 100

    @property
    def keys_are_given(self) -> bool:
        return self.keys == "given"

    def exposes(self) -> list[Endpoint]:
        clients = ["monitoring", "controller"]
        return [Endpoint("metrics", self.metrics_port, open_to=clients, protocol="http", scrape="/metrics")]


SETTINGS = (Stream,)
