"""Audiences and suggestions as a topology declares them, and the audience agent's configuration."""

from __future__ import annotations

from dataclasses import dataclass, field
from pathlib import Path

from primetime.core.errors import PrimetimeError
from primetime.core.shows.latest_shows import CalendarEntry

# Sources of suggestions.
SIMILAR = "similar"
FRIENDS = "friends"


@dataclass(frozen=True)
class Shows:
    """A selection of shows: the newest (`this`), the `last` N before it, or those `named`."""

    this: bool = False
    last: int = 0
    named: tuple[str, ...] = ()

    def of(self, newest_first: list[str]) -> list[str]:
        """Return the selected shows among `newest_first`."""
        if self.this:
            return newest_first[:1]
        if self.last:
            return newest_first[1 : 1 + self.last]
        return [show for show in newest_first if show in self.named]


@dataclass(frozen=True)
class Audience:
    """Viewers with an event of a type in `did` in `at_least` shows of `within`, and in no show of `without`.

    An empty `did` means any type, and no `within` means all shows. Alternatively, `sql` is a query that returns the
    audience in one column, `viewer`.
    """

    did: tuple[str, ...] = ()
    at_least: int = 1
    within: Shows | None = None
    without: Shows | None = None
    sql: str = ""


@dataclass(frozen=True)
class Suggestions:
    """Suggests items that are named in events of one type. `item` is the path to the name within `data`."""

    type: str
    item: tuple[str, ...]
    sources: tuple[str, ...] = (SIMILAR, FRIENDS)
    keep: int = 5


@dataclass(frozen=True)
class Config:
    """The contents of /etc/primetime/warehouse/audience.json, written by roles/warehouse."""

    database: str  # PostgreSQL connection string for the owner of the tables
    parquet: Path  # directory of the shows' Parquet files
    threads: int = 2
    memory_mb: int = 512
    quiet_s: int = 900  # a show is over after this long without new events
    spark: Path | None = None  # PySpark's directory, if Spark is used instead of DuckDB
    audiences: dict[str, Audience] = field(default_factory=dict)
    suggestions: Suggestions | None = None
    calendar: tuple[CalendarEntry, ...] = ()
    unverified: bool = False  # whether unverified events count for audiences and suggestions


def load(path: Path) -> Config:
    """Read the file. Raises PrimetimeError if it is missing or does not match Config."""
    import msgspec  # imported late: topologies are read without it

    try:
        return msgspec.json.decode(path.read_bytes(), type=Config, dec_hook=lambda kind, value: kind(value))
    except FileNotFoundError as error:
        raise PrimetimeError(f"{path}: not there", hint="converge this host, or pass --config") from error
    except (msgspec.DecodeError, msgspec.ValidationError) as error:
        raise PrimetimeError(f"{path}: {error}", hint="converge this host again") from error
