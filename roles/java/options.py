"""The JVM options of a service's settings."""

from __future__ import annotations

import re
import shlex
from collections.abc import Generator, Sequence

from pyinfra import host
from pyinfra.api import StringCommand, operation
from pyinfra.facts.server import Command

from primetime.core.errors import UsageError

_COLLECTOR = re.compile(r"-XX:\+Use(Serial|Parallel|G1|Z|Shenandoah)GC")
# A trial with these would take the running service's ports, memory or files, or need its jars.
_NOT_TRIED = re.compile(r"-(D|cp |javaagent|agent|Xrun|Xlog|XX:.*(Flight|PreTouch|File=))")


def combined(flags: Sequence[str], options: Sequence[str]) -> list[str]:
    """The role's flags and then the options. The last value counts, but Java refuses two garbage collectors."""
    has_collector = any(map(_COLLECTOR.fullmatch, options))
    return [*(flag for flag in flags if not (has_collector and _COLLECTOR.fullmatch(flag))), *options]


@operation()
def check(flags: Sequence[str], settings: str) -> Generator[StringCommand]:
    """Raise UsageError if the installed Java refuses the flags, which would stop the service at its restart."""
    java = shlex.join(["/usr/bin/java", *(flag for flag in flags if not _NOT_TRIED.match(flag)), "-version"])
    if output := host.get_fact(Command, command=f'test ! -x /usr/bin/java || said=$({java} 2>&1) || echo "$said"'):
        reason = " ".join(str(output).partition("\nError: ")[0].splitlines())
        raise UsageError(f"{settings}: {reason}", hint="correct or remove that option")
    host.noop("Java refuses none of them")
    yield from ()
