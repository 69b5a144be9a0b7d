"""The program to which vagrant/handover.rb passes a command line of Vagrant.

    primetime --from-vagrant FOLDER HOME PROVIDER WORD...

FOLDER and HOME are those that the caller's Vagrant would use, and PROVIDER is the first one that works there.
"""

import argparse
import os
import sys
from collections.abc import Sequence

from primetime.core import notices, program
from primetime.core.errors import PrimetimeError
from primetime.core.guards import confirmation
from primetime.core.guards.refusals import require_named
from primetime.core.processes import interrupts
from primetime.core.project_folder.project_file import VARIABLE as TOPOLOGY_VARIABLE
from primetime.core.terminal.console import Console
from primetime.topology import load
from primetime.workflows.commands import VAGRANT_POLICIES
from primetime.workflows.lifecycle import vagrant
from primetime.workflows.lifecycle.vagrant import VagrantCommand

_WITH_TARGETS = {"status", "ssh", "ssh-config", "provision", *(name.partition(" ")[2] for name in VAGRANT_POLICIES)}


def parse(words: Sequence[str]) -> tuple[VagrantCommand, str | None]:
    """The command and its --provider. Vagrant itself checks the other options."""
    parser = argparse.ArgumentParser("vagrant", usage=argparse.SUPPRESS, add_help=False)
    for spellings in (["--provider"], ["--provision-with"], ["-c", "--command"], ["--host"]):
        parser.add_argument(*spellings, nargs="?")
    parser.add_argument("--provision", action=argparse.BooleanOptionalAction)
    own = words[: words.index("--")] if "--" in words else words
    options, others = parser.parse_known_args(own)
    verb, *targets = (word for word in others if not word.startswith("-"))
    if verb == "snapshot" and targets:
        verb, targets = f"snapshot {targets[0]}", targets[1 : -1 if targets[0] == "restore" else None]
    if verb != "ssh":
        targets += words[len(own) + 1 :]
    is_forced = not {"-f", "--force"}.isdisjoint(others)
    command = VagrantCommand(words, verb, targets if verb in _WITH_TARGETS else [], options.provision, is_forced)
    return command, options.provider


def run(console: Console, _folder: str, home: str, usable: str, *words: str) -> int:
    named = os.environ.get(TOPOLOGY_VARIABLE, "demo")
    require_named(TOPOLOGY_VARIABLE, named)
    program.select_topology(named)
    topology, (command, provider) = load(named), parse(words)
    default = os.environ.get("VAGRANT_DEFAULT_PROVIDER") or topology.provider.partition(":")[2] or usable
    topology = vagrant.with_provider(topology, provider, default)
    if not topology.provider.endswith(":lxc"):
        os.environ["VAGRANT_HOME"] = home  # with the caller's plugins and boxes, also after sudo
    code, then = vagrant.run(topology, command, console)
    if then and not code:
        sys.stdout.flush()
        os.execv(sys.executable, [sys.executable, "-P", "-m", "primetime", *then, "-t", named])
    return code


def main(arguments: Sequence[str]) -> int:
    console = Console(False)
    notices.listen(lambda text: console.print_error(f"primetime: {text}"))
    confirmation.ask_with(console.ask if console.can_ask() else None)
    try:
        interrupts.install(console.acknowledge_interrupt)
        return run(console, *arguments)
    except PrimetimeError as error:
        return console.fail(error.message, error.hint, error.exit_code)
    except KeyboardInterrupt:
        return console.fail("interrupted", "run the same command again to continue", 130)
