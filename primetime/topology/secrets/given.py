"""Tells the secrets that a person has set from generated ones. No command can make the former again."""

from __future__ import annotations

import re

from primetime.rolespec.secret import Secret
from primetime.topology import Topology
from primetime.topology.secrets.topology import declared, store
from primetime.topology.secrets.value import Value

SUFFIX = ".given"  # of the entry with the digest of a value that was set, but looks like a generated one


def note(topology: Topology, secret: Secret, text: str) -> None:
    """Call this before a person's value is stored."""
    if _looks_generated(secret, text):
        store(topology).set({secret.name + SUFFIX: Value(secret.name, text).sha256})


def list_names(topology: Topology) -> list[str]:
    """The secrets that could be generated, but whose present value a person has set."""
    entries = store(topology).entries()
    secrets = [secret for name, (_, secret) in declared(topology).items() if secret.random_bytes and name in entries]
    return [secret.name for secret in secrets if _is_given(topology, secret, secret.name + SUFFIX in entries)]


def is_generated(topology: Topology, name: str) -> bool:
    """Whether `up` or `secret rotate` has made a secret's present value. False if no role declares it."""
    _, secret = declared(topology).get(name, ("", None))
    return bool(secret and secret.random_bytes and not _is_given(topology, secret, may_have_mark=True))


def _is_given(topology: Topology, secret: Secret, may_have_mark: bool) -> bool:
    kept = store(topology)
    value = kept.get(secret.name)
    mark = kept.get(secret.name + SUFFIX) if may_have_mark else None
    return bool(value and (not _looks_generated(secret, value.text) or (mark and mark.text == value.sha256)))


def _looks_generated(secret: Secret, text: str) -> bool:
    return len(text) == len(secret.make()) and bool(re.fullmatch(r"[\w-]+", text, re.ASCII))
