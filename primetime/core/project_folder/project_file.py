"""Reads primetime.toml, which has the project's default topology, required version, and further files for EC2."""

from __future__ import annotations

import os
import tomllib
from typing import Any

from primetime.core.errors import UsageError
from primetime.core.messages.suggestions import suggestion
from primetime.core.parsing import inputs
from primetime.core.parsing.text_files import decoded
from primetime.core.paths import PROJECT_FILE, PROJECT_VARIABLE, project
from primetime.core.version import VERSION, is_newer

VARIABLE = "PRIMETIME_TOPOLOGY"
KEYS = {"topology": "demo", "version": VERSION}  # key → an example


def default_topology() -> str:
    """The topology without -t: from PRIMETIME_TOPOLOGY, from primetime.toml, or `demo`."""
    wanted: str = read().get("topology", "demo")
    is_path = "/" in wanted or wanted.endswith((".yml", ".yaml"))
    return os.environ.get(VARIABLE) or (str(project() / wanted) if is_path else wanted)


def bundle_patterns() -> list[str]:
    """Further files for instances on EC2, and after a `!` those that they must not get."""
    return list(read().get("bundle", []))


def read() -> dict[str, Any]:
    """Read primetime.toml; empty if there is none. Raises UsageError if it is invalid or needs a newer primetime."""
    if not project().is_dir():
        raise UsageError(f"{PROJECT_VARIABLE} is {project()}, which is not a folder", hint="change or unset it")
    file = project() / PROJECT_FILE
    if not file.is_file():
        return {}
    try:
        content = tomllib.loads(decoded(inputs.read_bytes(file, "a TOML file"), str(file)))
    except tomllib.TOMLDecodeError as error:
        raise UsageError(f"{file}: invalid TOML: {error}", hint='write lines like topology = "demo"') from None
    except RecursionError:
        raise UsageError(f"{file}: lists or tables are nested too deeply", hint=_examples()) from None
    for key, value in content.items():
        if key == "bundle":
            if not isinstance(value, list) or not all(isinstance(each, str) and each.strip("!") for each in value):
                raise UsageError(f"{file}: bundle is {value!r}", hint='write a list of paths: bundle = ["data/*.csv"]')
            continue
        if key not in KEYS:
            raise UsageError(f"{file}: unknown key {key}", hint=suggestion(key, [*KEYS, "bundle"]) or _examples())
        if not isinstance(value, str) or not value:
            raise UsageError(f"{file}: {key} is {value!r}", hint=f'write text in quotes: {key} = "{KEYS[key]}"')
    if is_newer(content.get("version", VERSION)):
        raise UsageError(
            f"{file} needs primetime {content['version']}, and this is {VERSION}", hint="install the newer version"
        )
    return content


def _examples() -> str:
    return "write " + " or ".join(f'{key} = "{example}"' for key, example in KEYS.items())
