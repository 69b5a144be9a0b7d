"""How a demo was started, and the commands that its user types for it, outside the container or VM.

The scripts in `vm/` and the Vagrantfile name themselves in PRIMETIME_LAUNCHER, as `KIND` or `KIND:DETAIL`. They set it
only for the demo and its live page, so a command in a shell of the container or VM gets the plain hints.
"""

from __future__ import annotations

import os
import shlex
import shutil
from collections.abc import Mapping
from dataclasses import dataclass
from ipaddress import ip_address
from pathlib import Path
from typing import ClassVar
from urllib.parse import urlsplit

from primetime.core import program
from primetime.core.paths import page

VARIABLE = "PRIMETIME_LAUNCHER"
OPTIONS_VARIABLE = "PRIMETIME_DEMO_OPTIONS"
ADDRESS = "ADDRESS"  # in a command, for the laptop's address, which a container or VM cannot know
_PORT = "8300"
_PUBLIC = f"http://{ADDRESS}:{_PORT}"
_PROVISION = "sh /opt/primetime-demo/primetime/vm/provision.sh"


def phones_can_open(url: str) -> bool:
    """Whether an address of the voting page leads another device to this demo."""
    host = urlsplit(url).hostname
    if not host:
        return False
    try:
        address = ip_address(host)
    except ValueError:
        return host.rstrip(".").rpartition(".")[2] != "localhost"
    return not (address.is_loopback or address.is_unspecified)


@dataclass(frozen=True)
class Launcher:
    """The user runs primetime itself, from a clone or installed. Each method returns a command line to copy."""

    topology: str = ""
    holds_terminal: ClassVar[bool] = True  # the live page runs until Ctrl-C

    @property
    def is_direct(self) -> bool:
        return type(self) is Launcher

    def equivalent_of(self, *words: str) -> str:
        """Does what this command of primetime would do. `demo` and `down` must also work once the demo has ended."""
        match words:
            case ("down",):
                return self.delete()
            case ("demo", *options) if not options or options[0].startswith("-"):
                return self.restart_with(*options)
        return self.command(*words)

    def command(self, *words: str) -> str:
        """Runs a command of primetime, such as `status`, on the demo."""
        return program.command(*words, topology=self.topology)

    def restart_with(self, *options: str) -> str:
        """Starts the demo again with these options of `demo`."""
        return self.command("demo", *options)

    def let_phones_in(self) -> str:
        """Shares the live page in the laptop's network. It may contain ADDRESS."""
        return self.command("stage", "--share")

    def show_page(self) -> str:
        """Prints the live page's address with its token."""
        return self.command("stage")

    def use_hosts(self, *options: str) -> str:
        """Replaces a demo as processes by one on hosts, with these further options of `demo`."""
        [called, *arguments] = shlex.split(self.restart_with("--provider", "nspawn", *options))
        path = called if "/" in called else shutil.which(called) or called  # sudo has its own PATH
        return f"{self.delete()} && {shlex.join(['sudo', path, *arguments])}"

    def delete(self) -> str:
        """Stops the demo, and deletes it with its data."""
        return self.command("down")

    def _inside(self, *words: str) -> list[str]:
        return ["primetime", *program.with_topology(words, self.topology)]


@dataclass(frozen=True)
class Vagrant(Launcher):
    """`vagrant up`, with a VM or with Docker."""

    is_powershell: bool = False
    holds_terminal: ClassVar[bool] = False

    def command(self, *words: str) -> str:
        return f'vagrant ssh -c "sudo {shlex.join(self._inside(*words))}"'

    def restart_with(self, *options: str) -> str:
        return self._vagrant("up", {OPTIONS_VARIABLE: shlex.join(_demo_options(*options))})

    def let_phones_in(self) -> str:
        return self._vagrant("reload", {"PRIMETIME_SHARE": "1"})

    def show_page(self) -> str:
        return self._vagrant("up", {})

    def use_hosts(self, *options: str) -> str:
        then = ";" if self.is_powershell else " &&"
        return f"{self.delete()}{then} {self.restart_with('--provider', 'nspawn', *options)}"

    def delete(self) -> str:
        return "vagrant destroy -f"

    def _vagrant(self, verb: str, changes: Mapping[str, str]) -> str:
        """Repeats the variables of the present start, because Vagrant remembers none."""
        defaults = {"PRIMETIME_TOPOLOGY": "", OPTIONS_VARIABLE: "", "PRIMETIME_PORT": _PORT, "PRIMETIME_SHARE": "0"}
        present = {name: os.environ.get(name) or default for name, default in defaults.items()}
        variables = {name: value for name, value in {**present, **changes}.items() if value != defaults[name]}
        assignments = [self._assignment(name, value) for name, value in variables.items()]
        return " ".join([*assignments, "vagrant", verb])

    def _assignment(self, name: str, value: str) -> str:
        if not self.is_powershell:
            return f"{name}={shlex.quote(value)}"
        escaped = value.replace("'", "''")
        return f"$env:{name}='{escaped}';"


@dataclass(frozen=True)
class Container(Launcher):
    """`docker run` or `podman run`. Its options cannot change, so the user ends it with Ctrl-C and runs another."""

    engine: str = "docker"
    name: str = "primetime"

    def command(self, *words: str) -> str:
        return shlex.join([self.engine, "exec", "-it", self.name, *self._inside(*words)])

    def restart_with(self, *options: str) -> str:
        return self._run(_demo_options(*options), os.environ.get("PRIMETIME_PUBLIC", ""), _is_privileged())

    def let_phones_in(self) -> str:
        return self._run(_demo_options(), _PUBLIC, _is_privileged())

    def show_page(self) -> str:
        return f"{self.engine} logs {self.name}"

    def use_hosts(self, *options: str) -> str:
        return self._run(_demo_options(*options), os.environ.get("PRIMETIME_PUBLIC", ""), is_privileged=True)

    def delete(self) -> str:
        return f"{self.engine} rm -fv {self.name}"

    def _run(self, demo_options: list[str], public: str, is_privileged: bool) -> str:
        words = [self.engine, "run", "--rm", "-it"]
        if is_privileged:
            words += ["--privileged", "--cgroupns", "private", "--pids-limit", "-1"]
        ports = f"{urlsplit(public).port or _PORT}:{_PORT}"
        words += ["-p", ports if phones_can_open(public) else f"127.0.0.1:{ports}"]
        if public:
            words += ["-e", f"PRIMETIME_PUBLIC={public}"]
        if Path("/project/primetime.toml").exists():
            words += ["-v", "/path/to/my-show:/project"]
        words += ["-v", "primetime-cache:/root/.cache/primetime"]
        return shlex.join([*words, "primetime", *demo_options])


@dataclass(frozen=True)
class Machine(Launcher):
    """`vm/provision.sh`, in Lima, WSL2 or any other Debian machine. Its installed copy keeps the project."""

    as_root: str = "sudo"  # runs a command in the machine
    deletion: str = ""
    holds_terminal: ClassVar[bool] = False

    def command(self, *words: str) -> str:
        return f"{self.as_root} {shlex.join(self._inside(*words))}"

    def restart_with(self, *options: str) -> str:
        assignment = f"{OPTIONS_VARIABLE}={shlex.join(_demo_options(*options))}"
        return f"{self.as_root} env {shlex.quote(assignment)} {_PROVISION}"

    def let_phones_in(self) -> str:
        return f"{self.as_root} {_PROVISION} --share 0.0.0.0 --public {_PUBLIC}"

    def show_page(self) -> str:
        return f"{self.as_root} cat /run/primetime-demo.log"

    def use_hosts(self, *options: str) -> str:
        return f"{self.command('down')}; {self.restart_with('--provider', 'nspawn', *options)}"

    def delete(self) -> str:
        return self.deletion or f"{self.as_root} systemctl disable --now primetime-demo; {self.command('down')}"


def current(topology: str = "") -> Launcher:
    """The launcher of this process. `topology` is the value of `-t` in its commands, by default this command's."""
    kind, _, detail = os.environ.get(VARIABLE, "").partition(":")
    name = shlex.quote(detail)
    match kind:
        case "vagrant":
            return Vagrant(topology, is_powershell=detail == "powershell")
        case "docker" | "podman":
            return Container(topology, kind, detail or Container.name)
        case "lima":
            return Machine(topology, f"limactl shell {name} sudo", f"limactl delete --force {name}")
        case "wsl":  # the distribution may hold more than the demo
            return Machine(topology, f"wsl -d {name} -u root")
        case "ec2":
            return Machine(topology, deletion="primetime demo end")
        case "machine":
            return Machine(topology)
    return Launcher(topology)


def advice_for_phones(started: Launcher) -> list[str]:
    """The lines for a terminal that say how to let phones in."""
    command = started.let_phones_in()
    first_step = "press Ctrl-C and " if started.holds_terminal else ""
    lines = [f"phones cannot reach this page; to let them vote, {first_step}run:", f"  {command}"]
    if ADDRESS in command:
        lines.append(f"  {ADDRESS} is your laptop's address in the room's network")
    if isinstance(started, Machine):
        lines.append(f"  the laptop must forward port {_PORT} to this machine: see {page('start/demo.md')}")
    return lines


def _demo_options(*added: str) -> list[str]:
    """The options with which the demo was started, and then these. The last of two equal options counts."""
    given = os.environ.get(OPTIONS_VARIABLE, "")
    try:
        return [*shlex.split(given), *added]
    except ValueError:  # a container's arguments come unquoted, and a path may have an apostrophe
        return [*given.split(), *added]


def _is_privileged() -> bool:
    return os.access("/sys/kernel", os.W_OK)  # otherwise /sys is mounted read-only
