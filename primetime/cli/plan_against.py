"""`plan --against`: prints how one topology differs from another."""

import argparse
import json
import textwrap
from collections.abc import Iterator
from itertools import zip_longest
from pathlib import Path
from typing import Any

from primetime.core.errors import UsageError
from primetime.core.messages.masking import masked_data
from primetime.core.terminal.console import Console, table
from primetime.topology import Topology, load
from primetime.topology.parsing import inheritance, yaml_source

_wrap = textwrap.TextWrapper(width=45, break_long_words=False, break_on_hyphens=False).wrap


def run(arguments: argparse.Namespace, console: Console) -> int:
    if arguments.save:
        raise UsageError("--against compares two files, so there is no plan to save", hint="remove --save")
    other = load(arguments.against)
    topology = load(arguments.topology)
    changes = masked_data(list(inheritance.differences(_data(other), _data(topology))))
    rows = [row for key, theirs, ours in changes for row in _wrap_row(key, _text(theirs), _text(ours))]
    console.print(table(rows, ("key", other.given, topology.given)) if rows else "no differences")
    differences = [{"key": key, "against": theirs, "value": ours} for key, theirs, ours in changes]
    console.result({"topology": topology.name, "against": other.name, "differences": differences})
    return 0


def _data(topology: Topology) -> Any:
    """The file's data in JSON's types, with the settings from group_data/ too."""
    data = inheritance.source(yaml_source.read(Path(topology.file)), topology.file).data
    return json.loads(json.dumps({**data, "settings": dict(topology.settings)}, default=str))


def _wrap_row(key: str, theirs: str, ours: str) -> Iterator[tuple[str, str, str]]:
    """A long value goes on in the next lines, so that it does not widen every row."""
    return zip_longest([key], _wrap(theirs), _wrap(ours), fillvalue="")


def _text(value: Any) -> str:
    if value is None:
        return "-"
    return value if isinstance(value, str) else json.dumps(value, ensure_ascii=False)
