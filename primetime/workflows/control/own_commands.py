"""Runs primetime commands as separate processes, so that they neither slow down the live page nor share its locks."""

from __future__ import annotations

import json
import re
import subprocess
import sys
import threading
from collections.abc import Callable
from typing import Any

from primetime.core.errors import PrimetimeError
from primetime.core.paths import child_environment
from primetime.core.processes.subprocesses import dies_with_parent
from primetime.core.terminal.console import PROGRESS_FORMAT
from primetime.inventory.cluster_identity import ClusterIdentity
from primetime.topology.handover import EXPECTED_CLUSTER

_ERROR_PREFIX = '{"error":'  # instead of a result, also with exit code 3


class OwnCommands:
    """Runs commands as children that end with this process. With a `cluster`, they refuse to work on any other."""

    def __init__(self, cluster: ClusterIdentity | None = None) -> None:
        self._expected = {EXPECTED_CLUSTER: cluster.encode()} if cluster else {}
        self._children: set[subprocess.Popen[str]] = set()
        self._ended = threading.Event()

    def end(self) -> None:
        """End all running commands, and prevent new ones."""
        self._ended.set()
        self.interrupt()

    def interrupt(self) -> None:
        """End all running commands. Each gets one signal, since a second one would cut its cleanup short."""
        for child in list(self._children):
            self._children.discard(child)
            child.terminate()

    def run(
        self,
        arguments: list[str],
        topology: str,
        say: Callable[[str], None],
        is_cleanup: bool = False,
        codes: tuple[int, ...] = (0, 3),
    ) -> dict[str, Any]:
        """The result of `primetime ARGUMENTS --json -t TOPOLOGY`, if its exit code is one of `codes`."""
        if self._ended.is_set() and not is_cleanup:
            raise PrimetimeError("the live page is stopping")
        command = [sys.executable, "-P", "-m", "primetime", *arguments, "-t", topology, "--json"]
        child = subprocess.Popen(
            dies_with_parent(command),
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            text=True,
            env={**child_environment(), **self._expected, PROGRESS_FORMAT: "json"},
            start_new_session=True,  # the live page itself handles Ctrl-C
        )
        self._children.add(child)
        errors: list[str] = []
        listener = threading.Thread(target=_forward_progress, args=(child, say, errors), daemon=True)
        listener.start()
        try:
            assert child.stdout
            out = child.stdout.read().splitlines()
            child.wait()
            listener.join()
        except KeyboardInterrupt:  # it has to release the topology's lock before anything is repaired
            child.terminate()
            child.wait()
            raise
        finally:
            self._children.discard(child)
        last_line = out[-1] if out else ""
        has_result = last_line.startswith("{") and not last_line.startswith(_ERROR_PREFIX)
        if child.returncode not in codes or not has_result:
            raise PrimetimeError(errors[-1] if errors else f"{arguments[0]} failed with exit code {child.returncode}")
        return dict(json.loads(last_line))


def group_digits(text: str) -> str:
    """Format numbers: 100000 becomes 100,000."""
    return re.sub(r"\b\d{4,}\b", lambda match: f"{int(match[0]):,}", text)


def _forward_progress(child: subprocess.Popen[str], say: Callable[[str], None], errors: list[str]) -> None:
    """Forward the steps of a command, and collect its other lines."""
    assert child.stderr
    for line in child.stderr:
        try:
            step = json.loads(line)["step"]
        except (ValueError, TypeError, KeyError):
            if line.strip():
                errors.append(line.strip().removeprefix("primetime: "))
            continue
        if step:
            say(group_digits(step))
