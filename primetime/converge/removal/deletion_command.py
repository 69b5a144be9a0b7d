"""Runs `core/deletion.py` on a host, as a command of an operation or as a dry run."""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence

from pyinfra.api import QuoteString, StringCommand
from pyinfra.api.host import Host

from primetime.core import deletion
from primetime.core.errors import PrimetimeError
from primetime.drivers.ssh.site import PYTHON, source_of_call

NAMED_PATHS = 200  # the length of a command line is limited


class DeletionCommand(StringCommand):
    """Deletes `paths` by their kinds. Its arguments only tell a dry run which paths are `expected` to go."""

    def __init__(self, paths: Mapping[str, str], expected: Sequence[str]) -> None:
        shown_paths = sorted(expected, key=lambda path: path.count("/"))[:NAMED_PATHS]
        source = source_of_call(deletion, "delete", paths=paths)
        super().__init__(PYTHON, "delete", *map(QuoteString, shown_paths), _stdin=source)
        self.expected = expected


def preview(host: Host, paths: Mapping[str, str]) -> deletion.Outcome:
    """The outcome that a deletion would have now."""
    source = source_of_call(deletion, "delete", paths=paths, dry=True)
    has_answered, output = host.run_shell_command(StringCommand(PYTHON), _stdin=source)
    if not has_answered:
        raise PrimetimeError(f"{host.name}: cannot list the files to delete: {' '.join(output.stderr_lines[-1:])}")
    outcome: deletion.Outcome = json.loads(output.stdout_lines[-1])
    return outcome
