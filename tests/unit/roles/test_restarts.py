"""A converge that writes a file restarts the service that reads it.

Roles name the files of a service twice: as operations, and as paths whose times reveal an interrupted converge. If the
operation is missing, only the second converge restarts the service.
"""

import re
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from pyinfra.api.host import Host
from pyinfra.api.state import State
from pyinfra.connectors.util import CommandOutput, OutputLine
from pyinfra.context import ctx_host

from primetime.converge.dry_run.prediction import conditions_of, text_of
from primetime.converge.operation_names import operation_name
from primetime.converge.pyinfra_patches import call_of, pretend_done
from primetime.converge.restart import UNITS
from tests.support.hosts.every_role import declare_every_role, prepared
from tests.support.hosts.noted_hosts import RecordingConnector

pytestmark = [pytest.mark.merge, pytest.mark.usefixtures("no_local_hosts")]

COMPARED = re.compile(r"^find (.+?) (?:-type f -newermt|-newer) ")
WRITTEN = re.compile(r"^(/\S+)$| && mv \S+\.new (\S+)$")  # an upload, or a secret


class Running(RecordingConnector):
    """A host without files on which every unit runs. `compared` are the paths whose times were asked for."""

    def connect(self) -> None:
        self.compared: list[Path] = []

    def run_shell_command(self, command: Any, *args: Any, **arguments: Any) -> tuple[bool, CommandOutput]:
        text = command if isinstance(command, str) else command.get_raw_value()
        if found := COMPARED.match(text):
            self.compared += map(Path, found[1].split())
        lines = ["ActiveState=active", "ExecMainStartTimestamp=now"] if "ExecMainStartTimestamp" in text else [""]
        return True, CommandOutput([OutputLine("stdout", line) for line in lines])


@pytest.fixture
def state(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[State]:
    """One host of each group of the highly available store, and one with all other roles."""
    monkeypatch.setenv("PRIMETIME_HOME", str(tmp_path / "home"))
    with prepared(declare_every_role(tmp_path), tmp_path, Running) as state:
        yield state


def restarts_after(state: State, host: Host) -> Iterator[tuple[str, bool]]:
    """(operation, whether its change alone restarts or reloads a service) for each that writes a compared file."""
    operations = state.ops[host]
    commands = {key: list(map(text_of, data.command_generator())) for key, data in operations.items()}
    restarts = [
        conditions_of(data)
        for key, data in operations.items()
        if conditions_of(data) and commands[key] != ["systemctl daemon-reload"]
    ]

    def due(changed: str | None) -> int:
        for key, data in operations.items():
            pretend_done(data.operation_meta, lambda key=key: key == changed)
        return sum(all(gate() for gate in gates) for gates in restarts)

    for key, texts in commands.items():
        written = [Path(found[1] or found[2]) for found in map(WRITTEN.search, texts) if found]
        if any(path.is_relative_to(compared) for path in written for compared in host.connector.compared):
            yield operation_name(state, key), due(key) > due(None)


def test_each_file_whose_time_is_compared_causes_a_restart_when_it_is_written(state: State) -> None:
    found = []
    for host in state.inventory:
        if host.name.endswith("-1"):
            with ctx_host.use(host):
                found += restarts_after(state, host)
    assert ("Redis | Write redis.conf", True) in found
    assert sorted({operation for operation, restarts in found if not restarts}) == []


def test_the_exporter_of_each_host_reports_every_unit_that_a_converge_writes(state: State) -> None:
    for host in state.inventory:
        calls = {str(arguments.get("dest")): arguments for _, arguments in map(call_of, state.ops[host].values())}
        written = {Path(dest).name for dest in calls if str(Path(dest).parent) == UNITS and "@." not in dest}
        pattern = calls[f"{UNITS}/primetime-base-exporter.service"]["units"]
        assert {name for name in written if not re.fullmatch(pattern, name)} == set()
        assert {unit.name for unit in calls["/etc/primetime/base/exporter/units.prom"]["units"]} <= written
