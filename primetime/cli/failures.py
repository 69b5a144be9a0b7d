"""Turns the exception that has ended a command into one sentence with its next step, and an exit code."""

import errno
import os
import sys
from collections.abc import Sequence
from typing import TYPE_CHECKING

from primetime.core import error_text
from primetime.core.errors import Interrupted, PrimetimeError, UsageError
from primetime.core.filesystem import disk_space
from primetime.core.guards.refusals import Refusal
from primetime.core.messages.masking import masked
from primetime.core.records.run_log import RunLog
from primetime.core.terminal.console import Console
from primetime.workflows.commands import COMMANDS

if TYPE_CHECKING:
    from primetime.topology import Topology

# Next steps for errors in paths that the user typed.
_NEXT_STEP = {
    errno.ENAMETOOLONG: "use a shorter path",
    errno.ENOENT: "check that it exists",
    errno.EISDIR: "name a file, not a folder",
    errno.ENOTDIR: "check that each parent of the path is a folder",
    errno.EROFS: "this file system is read-only: write elsewhere",
}


def report(error: Exception | KeyboardInterrupt, words: list[str], loaded: Sequence[Topology], console: Console) -> int:
    """Call this while `error` is being handled. `loaded` has the command's topology, if it was loaded."""
    if type(error) is RuntimeError and isinstance(error.__context__, KeyboardInterrupt):
        error = error.__context__  # a wait of `threading` raises this if Ctrl-C comes just as it releases its lock
    if isinstance(error, PrimetimeError):
        return _report_known(error, words[0], loaded, console)
    if isinstance(error, Interrupted):
        return console.fail("interrupted", str(error), 130)
    if isinstance(error, KeyboardInterrupt):
        again = ["run the same command again to continue"] if console.log else []
        return console.fail("interrupted", ", or ".join([*again, *getattr(error, "__notes__", ())]), 130)
    if isinstance(error, MemoryError):
        return console.fail("this command ran out of memory", "give it more memory, or a smaller input", 1)
    if isinstance(error, OSError):
        return _report_file_error(error, words, console)
    return _unexpected(error, words, console)


def _report_known(error: PrimetimeError, verb: str, loaded: Sequence[Topology], console: Console) -> int:
    message = error.message
    hint = error.hint
    full_disk = "" if isinstance(error, UsageError) else disk_space.hint(str(error))
    if full_disk not in str(error):  # then it is the cause, and the better next step
        message = str(error)
        hint = full_disk
    elif loaded and _lacks_service(error, verb):
        hint = _hint_for_unconverged(loaded[0]) or hint
    return console.fail(masked(message), hint, error.exit_code, error.code if isinstance(error, Refusal) else "")


def _report_file_error(error: OSError, words: list[str], console: Console) -> int:
    name = f"{error.filename}: " if error.filename else ""
    if disk_space.is_meant(error):
        return console.fail(f"{name}{error.strerror}", disk_space.full_disk_hint(), 1)
    if error.filename is None or error.errno is None:
        return _unexpected(error, words, console)
    return console.fail(f"{name}{error.strerror}", _next_step(error.errno), 1)


def _lacks_service(error: PrimetimeError, verb: str) -> bool:
    """Whether a port was closed for a command that uses the services, and does not install them."""
    is_refused = error.exit_code == 1 and os.strerror(errno.ECONNREFUSED) in error.message
    return is_refused and not any(policy.applies_checkout for policy in COMMANDS[verb].actions.values())


def _hint_for_unconverged(topology: Topology) -> str:
    """The next step if a service is missing because its host was never converged."""
    from primetime.providers import unconverged  # imported here to keep `--help` fast

    try:
        names = unconverged.find(topology)
    except KeyboardInterrupt:  # the error is still worth printing
        return ""
    return unconverged.advise(topology, names) if names else ""


def _next_step(number: int) -> str:
    if number in (errno.EACCES, errno.EPERM):
        return "check its owner and mode" if os.geteuid() == 0 else "run the same command as root, or with sudo"
    return _NEXT_STEP.get(number, "")


def _unexpected(error: Exception, words: list[str], console: Console) -> int:
    """Report an unhandled exception, with its traceback in a log."""
    import traceback  # imported here to keep `--help` fast

    text = traceback.format_exc()
    console.log = console.log or RunLog(next(iter(words), "none"), "fault", words)
    console.log.write(text)
    if console.verbose or not console.log.exists:
        sys.stderr.write(text)
    last = error_text.describe(error).partition("\n")[0]
    return console.fail(f"{type(error).__name__}: {last}", "this is a bug in primetime: report it with the log", 1)
