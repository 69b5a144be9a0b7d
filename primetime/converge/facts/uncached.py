"""The ssh connector of `converge --no-cache`: it reads each fact from the host, each time that it is needed."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

from pyinfra.api.command import StringCommand
from pyinfra.connectors.util import CommandOutput

from primetime.converge.facts.fast_ssh import FastSSH


class UncachedSSH(FastSSH):
    """Keeps the open shell, but neither prefetches nor reuses facts."""

    @property
    def reuses_facts(self) -> bool:
        return False

    def _request(self, lines: Iterable[str]) -> None:
        """Request nothing in advance."""

    def run_shell_command(self, command: StringCommand, *args: Any, **arguments: Any) -> tuple[bool, CommandOutput]:
        self._retain_facts(lambda line, output: False)
        return super().run_shell_command(command, *args, **arguments)
