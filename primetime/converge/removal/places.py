"""Knows the places on a host that declared and recorded paths lead to, so that their spelling does not count."""

from __future__ import annotations

import posixpath
from collections import defaultdict
from collections.abc import Iterable, Sequence
from dataclasses import replace
from pathlib import PurePosixPath

from pyinfra.api.host import Host

from primetime.converge import host_programs
from primetime.converge.removal import item_states, places_on_host
from primetime.converge.removal.claims import Claim, Shape
from primetime.converge.removal.declared import Declarations
from primetime.converge.removal.item_states import FILE, LINK_TO, Item
from primetime.converge.removal.places_on_host import Located, Place
from primetime.converge.removal.record import Record, Resources


class Places:
    """A claim leads through the links as they are declared, and a recorded path through those that the host has.

    `own_links` are the recorded links that go if no operation declares them. Raises PrimetimeError.
    """

    def __init__(self, host: Host, claims: Sequence[Claim], recorded: Iterable[str], own_links: Sequence[Item]) -> None:
        self._claims = claims
        paths = {*recorded, *(claim.path for claim in claims)}
        paths |= {posixpath.join(claim.path, claim.name) for claim in claims if claim.name}
        located: Located = {"now": {}, "declared": {}, "backups": [], "empty_folders": []}
        if paths:
            located = host_programs.call(
                places_on_host,
                "locate",
                host,
                paths=sorted(paths),
                links=[(claim.path, claim.target) for claim in claims if claim.shape == Shape.LINK],
                own_links={item["place"]: item["proof"].removeprefix(LINK_TO) for item in own_links},
                backups=item_states.REPLACED,
            )
        self._now = {path: Place(*place) for path, place in located["now"].items()}
        self._declared = {path: Place(*place) for path, place in located["declared"].items()}
        self._backups = located["backups"]
        self.empty_folders = set(located["empty_folders"])  # where a link is declared
        self._own_links = [self.of_item(item) for item in own_links]
        self._claims_by_place = defaultdict[str, list[Claim]](list)
        for claim in claims:
            self._claims_by_place[self.of_claim(claim)].append(claim)

    def list_claims(self, place: str) -> list[Claim]:
        return self._claims_by_place[place]

    def is_folder(self, path: str) -> bool:
        return path in self._declared and self._declared[path].is_folder

    def path_of(self, claim: Claim) -> str:
        """`files.put` copies into a folder that it finds."""
        return posixpath.join(claim.path, claim.name) if claim.name and self.is_folder(claim.path) else claim.path

    def of_claim(self, claim: Claim) -> str:
        """An edit goes through a link."""
        place = self._declared[self.path_of(claim)]
        return place.content if claim.shape in (Shape.EDITED, Shape.FOLDER) else place.name

    def of_path(self, path: str) -> str:
        return self._now[path].name if path in self._now else path

    def of_item(self, item: Item) -> str:
        if item["kind"] in item_states.WITHOUT_PATH:
            return item["place"]
        place = self._now[item["place"]]
        return place.name if item["kind"] == FILE else place.content

    def is_behind_own_link(self, place: str) -> bool:
        """Whether the host shows another file at the place of a claim, through a link that goes."""
        return any(place.startswith(f"{link}/") for link in self._own_links)

    def has_backup(self, place: str) -> bool:
        return place in map(self.of_path, self._backups)

    def respell(self, record: Record) -> Record:
        """The record with the declared spelling of its paths."""
        spelt = {claim.path for claim in self._claims}
        declared = {self._declared[path].name: path for path in sorted(spelt)}

        def respelt(path: str) -> str:
            return path if path in spelt else declared.get(self.of_path(path), path)

        roles = {}
        for group, resources in record.roles.items():
            paths = tuple(map(respelt, resources.paths))
            roles[group] = replace(resources, paths=paths, data=tuple(map(respelt, resources.data)))
        return replace(
            record,
            roles=roles,
            contents={respelt(path): names for path, names in record.contents.items()},
            folders={respelt(path): kind for path, kind in record.folders.items()},
            links={respelt(path): target for path, target in record.links.items()},
        )

    def add_other_spellings(self, declared: Declarations, record: Record) -> None:
        """Let the removal of a role see what is still needed in its folders, and which files have a backup."""
        recorded = {path for resources in record.all_resources() for path in (*resources.paths, *resources.data)}
        spellings = {self.of_path(path): path for path in sorted({*recorded, *self._backups})}
        others = set()
        for path in (*declared.everything.paths, *declared.everything.data):
            place = self._declared[path].name if path in self._declared else path
            for known in filter(spellings.__contains__, (place, *map(str, PurePosixPath(place).parents))):
                others.add(spellings[known] + place.removeprefix(known))
        others -= {*declared.everything.paths, *declared.everything.data}
        declared.everything |= Resources(paths=tuple(others))
        declared.replaced = {path for path in declared.replaced if not self.has_backup(self.of_path(path))}
