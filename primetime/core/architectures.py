"""Processor architectures of hosts, by their names in Debian."""

from __future__ import annotations

import platform
import re

AMD64, ARM64 = "amd64", "arm64"
MACHINES = {AMD64: "x86_64", ARM64: "aarch64"}  # the names in `uname -m`, in wheels and in compilers
_GRAVITON = re.compile(r"(a1|[a-z]+[0-9]+g[a-z]*(-[a-z0-9]+)?)\..*")  # m7g, c6gn, im4gn, x2gd


def local() -> str:
    """The architecture of this machine, and so of local hosts."""
    return ARM64 if platform.machine() in (MACHINES[ARM64], ARM64) else AMD64


def of_size(size: str) -> str:
    """The architecture of an EC2 instance type, from its name."""
    return ARM64 if _GRAVITON.fullmatch(size) else AMD64
