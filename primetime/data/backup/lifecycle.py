"""Keeps backups usable under a bucket's lifecycle rules, which go by the age of an object and not by its use.

A piece in cold storage is written again from the store, and manifests and the history after 7 days. While a kept
manifest is cold, no piece is pruned. Under a rule that expires objects, each file is written again after half of its
lifetime.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from contextlib import suppress

from primetime.core import notices
from primetime.core.errors import PrimetimeError
from primetime.core.plurals import plural
from primetime.data.archive.places import THAW_HINT, Bucket, Destination, InColdStorage
from primetime.data.backup.vault import PIECES, Cold, Damaged, Vault

DAY_S = 86_400
RECORD_AGE_S = 7 * DAY_S  # well before the usual transition after 30 days
_RECORDS = ("backups", "history", "drills")  # small files that the store cannot replace
_ADVICE = "exclude the place from the bucket's rules for current versions"


def cold_pieces(place: Destination, topology: str) -> set[str]:
    """The pieces that a listing shows in cold storage. They may be thawed for some days."""
    objects = place.objects(f"{PIECES}{topology}.") if isinstance(place, Bucket) else {}
    return {name for name, item in objects.items() if item.is_cold}


def warn_of_cold(files: int, consequence: str) -> None:
    if files:
        problem = f"a lifecycle rule has moved {plural(files, 'file')} of the backups to cold storage"
        notices.send(f"warning: {problem}, so {consequence}: {_ADVICE}")


def renew(place: Destination, topology: str, now_s: float, heartbeat: Callable[[], None]) -> None:
    """Write files again before a rule takes them. Call it after pruning, when all files are in use."""
    if not isinstance(place, Bucket):
        return
    max_ages_s = {f"{folder}/{topology}/": float(RECORD_AGE_S) for folder in _RECORDS}
    if place.lifetime_s:
        days = plural(int(place.lifetime_s // DAY_S), "day")
        problem = f"a lifecycle rule deletes files of the backups after {days}"
        notices.send(f"warning: {problem}, so they last only while further backups write them again: {_ADVICE}")
        max_ages_s = dict.fromkeys(max_ages_s, min(RECORD_AGE_S, place.lifetime_s / 2))
        max_ages_s |= dict.fromkeys((f"erasures/{topology}/", f"{PIECES}{topology}."), place.lifetime_s / 2)
    for prefix, max_age_s in max_ages_s.items():
        for name, item in place.objects(prefix).items():
            if now_s - item.written_s > max_age_s:
                heartbeat()
                with suppress(InColdStorage, FileNotFoundError):
                    place.write(name, place.read(name))


def require_readable(vault: Vault, pieces: Iterable[str]) -> None:
    """Read pieces, and name all that are in cold storage in one error, because thawing takes hours."""
    cold = list[str]()
    damage = list[Damaged]()
    for piece in sorted(pieces):
        try:
            vault.get(piece)
        except Cold as error:
            cold.append(error.address)
        except Damaged as error:
            damage.append(error)
    if cold:
        count = plural(len(cold), "object of the backup is", "objects of the backup are")
        raise PrimetimeError(f"{count} in cold storage", "\n  ".join([THAW_HINT, *cold]))
    if damage:
        raise damage[0]
