"""A running trial: its files, and the commands that it runs as the temporary role."""

import json
import shlex
import subprocess
import sys
import tempfile
from collections.abc import Callable
from dataclasses import dataclass, field
from datetime import datetime
from pathlib import Path
from typing import Any

import yaml

from primetime.core.errors import PrimetimeError
from primetime.core.messages.progress import Progress
from primetime.core.paths import PROJECT_VARIABLE, child_environment, home
from primetime.core.processes.subprocesses import dies_with_parent
from primetime.core.waiting import wait_while
from primetime.drivers.aws.call_log import CALL_LOG
from primetime.project.aws_trial import declaration, operator_role
from primetime.project.aws_trial.declaration import Scale
from primetime.providers.ec2.resources.existing import Aws
from primetime.topology import Topology, parse
from primetime.topology.ec2 import names as ec2_names

# In a trial's folder:
WORK = "work"  # it has keys, and is deleted
LOG = "commands.log"
CALLS = "work/calls"

MODULE = "primetime"
POLL_S = 10.0


def folder_of(name: str) -> Path:
    return home() / "aws-tests" / name


@dataclass
class Trial:
    """`services` has the caller's own credentials, for faults and observations. `data` is the topology's file."""

    services: Aws
    data: dict[str, Any]
    scale: Scale
    expires: datetime
    progress: Progress
    rehearsals: dict[str, dict[str, Any]] = field(default_factory=dict)  # run → certificate
    measured: dict[str, Any] = field(default_factory=dict)  # for the report

    @property
    def name(self) -> str:
        return str(self.data["name"])

    @property
    def folder(self) -> Path:
        return folder_of(self.name)

    @property
    def project(self) -> Path:
        return self.folder / WORK / "project"

    @property
    def group(self) -> str:
        """AWS's name of the collectors' group."""
        return ec2_names.group(self.name, "collector")

    @property
    def topology(self) -> Topology:
        return parse(yaml.safe_dump(self.data, sort_keys=False), "test --aws")

    def declare(self, **instead: Any) -> None:
        """Write the project's files from `data`, with other values for some keys."""
        declaration.write_project(self.project, self.data | instead, self.expires)

    def run(self, verb: str, *words: object, accept: tuple[int, ...] = (0,)) -> dict[str, Any]:
        """The JSON result of a command of the temporary role. PrimetimeError for another exit code."""
        line = [verb, "--json", *map(str, words)]
        code, output = self.execute(line, operator_role.assume(self.services, self.name))
        result: dict[str, Any] = json.loads(output.splitlines()[-1]) if output.endswith("}\n") else {}
        if code not in accept or "error" in result:
            reasons = result.get("verdict", {}).get("reasons") or [f"exit code {code}"]
            raise PrimetimeError(f"{verb}: {result.get('error', {}).get('message') or reasons[0]}")
        return result

    def execute(self, words: list[str], credentials: dict[str, str]) -> tuple[int, str]:
        """The exit code and standard output of a command. The log gets all that it prints."""
        environment = child_environment() | credentials | {"AWS_REGION": self.data["region"]}
        environment |= {PROJECT_VARIABLE: str(self.project), "PRIMETIME_TOPOLOGY": self.name}
        environment |= {"PRIMETIME_HOME": str(self.folder / WORK / "home"), CALL_LOG: str(self.folder / CALLS)}
        with (self.folder / LOG).open("a", buffering=1) as log, tempfile.TemporaryFile("w+") as output:
            log.write(f"$ primetime {shlex.join(words)}\n")
            self.progress(words[0])
            with subprocess.Popen(
                dies_with_parent([sys.executable, "-P", "-m", MODULE, *words]),
                cwd=self.project,
                env=environment,
                stdin=subprocess.DEVNULL,
                stdout=output,
                stderr=subprocess.PIPE,
                text=True,
                errors="replace",
            ) as child:
                try:
                    for line in child.stderr or ():
                        log.write(line)
                        self.progress(line.strip())
                    child.wait()
                finally:  # it must not create anything during the cleanup
                    child.kill()
                    child.wait()
            output.seek(0)
            text = output.read()
            log.write(text)
        return child.returncode, text

    def wait_while(self, problem: Callable[[], str], within_s: float) -> None:
        """Wait until there is no problem. PrimetimeError with the last one at the deadline."""
        if last := wait_while(problem, within_s, POLL_S, self.progress):
            raise PrimetimeError(f"after {within_s:.0f} s, {last}")
