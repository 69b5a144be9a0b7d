"""Audiences and suggestions as a topology declares them, and the settings of the programs that work with them."""

from __future__ import annotations

from dataclasses import dataclass, field
from pathlib import Path

from primetime.core.errors import PrimetimeError

SIMILAR, FRIENDS = "similar", "friends"  # what suggestions are made from


@dataclass(frozen=True)
class Shows:
    """Some shows: the newest one (`this`), the `last` ones before it, or `named`."""

    this: bool = False
    last: int = 0
    named: tuple[str, ...] = ()

    def of(self, newest_first: list[str]) -> list[str]:
        """Those of them that there are."""
        if self.this:
            return newest_first[:1]
        return newest_first[1 : 1 + self.last] if self.last else [each for each in newest_first if each in self.named]


@dataclass(frozen=True)
class Audience:
    """Viewers who did one of `did` (anything, when it is empty) in `at_least` of `within`, and in none of `without`.

    `within` left out means all shows. Or whom a query names: `sql` has its text, which gives one column, `viewer`.
    """

    did: tuple[str, ...] = ()
    at_least: int = 1
    within: Shows | None = None
    without: Shows | None = None
    sql: str = ""


@dataclass(frozen=True)
class Suggestions:
    """What viewers are told of: things that events of a type name. `item` is the way to the name within `data`."""

    type: str
    item: tuple[str, ...]
    sources: tuple[str, ...] = (SIMILAR, FRIENDS)
    keep: int = 5


@dataclass(frozen=True)
class Config:
    """/etc/primetime/warehouse/audience.json, written by roles/warehouse."""

    database: str  # how PostgreSQL is reached as the owner of the tables
    parquet: Path  # the folder of the shows' files
    threads: int = 2
    memory_mb: int = 512
    quiet_s: int = 900  # a show without new events for so long is over
    spark: Path | None = None  # the folder of PySpark, where that computes instead of DuckDB
    audiences: dict[str, Audience] = field(default_factory=dict)
    suggestions: Suggestions | None = None


def load(path: Path) -> Config:
    """The file's settings; PrimetimeError when it is not there or not as declared here."""
    import msgspec  # imported late: topologies are read without it

    try:
        return msgspec.json.decode(path.read_bytes(), type=Config, dec_hook=lambda kind, value: kind(value))
    except FileNotFoundError as error:
        raise PrimetimeError(f"{path}: not there: converge this host, or pass --config") from error
    except (msgspec.DecodeError, msgspec.ValidationError) as error:
        raise PrimetimeError(f"{path}: {error}: converge this host again") from error
