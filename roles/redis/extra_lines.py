"""Lets Redis parse `redis_extra_lines` before they are written: a wrong line would stop it at the restart."""

import shlex
from collections.abc import Generator, Sequence

from pyinfra import host
from pyinfra.api import StringCommand, operation
from pyinfra.facts.server import Command

from primetime.core.errors import UsageError

# Redis has no option to test a file. It quotes the first invalid line and exits, so this one keeps it from starting.
_END = "end-of-extra-lines"


@operation()
def check(lines: Sequence[str]) -> Generator[StringCommand]:
    """Raise UsageError for a line that the installed Redis refuses."""
    parse = f"printf '%s\\n' {shlex.join([*lines, _END])} | runuser -u redis -- redis-server - 2>&1 || true"
    refused = str(host.get_fact(Command, command=parse) or "").partition(">>> ")[2]
    if refused and _END not in refused:
        raise UsageError(f"redis_extra_lines: {': '.join(refused.splitlines())}", hint="correct or remove that line")
    host.noop("Redis refuses none of them")
    yield from ()
