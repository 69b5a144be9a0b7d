"""Calls a function of one of our modules on a host, as root, whatever arguments the running operation has."""

from __future__ import annotations

import json
from types import ModuleType
from typing import Any

from pyinfra.api import StringCommand
from pyinfra.api.host import Host

from primetime.core.errors import PrimetimeError
from primetime.drivers.ssh.site import PYTHON, source_of_call

AS_ROOT: dict[str, Any] = {
    **dict.fromkeys(("_sudo_user", "_su_user", "_chdir")),
    "_get_pty": False,
    "_shell_executable": "sh",
    "_success_exit_codes": [0],
}


def silent_call(program: ModuleType, function: str, /, **arguments: Any) -> StringCommand:
    """A command for an operation. It adds nothing to that operation's `stdout`, which a role may read."""
    return StringCommand(f"{PYTHON} >/dev/null", _stdin=source_of_call(program, function, **arguments), **AS_ROOT)


def call(program: ModuleType, function: str, host: Host, /, **arguments: Any) -> Any:
    """Call it now, outside of any operation, and return its result. Raises PrimetimeError if that fails."""
    source = source_of_call(program, function, **arguments)
    try:
        is_done, output = host.run_shell_command(StringCommand(PYTHON), _stdin=source)
    except OSError:
        raise PrimetimeError(f"{host.name}: the connection was lost") from None
    if not (is_done and output.stdout_lines):
        raise PrimetimeError(f"{host.name}: {' '.join(output.stderr_lines[-1:]) or 'python3 has failed'}")
    return json.loads(output.stdout_lines[-1])
