"""Keeps `<secret NAME>` from reaching a host, where it would be a password that anybody can guess."""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping
from contextlib import suppress
from functools import partial
from io import BytesIO, StringIO
from pathlib import Path
from typing import Any, TypeVar

import jinja2
from pyinfra.api import FileUploadCommand, StringCommand
from pyinfra.api.host import Host
from pyinfra.api.util import get_file_io

from primetime.core.messages.masking import conceal_private_keys
from primetime.core.paths import PACKAGE, project
from primetime.topology.secrets.value import Value, formatted_names, formatting_lines, rendered_names

T = TypeVar("T")
MAX_SEARCHED_BYTES = 16 * 1024 * 1024  # of an uploaded file
MAX_KEY_FILE_BYTES = 256 * 1024
# Also with the escapes of a shell, a URL, XML or JSON.
_MASK = re.compile(r"(?:<|%3C|&lt;|\\u003c)secret(?:\\? |%20|\+)(.+?)(?:\\?>|%3E|&gt;|\\u003e)")


class MaskedSecret(ValueError):
    """A mistake in a role's code, which is reported with its line."""

    def __init__(self, name: str) -> None:
        super().__init__(
            f"the host would get the text <secret {name}> instead of the secret: "
            "write it with secret_file(content=rendered(...)), or pass its .text"
        )


def list_warnings() -> list[str]:
    """A sentence for each line of the project that has formatted a secret. No search finds a mask that was hashed."""
    warnings = []
    for file, line, name in sorted(formatting_lines):
        path = Path(project(), file)
        is_in_project = path.is_relative_to(project()) and path.is_file()
        is_library = path.is_relative_to(PACKAGE) or "site-packages" in path.parts
        if is_in_project and not is_library:
            warnings.append(
                f"{path.relative_to(project())}:{line} uses the text <secret {name}> instead of the secret, so a hash "
                "or encoding of it can be guessed: use its .text, or its .name for a message"
            )
    return warnings


def refuse_in(given: object) -> None:
    """Raise MaskedSecret if a text, or a collection of texts, contains a mask."""
    if not formatted_names:
        return
    match given:
        case str():
            for name in formatted_names.intersection(_MASK.findall(given)):
                raise MaskedSecret(name)
        case bytes():
            refuse_in(given.decode(errors="replace"))
        case StringIO() | BytesIO():
            refuse_in(given.getvalue())
        case Mapping():
            refuse_in(list(given.values()))
        case list() | tuple():
            for item in given:
                refuse_in(item)


def refuse_in_command(command: object) -> None:
    """The same for a command of pyinfra, with its input, environment or file."""
    if isinstance(command, StringCommand):
        arguments = command.connector_arguments
        variables = list(map(str, (arguments.get("_env") or {}).values()))
        refuse_in([command.get_raw_value(), variables, refuse_value(arguments.get("_stdin"))])
    elif isinstance(command, FileUploadCommand) and formatted_names:
        with suppress(FileNotFoundError), get_file_io(command.src) as file:  # an earlier operation may create it
            refuse_in([command.dest, file.read(MAX_SEARCHED_BYTES)])


def refuse_value(value: T) -> T:
    """Return a value that is about to be formatted, unless that would give a mask."""
    if isinstance(value, Value):
        raise MaskedSecret(value.name)
    return value


def refuse_in_arguments(operation: str, arguments: Mapping[str, Any]) -> None:
    """The same for an operation of pyinfra, by its full name. It has no command if the host already has the mask."""
    if not operation.startswith("pyinfra.operations.") or operation.startswith("pyinfra.operations.python."):
        return  # other code may only log the text
    refuse_in(arguments)
    if not operation.endswith("template"):  # a template may use `.text`
        for value in arguments.values():
            refuse_value(value)


def conceal_keys_in(source: Any) -> None:
    """Mask the private keys of a project's file in all later output, in case a failing program quotes them."""
    with suppress(FileNotFoundError), get_file_io(source) as file:  # an earlier operation may create it
        conceal_private_keys(file.read(MAX_KEY_FILE_BYTES).decode(errors="replace"))


def open_checked(source: Any, mode: str = "rb") -> get_file_io:
    """Replaces pyinfra's get_file_io where it reads a file to compare it with the host's."""
    if mode == "rb":
        refuse_in_command(FileUploadCommand(source, ""))
        conceal_keys_in(source)
    return get_file_io(source, mode)


class _Template(jinja2.Template):
    def render(self, *args: Any, **kwargs: Any) -> str:
        names: list[str] = []
        before = rendered_names.set(names)
        try:
            text = super().render(*args, **kwargs)
        finally:
            rendered_names.reset(before)
        if names:
            raise MaskedSecret(names[0])
        refuse_in(text)
        return text


class Environment(jinja2.Environment):
    """Its templates raise MaskedSecret if they format a secret, also if a filter then changes the mask."""

    template_class = _Template


def guard(host: Host) -> None:
    """Check all that is sent to a host from now on: also by facts and functions, and under plain pyinfra."""
    if "put_file" not in vars(host):
        vars(host).update(
            run_shell_command=partial(_run, host.run_shell_command), put_file=partial(_put, host.put_file)
        )


def _run(send: Callable[..., T], command: Any, *args: Any, **options: Any) -> T:
    refuse_in_command(StringCommand(command, **options))
    return send(command, *args, **options)


def _put(send: Callable[..., T], filename_or_io: Any, remote_filename: str, *args: Any, **options: Any) -> T:
    refuse_in_command(FileUploadCommand(filename_or_io, remote_filename))
    return send(filename_or_io, remote_filename, *args, **options)
