"""The commands that delete something on a host, and the dry run of `core/deletion.py`."""

from __future__ import annotations

import posixpath
from collections.abc import Callable, Mapping, Sequence
from typing import Any

from pyinfra.api import QuoteString, StringCommand
from pyinfra.api.host import Host
from pyinfra.api.state import State
from pyinfra.connectors.util import CommandOutput, OutputLine

from primetime.converge import host_programs
from primetime.converge.put_back.watch import watch
from primetime.converge.removal import items_on_host
from primetime.converge.removal.item_states import Item
from primetime.converge.removal.items_on_host import Outcome
from primetime.core import deletion
from primetime.core.errors import PrimetimeError
from primetime.core.messages.masking import masked
from primetime.drivers.ssh.site import PYTHON, source_of_call

NAMED_PATHS = 200  # the length of a command line is limited


class Removal(StringCommand):
    """Runs the program `source`. Its arguments only tell a dry run what is `expected` to go, and its `effects`."""

    def __init__(self, source: str, expected: Sequence[str], effects: Sequence[str] = ()) -> None:
        shown = sorted(expected, key=lambda path: path.count("/"))[:NAMED_PATHS]
        super().__init__(PYTHON, "delete", *map(QuoteString, [*shown, *effects]), _stdin=source)
        self.expected = expected


class DeletionCommand(Removal):
    """Deletes `paths` by their kinds."""

    def __init__(self, paths: Mapping[str, str], expected: Sequence[str]) -> None:
        super().__init__(source_of_call(deletion, "delete", paths=paths), expected)


class Withdrawal(Removal):
    """Calls a function of items_on_host.py that removes `items`. With `stops`, they are the files of units.

    `list_arguments` is called when the command runs, because operations before it may declare more.
    """

    def __init__(
        self,
        items: Mapping[str, Item],
        function: str,
        list_arguments: Callable[[], dict[str, Any]],
        effects: Sequence[str] = (),
        stops: bool = False,
    ) -> None:
        super().__init__("", [item["label"] for item in items.values()], effects)
        self.stops = stops
        self._items = items
        self._function = function
        self._list_arguments = list_arguments

    def execute(self, state: State, host: Host, connector_arguments: Any) -> Any:
        command = host_programs.silent_call(items_on_host, self._function, **self._list_arguments())
        return command.execute(state, host, {**connector_arguments, **command.connector_arguments})


class LastWithdrawal(Withdrawal):
    """Also tries the services that no operation has tried without the items, and reports all that has failed."""

    def execute(self, state: State, host: Host, connector_arguments: Any) -> Any:
        try:
            outcome: Outcome = host_programs.call(items_on_host, self._function, host, **self._list_arguments())
        except PrimetimeError as error:
            outcome = {"failures": [error.message], "readers": {}}
        lines = outcome["failures"]
        for service, action in outcome["readers"].items():
            paths = [item["place"] for item in self._items.values() if service in item["readers"]]
            is_done, output = watch(service).try_without(paths, action, host, connector_arguments)
            if not is_done:
                lines += output.output_lines or [f"{service} does not {action}"]
        return not lines, CommandOutput([OutputLine("stderr", masked(line)) for line in lines])


def list_effects(items: Mapping[str, Item], stops: bool) -> list[str]:
    """The commands for services that the removal of these items leads to."""
    if stops:
        actions = {("stop", posixpath.basename(item["place"])) for item in items.values()}
    else:
        actions = {(action, service) for item in items.values() for service, action in item["readers"].items()}
    return [f"systemctl {action} {unit}" for action, unit in sorted(actions)]


def preview(host: Host, paths: Mapping[str, str]) -> deletion.Outcome:
    """The outcome that a deletion would have now."""
    outcome: deletion.Outcome = host_programs.call(deletion, "delete", host, paths=paths, dry=True)
    return outcome
