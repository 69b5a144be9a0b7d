"""The worker's configuration file, written by roles/app."""

from __future__ import annotations

import tomllib
from dataclasses import dataclass, fields
from pathlib import Path
from typing import Any

from primetime.core.errors import PrimetimeError


@dataclass(frozen=True)
class Queue:
    """A queue whose messages this host takes."""

    name: str
    url: str
    visible_after_s: int  # a message is hidden for so long, again and again while its job runs
    process: str = ""  # of the Procfile, which does a message; "": the app does, asked by HTTP
    every_s: int = 0  # so often a message comes by the clock; 0: never


@dataclass(frozen=True)
class Config:
    """/etc/primetime/app/jobs.toml."""

    app: str  # where its worker process answers: http://127.0.0.1:PORT
    release: Path  # the folder whose slots have releases
    serving: Path  # where it is remembered which slot serves
    at_once: int  # messages
    drain_s: float  # that a job may still take when this program is to end
    queues: tuple[Queue, ...]
    health: str = "/"  # a path that the app answers when it can serve
    metrics_address: str = ""  # "": nobody is told metrics
    metrics_port: int = 0
    member: bool = False  # this host is of a group on EC2 that scales
    idle_s: float = 0.0  # a member without messages ends itself after so long; 0: never


def load(path: Path) -> Config:
    """The file's settings; PrimetimeError when it is not there, not TOML or not complete."""
    try:
        values: dict[str, Any] = tomllib.loads(path.read_text())
        queues = tuple(Queue(name, **each) for name, each in values.pop("queues", {}).items())
        values |= {name: Path(values[name]) for name in ("release", "serving") if name in values}
        return Config(**values, queues=queues)
    except FileNotFoundError as error:
        raise PrimetimeError(f"{path}: not there: converge this host, or pass --config") from error
    except tomllib.TOMLDecodeError as error:
        raise PrimetimeError(f"{path}: not TOML: {error}") from error
    except TypeError as error:
        wanted = ", ".join(field.name for field in fields(Config))
        raise PrimetimeError(f"{path}: missing or unknown: converge this host again ({wanted}; {error})") from error
