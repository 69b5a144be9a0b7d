"""Earlier values of the passwords with which commands log in. Hosts know only those until the next converge."""

from __future__ import annotations

import json
from collections.abc import Mapping

from primetime.topology import Topology
from primetime.topology.secrets.topology import store
from primetime.topology.secrets.value import Value

PASSWORDS = ("redis_controller", "warehouse_controller", "warehouse_reader")
SUFFIX = ".earlier"  # of the entry with a JSON list of values, the newest first
MAX_VALUES = 10
MAX_BYTES = 8192  # of a parameter on AWS


def values(topology: Topology, name: str) -> list[str]:
    """The values that a password had, the newest first."""
    entry = store(topology).get(name + SUFFIX)
    return [Value(name, text).text for text in json.loads(entry.text)] if entry else []  # a Value is masked in output


def replace(topology: Topology, new: Mapping[str, str]) -> None:
    """Set secrets. Replaced passwords are stored first, so that an interruption loses none."""
    kept, entries = store(topology), {}
    for name in PASSWORDS:
        if name in new and (old := kept.get(name)) and old.text != new[name]:
            texts = list(dict.fromkeys([old.text, *values(topology, name)]))[:MAX_VALUES]
            while len(json.dumps(texts)) > MAX_BYTES:
                texts.pop()
            entries[name + SUFFIX] = json.dumps(texts)
    if entries:
        kept.set(entries)
    kept.set(new)
