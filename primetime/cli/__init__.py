"""The command line. Each command has its own module, with `add(parser)` and `run(arguments, console) -> exit code`."""

import argparse
import gc
import os
import re
import sys
from collections.abc import Callable
from contextlib import AbstractContextManager, ExitStack, nullcontext
from functools import partial
from importlib import import_module
from typing import TYPE_CHECKING, NoReturn

from primetime import drivers
from primetime.cli import environment, failures
from primetime.cli.parser import Main, in_order
from primetime.core import notices, program
from primetime.core.errors import UsageError
from primetime.core.guards import confirmation
from primetime.core.guards.refusals import is_empty_variable, require_named
from primetime.core.paths import process_folder
from primetime.core.processes import interrupts
from primetime.core.project_folder.project_file import VARIABLE as TOPOLOGY_VARIABLE
from primetime.core.project_folder.project_file import default_topology
from primetime.core.records.run_log import RunLog
from primetime.core.terminal.console import Console
from primetime.workflows.commands import COMMANDS, FOR_EMERGENCIES, NEEDS_HOSTS, POLICIES, READ, action_of
from primetime.workflows.guards.needed_hosts import knowledge_for
from primetime.workflows.guards.policy import Effect, Policy, Trace

if TYPE_CHECKING:
    from primetime.topology import Topology

_Step = Callable[[int, Console], None]  # gets the exit code

_SELECTOR_NAMES = {
    "excepted": "--except",
    "also": "--with",
    "remove": "--remove",
    "what": "the show",
    "shows": "a show",
}


def main() -> NoReturn:
    if "_ARGCOMPLETE" in os.environ:
        _complete()
    gc.disable()  # during imports, which leave nothing to collect; the collector would take 20 ms
    drivers.hides_paramiko = True
    environment.normalise()
    program.remember_name()
    if sys.argv[1:2] == ["--from-vagrant"]:  # vagrant/handover.rb
        gc.enable()
        sys.exit(import_module("primetime.cli.from_vagrant").main(sys.argv[2:]))
    words = in_order(sys.argv[1:])
    own = _own_words(words)
    letters = "".join(word for word in own if re.fullmatch("-[qv]+", word))  # as in -vvv
    is_quiet = "q" in letters or "--quiet" in own
    is_verbose = "v" in letters or "--verbose" in own
    console = Console("--json" in own, quiet=is_quiet, verbose=is_verbose)
    at_end: list[_Step] = []
    try:
        interrupts.install(console.acknowledge_interrupt)
        with _preparing(own):
            code = _run(words, console, at_end)
    except BrokenPipeError:
        sys.stderr.close()  # the reader of our output has exited, so no message would arrive
        code = 1
    for step in at_end:
        step(code, console)
    if console.log:
        console.log.end(code)
    gc.freeze()  # otherwise Python searches all objects for garbage before it exits
    sys.exit(code)


def _preparing(words: list[str]) -> AbstractContextManager[None]:
    """A converge needs a second process, whose imports take longer than all of this one's."""
    if words[:1] != ["converge"] or {"-h", "--help"} & set(words):
        return nullcontext()
    from primetime.core.processes.converge_process import (
        starting_early,  # imported here because no other command needs it
    )

    return starting_early()


def _complete() -> None:
    """Print completions for the shell."""
    from primetime.cli import completion  # imported here because no other command needs it

    completion.complete(_parser(os.environ.get("COMP_LINE", "").split()[1:]))


def _run(words: list[str], console: Console, at_end: list[_Step] | None = None) -> int:
    """Run one command line and return its exit code. Errors become one sentence, and an object with --json."""
    if not words:
        sys.stderr.write(_parser(words).format_first_steps())
        return 2
    notices.listen(lambda text: console.print_error(f"primetime: {text}"))
    confirmation.ask_with(console.ask if console.can_ask() else None)
    loaded: list[Topology] = []  # gets the command's topology, once the command has loaded it
    with ExitStack() as cleanup:
        try:
            if words[0] == "help" and words[1:]:  # `in_order` has left it only before a page
                return _print_page(words[1:], console)
            arguments = _parser(words).parse_args(words)
            _apply_output_options(arguments, console)
            cleanup.enter_context(confirmation.answering(getattr(arguments, "yes", None)))
            cleanup.enter_context(confirmation.accepting(getattr(arguments, "accept", None)))
            _require_selected(arguments, words)
            cleanup.enter_context(knowledge_for(action_of(arguments)))
            cleanup.enter_context(_tolerating_broken_files(arguments))
            _start_logins(arguments)
            _select_topology(arguments, words, cleanup, loaded)
            _require_hosts(arguments)
            _open_log(arguments, words, console)
            _note_for_history(arguments, words, cleanup, loaded, at_end)
            return _call_command(arguments, console)
        except BrokenPipeError:
            raise
        except (Exception, KeyboardInterrupt) as error:
            return failures.report(error, words, loaded, console)


def _apply_output_options(arguments: argparse.Namespace, console: Console) -> None:
    """The console is older than the parser, so it does not know abbreviations such as `--js`."""
    console.as_json |= getattr(arguments, "json", False)
    console.quiet |= getattr(arguments, "quiet", False)
    console.verbose |= getattr(arguments, "verbose", False)


def _print_page(words: list[str], console: Console) -> int:
    from primetime.cli import manual  # imported here to keep `--help` fast

    return manual.run(words, console)


def _tolerating_broken_files(arguments: argparse.Namespace) -> AbstractContextManager[None]:
    if arguments.verb not in FOR_EMERGENCIES and action_of(arguments) not in FOR_EMERGENCIES:
        return nullcontext()
    from primetime.rolespec import broken_files  # imported here to keep `--help` fast

    return broken_files.tolerating()


def _start_logins(arguments: argparse.Namespace) -> None:
    """A command with a function `start_logins` logs in to hosts while the remaining steps import and validate."""
    if start := getattr(import_module(f"primetime.cli.{arguments.verb}"), "start_logins", None):
        start(arguments)


def _select_topology(
    arguments: argparse.Namespace, words: list[str], cleanup: ExitStack, loaded: list[Topology]
) -> None:
    if not hasattr(arguments, "topology"):
        return
    program.select_topology(arguments.topology)
    if is_empty_variable(TOPOLOGY_VARIABLE):
        _object_to_default_topology(POLICIES[action_of(arguments)], arguments, words)
    _read_once(arguments.topology, cleanup, loaded, partial(_name_other_clusters, arguments, words))


def _open_log(arguments: argparse.Namespace, words: list[str], console: Console) -> None:
    if _trace_of(arguments) is not Trace.LOG_AND_HISTORY:
        return
    if arguments.topology != "demo" and not _names_topology(words):
        console.progress(f"topology: {arguments.topology}")  # it comes from primetime.toml, not from this line
    console.log = RunLog(arguments.verb, _name_of(arguments.topology), sys.argv[1:])


def _note_for_history(
    arguments: argparse.Namespace,
    words: list[str],
    cleanup: ExitStack,
    loaded: list[Topology],
    at_end: list[_Step] | None,
) -> None:
    """The command line gets one entry with its exit code, in the place of those of its workflows."""
    if _trace_of(arguments) is Trace.NONE:
        return
    from primetime.cli.history_entry import Recorder  # imported here to keep reading commands fast
    from primetime.workflows.guards.history_entry import is_command

    is_command.set()
    cleanup.callback(is_command.clear)
    if at_end is not None:
        at_end.append(Recorder(arguments, words, loaded).end)


def _call_command(arguments: argparse.Namespace, console: Console) -> int:
    run = import_module(f"primetime.cli.{arguments.verb}").run
    gc.freeze()  # imported objects are permanent, so collections can skip them
    gc.enable()
    code: int = run(arguments, console)
    if code:
        console.report_failure(code)
    return code


def _own_words(words: list[str]) -> list[str]:
    return words[: words.index("--")] if "--" in words else words


def _names_topology(words: list[str]) -> bool:
    return any(re.match(r"-[qv]*t|--top|-i$|--inventory", word) for word in _own_words(words))


def _name_other_clusters(arguments: argparse.Namespace, words: list[str], topology: Topology) -> None:
    is_chosen = _names_topology(words) or bool(os.environ.get(TOPOLOGY_VARIABLE))
    if not is_chosen and arguments.topology == default_topology():
        from primetime.cli import other_clusters  # imported here to keep `--help` fast

        action = action_of(arguments)
        other_clusters.announce(topology, action, POLICIES[action], words, getattr(arguments, "yes", False))


def _object_to_default_topology(policy: Policy, arguments: argparse.Namespace, words: list[str]) -> None:
    """Refuse, ask or warn if a change would go to the default topology, because the variable is empty."""
    from primetime.topology import load  # imported here to keep `--help` fast
    from primetime.workflows.guards.changing import check_variable

    is_default = arguments.topology == default_topology() and not _names_topology(words)
    is_used = action_of(arguments) not in ("demo end", "demo extend")
    if is_default and is_used and policy.effect is not Effect.READS:
        effective = READ if _is_dry(policy, arguments) else policy
        check_variable(TOPOLOGY_VARIABLE, action_of(arguments), effective, load(arguments.topology))


def _read_once(given: str, cleanup: ExitStack, loaded: list[Topology], on_load: Callable[[Topology], None]) -> None:
    """Keep the command's topology from its first `load` on. `loaded` and `on_load` get it then."""
    from primetime.topology.handover import EXPECTED_CLUSTER, reading_once  # imported here to keep `--help` fast

    expected = os.environ.pop(EXPECTED_CLUSTER, "")

    def keep(topology: Topology) -> None:
        if expected:
            from primetime.inventory.cluster_identity import ClusterIdentity

            ClusterIdentity.decode(expected).require(topology)
        loaded.append(topology)
        on_load(topology)

    cleanup.enter_context(reading_once(given, keep))


def _require_selected(arguments: argparse.Namespace, words: list[str]) -> None:
    """EmptySelector if the command line has an empty value for something that chooses what to change."""
    has_empty_word = any(not word or word.endswith("=") for word in words)  # otherwise "" is the parser's default
    for name in POLICIES[action_of(arguments)].selectors:
        if (value := getattr(arguments, name)) or has_empty_word:
            require_named(_SELECTOR_NAMES.get(name, f"the {name}"), value)


def _require_hosts(arguments: argparse.Namespace) -> None:
    """UsageError if the action needs hosts, and the cluster runs as processes."""
    if action_of(arguments) not in NEEDS_HOSTS:
        return
    from primetime.topology import load  # imported here to keep `--help` fast

    if process_folder(_name_of(arguments.topology)).is_dir():  # so that no other topology is loaded twice
        from primetime.workflows.guards.changing import require_hosts

        require_hosts(load(arguments.topology), action_of(arguments))


def _is_dry(policy: Policy, arguments: argparse.Namespace) -> bool:
    return getattr(arguments, "dry", False) or (policy.previews and not arguments.yes)


def _trace_of(arguments: argparse.Namespace) -> Trace:
    policy = POLICIES[action_of(arguments)]
    return Trace.NONE if _is_dry(policy, arguments) or policy.effect is Effect.READS else policy.trace


def _name_of(given: str) -> str:
    """The name in a topology's file, read without validating the file; `given` itself if there is no name."""
    from primetime.topology import name_in  # imported here to keep `--help` fast

    try:
        return name_in(given)
    except OSError, UsageError:
        return "".join(letter if letter.isalnum() else "-" for letter in given)[-40:]


def _parser(words: list[str]) -> Main:
    return Main(COMMANDS, words)


def add_topology(parser: argparse.ArgumentParser, *, of_action: bool = False) -> None:
    """-t/--topology and --json. With `of_action`, an option that the command already has keeps its value."""
    topology, as_json = (argparse.SUPPRESS, argparse.SUPPRESS) if of_action else (default_topology(), False)
    otherwise = "" if of_action else f" (default: %(default)s; {TOPOLOGY_VARIABLE} or primetime.toml sets it)"
    parser.add_argument(
        "-t", "--topology", default=topology, help=f"name in inventories/, or path of a topology file{otherwise}"
    )
    parser.add_argument(
        "--json", action="store_true", default=as_json, help="print the result as one JSON object on the last line"
    )


def add_take_over(parser: argparse.ArgumentParser) -> None:
    """--take-over, for commands that create or delete hosts."""
    parser.add_argument(
        "--take-over",
        action="store_true",
        help="also act on hosts that were created from another topology file of the same name",
    )


def add_provider(parser: argparse.ArgumentParser, more_help: str = "") -> None:
    """--provider, for commands that create hosts; the others find out by themselves."""
    parser.add_argument(
        "--provider",
        metavar="PROVIDER",
        help="create the hosts with this provider instead of the topology's: nspawn, vagrant:lxc, vagrant:virtualbox, "
        f"vagrant:vmware_desktop, vagrant:libvirt or processes; remembered until down{more_help}",
    )
