"""The shipper's configuration file, written by roles/shipper: the spool, and a table for each sink."""

from __future__ import annotations

import tomllib
from collections.abc import Mapping
from dataclasses import dataclass, fields
from pathlib import Path
from typing import Any

from primetime.core.errors import PrimetimeError


@dataclass(frozen=True)
class Config:
    """/etc/primetime/shipper/shipper.toml. An empty `metrics_address`: nobody is told metrics.

    `sinks` are its tables; sink_kinds.py knows what each must have.
    """

    spool: Path
    run: Path
    poll_active_ms: int
    poll_idle_ms: int
    metrics_address: str
    metrics_port: int
    sinks: Mapping[str, Mapping[str, Any]]


def load(path: Path) -> Config:
    """The file's settings; PrimetimeError when it is not there, not TOML or not complete."""
    try:
        values: dict[str, Any] = tomllib.loads(path.read_text())
    except FileNotFoundError as error:
        raise PrimetimeError(f"{path}: not there: converge this host, or pass --config") from error
    except tomllib.TOMLDecodeError as error:
        raise PrimetimeError(f"{path}: not TOML: {error}") from error
    sinks = {name: value for name, value in values.items() if isinstance(value, dict)}
    plain = {name: value for name, value in values.items() if name not in sinks}
    wanted = {field.name for field in fields(Config)} - {"sinks"}
    if wrong := wanted ^ plain.keys():
        raise PrimetimeError(f"{path}: {', '.join(sorted(wrong))}: missing or unknown: converge this host again")
    return Config(**{**plain, "spool": Path(plain["spool"]), "run": Path(plain["run"]), "sinks": sinks})
