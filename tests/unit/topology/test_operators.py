"""The key `operators`, and the authorized_keys that follow from it."""

from __future__ import annotations

from typing import Any

import pytest
import yaml
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

from primetime.core.errors import UsageError
from primetime.core.ssh_config import key_pair
from primetime.topology import Topology, parse
from roles.base.operators import keys_in, wanted

(PRIVATE, FIRST), (_, SECOND), (_, SHARED) = (
    key_pair(Ed25519PrivateKey.generate(), each) for each in ("", "a b", "pt")
)
LOCAL = {
    **{"name": "shared", "provider": "nspawn", "image": "bookworm", "shows": ["quiz"], "partial": True},
    "groups": {"cache": {"roles": ["redis"], "count": 1, "memory_mb": 256}},
}


def declared(operators: Any, **more: Any) -> Topology:
    return parse(yaml.safe_dump({**LOCAL, "operators": operators, **more}), "shared.yml")


def test_a_person_has_the_lines_of_one_or_more_pub_files() -> None:
    first, second = (" ".join(line.split()[:2]) for line in (FIRST, SECOND))
    assert declared({"a.b": FIRST}).operators == {"a.b": (first,)}
    assert declared({"ci": [FIRST, SECOND]}).operators == {"ci": (first, second)}


@pytest.mark.parametrize(
    ("operators", "cause"),
    [
        (None, "operators is empty"),
        ({}, "operators is empty"),
        ({"first": []}, "not a complete public key"),
        ({"first": FIRST[:-6]}, "not a complete public key"),
        ({"first": FIRST + SECOND}, "not a complete public key"),
        ({"first": f'command="sh" {FIRST}'}, "not a complete public key"),
        ({"first": PRIVATE}, "is a private key"),
        ({"first": FIRST, "second": FIRST}, "the key of second is also that of first"),
        ({"two words": FIRST}, "no name of an operator"),
    ],
    ids=range(9),
)
def test_a_mistake_is_refused_without_quoting_a_key(operators: Any, cause: str) -> None:
    with pytest.raises(UsageError, match=cause) as refusal:
        declared(operators)
    assert PRIVATE.splitlines()[1] not in str(refusal.value)


def test_servers_need_a_shared_account() -> None:
    with pytest.raises(UsageError, match="operators needs an account on the servers"):
        declared({"first": FIRST}, provider="ssh")


@pytest.mark.parametrize(("comment", "stays"), [("pt", False), ("", True)])
def test_operators_replace_only_the_shared_key_and_leave_no_trace(comment: str, stays: bool) -> None:
    before = f'# ours\nfrom="10.0.0.1" {SECOND}{SHARED}'
    operators = declared({"pt": FIRST}).operators
    after = wanted(before, operators, comment)
    assert keys_in(after) == {line.split()[1] for line in (FIRST, SECOND, *([SHARED] if stays else []))}
    assert wanted(after, operators, comment) == after
    assert wanted(after, {}, comment) == before
