"""Guard: its settings. It opens no port."""

from dataclasses import dataclass
from typing import ClassVar

from primetime.rolespec import RoleSettings


@dataclass(frozen=True)
class Guard(RoleSettings):
    """Protects an instance from scaling in while its spool is not shipped, and drains it before it terminates."""

    group: ClassVar[str] = "guard"
    services: ClassVar[tuple[str, ...]] = ("primetime-guard",)
    needs: ClassVar[tuple[str, ...]] = ("collector", "shipper")
    needs_on_host: ClassVar[tuple[str, ...]] = ("collector", "shipper")  # it watches their spool
    validated_with: ClassVar[tuple[str, ...]] = ("collector", "shipper")
    validate_memory_mb: ClassVar[int] = 640

    # A network balancer sends new connections to a deregistered target for about two minutes, so a collector that
    # leaves continues to serve for this long.
    # https://github.com/kubernetes-sigs/aws-load-balancer-controller/issues/2366
    balancer_lag_s: int = 130


SETTINGS = (Guard,)
