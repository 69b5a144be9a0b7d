"""Settings that pass any property, JVM option or log level to a Java service, as `metadata` of a field."""

from __future__ import annotations

import html
import re
from collections.abc import Mapping
from fnmatch import fnmatchcase
from functools import partial
from typing import Any

from primetime.core.errors import Problem
from primetime.core.parsing.quantities import kind

# Hadoop and HBase run on Java 17 and 21, but the default is 11 on Ubuntu 22.04, and 25 on Ubuntu 26.04.
PACKAGES_ON = {"jammy": ("openjdk-17-jre-headless",), "resolute": ("openjdk-21-jre-headless",)}

_NAME = re.compile(r"(?a)\w[\w.$/-]*")
_LEVELS = ("ALL", "TRACE", "DEBUG", "INFO", "WARN", "ERROR", "FATAL", "OFF")
# Reasons to refuse a property. Any other reason is the name of the setting for it.
DURABILITY = "acknowledged events could be lost with another value"
ACCESS = "it limits what the store's clients can do"
TOPOLOGY = "it follows from the topology"
FOLDER = "the service may write only to its own folder, where you can mount another disk"


def properties(refused: Mapping[str, str]) -> dict[str, Any]:
    """For a mapping of properties. `refused`: reason → the patterns of names, separated by spaces."""
    return {"find_problem": partial(_problem_of_properties, refused)}


def text_of(value: object) -> str:
    """A property's value as Java reads it."""
    return str(value).lower() if isinstance(value, bool) else str(value)


def as_xml(given: Mapping[str, object]) -> str:
    """Lines for one of Hadoop's site files."""
    line = "  <property><name>{}</name><value>{}</value></property>\n"
    return "".join(line.format(name, html.escape(text_of(value), quote=False)) for name, value in given.items())


def as_lines(given: Mapping[str, object]) -> str:
    """Lines for a file of java.util.Properties, in which a backslash and anything but ASCII need an escape."""

    def escape(match: re.Match[str]) -> str:
        return "".join(f"\\u{unit}" for unit in match[0].encode("utf-16-be").hex(" ", 2).split())

    special = re.compile(r"\\|[^ -~]")
    return "".join(f"{name}={special.sub(escape, text_of(value))}\n" for name, value in given.items())


def _problem_of_properties(refused: Mapping[str, str], given: Mapping[Any, Any]) -> Problem | None:
    for name, value in given.items():
        if not (isinstance(name, str) and _NAME.fullmatch(name)):
            return Problem(f"{name!r} is not the name of a property", "write NAME: VALUE, with a space after the colon")
        for reason, patterns in refused.items():
            if any(fnmatchcase(name, pattern) for pattern in patterns.split()):
                if reason.isidentifier():
                    return Problem(f"{name} has a setting of its own", f"use {reason}")
                return Problem(f"{name} cannot be set, because {reason}", "remove it")
        if not (isinstance(value, str | int | float) and str(value).isprintable()):
            return Problem(f"{name} is {kind(value)}", "write a number, true, false, or one line of text in quotes")
    return None


def _problem_of_options(options: list[str]) -> Problem | None:
    for option in options:
        if not re.fullmatch(r"""-[^\s"'\\$]+""", option):
            hint = "write one option in each item, like -XX:MaxDirectMemorySize=1g, without spaces, quotes, \\ or $"
            return Problem(repr(option), hint)
        if re.match(r"-Xm[xs]|-XX:(Max|Initial)(HeapSize|RAM)", option):
            return Problem(f"{option} sets the heap, which follows from the host's memory", "change its memory_mb")
        if option.startswith("-Dzookeeper.forceSync"):
            return Problem(f"{option} cannot be set, because {DURABILITY}", "remove it")
        if re.match(r"(-cp|-jar|--?class-?path|-Djava\.class\.path)\b", option):
            return Problem(f"{option} would replace the service's jars", "add yours to the project's jars/pom.xml")
    return None


def _problem_of_levels(levels: Mapping[Any, Any]) -> Problem | None:
    for name, level in levels.items():
        if not (isinstance(name, str) and _NAME.fullmatch(name)):
            return Problem(f"{name!r} is not the name of a logger", "write a Java package or class, or root")
        if level_name(level) not in _LEVELS:
            return Problem(f"{name} is {kind(level)}", f"write one of {', '.join(_LEVELS)}")
    return None


def level_name(level: object) -> str:
    """A log level in log4j's spelling. YAML reads OFF as false."""
    return "OFF" if level is False else str(level).upper()


JVM_OPTIONS = {"find_problem": _problem_of_options}
LOG_LEVELS = {"find_problem": _problem_of_levels}
