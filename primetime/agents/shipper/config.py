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
    """The contents of /etc/primetime/shipper/shipper.toml. An empty `metrics_address` disables metrics.

    `sinks` holds the file's tables, which sink_kinds.py validates.
    """

    spool: Path
    run: Path
    poll_active_ms: int
    poll_idle_ms: int
    metrics_address: str
    metrics_port: int
    sinks: Mapping[str, Mapping[str, Any]]
    drain_file: str = "/run/primetime-collector/draining"  # the collector drains while it exists
    node: str = ""  # for the spool's record, if it is not the host's name


def load(path: Path) -> Config:
    """Read the file. Raises PrimetimeError if it is missing, is not TOML, or has missing or unknown keys."""
    try:
        values: dict[str, Any] = tomllib.loads(path.read_text())
    except FileNotFoundError as error:
        raise PrimetimeError(f"{path}: not there", hint="converge this host, or pass --config") from error
    except tomllib.TOMLDecodeError as error:
        raise PrimetimeError(f"{path}: not TOML: {error}") from error
    sinks = {name: value for name, value in values.items() if isinstance(value, dict)}
    scalars = {name: value for name, value in values.items() if name not in sinks}
    expected = {field.name for field in fields(Config)} - {"sinks"}
    wrong_keys = (expected ^ scalars.keys()) - {"drain_file", "node"}
    if wrong_keys:
        names = ", ".join(sorted(wrong_keys))
        raise PrimetimeError(f"{path}: {names}: missing or unknown", hint="converge this host again")
    paths = {"spool": Path(scalars["spool"]), "run": Path(scalars["run"])}
    return Config(**{**scalars, **paths, "sinks": sinks})
