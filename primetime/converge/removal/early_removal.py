"""Removes withdrawn items within a project's operations, where the end of the converge would be too late.

An item that is in the way of an operation goes right before it. A service's files go with its first change, so that one
trial has the new files without the old ones. The last step of withdrawals.py removes all others.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from functools import partial
from itertools import chain, islice

from pyinfra.api.command import PyinfraCommand
from pyinfra.api.exceptions import OperationError
from pyinfra.api.host import Host

from primetime.converge.project_code.state import Commands, ProjectState
from primetime.converge.put_back.watch import list_watches
from primetime.converge.removal.claims import Claim, Shape
from primetime.converge.removal.deletion_command import Withdrawal
from primetime.converge.removal.item_states import FILE, LINK_TO, Item, Spared
from primetime.converge.removal.readers import Readers


def is_in_the_way(item: Item, claim: Claim, place: str) -> bool:
    """Whether the operation of a claim at `place` would go through an item's file, or fail because of it."""
    if item["kind"] != FILE or claim.shape == Shape.ABSENT:
        return False
    if place.startswith(f"{item['place']}/"):
        return True
    if item["place"].startswith(f"{place}/"):
        return claim.shape != Shape.FOLDER
    return item["place"] == place and not has_shape(item, claim)


def has_shape(item: Item, claim: Claim) -> bool:
    """Whether a claim is for the same kind of file as the recorded one."""
    if item["proof"].startswith(LINK_TO):
        return claim.shape == Shape.LINK
    return claim.shape in (Shape.FILE, Shape.ANY_FILE)


class EarlyRemoval:
    """Adds commands to the operations of one host."""

    def __init__(self, state: ProjectState, host: Host) -> None:
        self._state = state
        self._host = host

    def clear_before(self, op_hash: str, place: str, items: Mapping[str, Item]) -> None:
        """Remove items before the operation for `place` reads its facts."""
        self._add_to_trials(items)
        command = Withdrawal(items, "clear", lambda: {"keys": list(items), "place": place})
        self._wrap(op_hash, self._clearing, command)

    def remove_with_changes(self, items: Mapping[str, Item], readers: Readers, spared: Callable[[], Spared]) -> None:
        """Remove each item before the first command that changes, starts or reloads a service which reads it."""
        self._add_to_trials(items)
        waiting = dict(items)
        for op_hash in filter(self._state.ops[self._host].__contains__, self._state.project_order):
            services = readers.concerned_by(op_hash)
            keys = [key for key, item in items.items() if services & item["readers"].keys()]
            if keys:
                self._wrap(op_hash, self._removing, keys, waiting, spared)

    def _add_to_trials(self, items: Mapping[str, Item]) -> None:
        for service, watch in list_watches(self._host).items():
            watch.deleted += [item["place"] for item in items.values() if item["readers"].get(service) == "reload"]

    def _wrap(self, op_hash: str, wrapper: Callable[..., Iterator[PyinfraCommand]], *arguments: object) -> None:
        data = self._state.ops[self._host][op_hash]
        data.command_generator = partial(wrapper, data.command_generator, *arguments)

    def _clearing(self, generator: Commands, command: Withdrawal) -> Iterator[PyinfraCommand]:
        yield from self._announced(command)
        if self._state.is_executing:
            yield from generator()
            return
        with suppress(OperationError):  # in a dry run, the items are still in its way
            yield from generator()

    def _removing(
        self, generator: Commands, keys: list[str], waiting: dict[str, Item], spared: Callable[[], Spared]
    ) -> Iterator[PyinfraCommand]:
        commands = generator()
        first = list(islice(commands, 1))
        if first and self._state.is_executing:
            items = {key: waiting.pop(key) for key in keys if key in waiting}
            arguments = {"keys": list(items), "stopping": []}
            if items:
                yield from self._announced(Withdrawal(items, "remove", lambda: {**arguments, "spared": spared()}))
        yield from chain(first, commands)

    def _announced(self, command: Withdrawal) -> Iterator[PyinfraCommand]:
        return self._state.announce(lambda: iter([command]), self._host)
