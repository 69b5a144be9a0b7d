"""The key `operators`, and the authorized_keys that follow from it."""

import subprocess
from typing import Any

import pytest
import yaml
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

from primetime.core.errors import UsageError
from primetime.core.ssh.config import key_pair
from primetime.drivers.ssh import revoked_keys
from primetime.inventory.records.guard_record import GuardRecord
from primetime.topology import Topology, parse
from roles.base.operators import describe_change, keys_in, updated_keys_file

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
        ({"two words": FIRST}, "invalid operator name"),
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
    after = updated_keys_file(before, operators, comment)
    assert keys_in(after) == {line.split()[1] for line in (FIRST, SECOND, *([SHARED] if stays else []))}
    assert updated_keys_file(after, operators, comment) == after
    assert updated_keys_file(after, {}, comment) == before


def after_revoking_second():
    both, one = declared({"first": FIRST, "second": SECOND}).operators, declared({"first": FIRST}).operators
    before = updated_keys_file("", both, "")
    return updated_keys_file(before, one, "", revoked_keys.revoked([before], one)), one, both


def test_a_revoked_key_is_remembered_until_it_is_declared_again() -> None:
    text, one, both = after_revoking_second()
    assert keys_in(text) == {FIRST.split()[1]}
    revoked = revoked_keys.revoked([text], one)
    assert list(revoked.values()) == ["second"]
    assert updated_keys_file(text, one, "", revoked) == text
    assert revoked_keys.revoked([text], both) == {}


@pytest.mark.parametrize(
    ("setting", "file", "line", "logs_in"),
    [
        (".ssh/authorized_keys", ".ssh/authorized_keys", SECOND, True),
        ("", ".ssh/authorized_keys2", SECOND.strip(), True),
        ("%h/.ssh/%u-%U", ".ssh/ops-7", f'environment="TICKET=#7" {SECOND.strip()} caf\xe9\r\n', True),
        (".ssh/*.keys", ".ssh/a.keys", SECOND, True),
        ("", ".ssh/authorized_keys2", f"  # {SECOND}", False),
        (".ssh/authorized_keys", ".ssh/authorized_keys2", SECOND, False),
    ],
    ids=["same file", "default", "tokens and options", "wildcard", "comment", "not read"],
)
def test_a_revoked_key_is_found_in_each_file_that_sshd_reads(tmp_path, setting, file, line, logs_in) -> None:
    def run(command):
        host = f"getent() {{ echo ops:x:7:7::{tmp_path}:; }}; sshd() {{ echo 'authorizedkeysfile {setting}'; }}"
        return subprocess.check_output(["sh", "-c", f"{host}; {command}"], text=True)

    text, operators, _ = after_revoking_second()
    (tmp_path / ".ssh").mkdir()
    (tmp_path / file).write_bytes((text + line).encode("latin-1"))
    assert len(revoked_keys.still_authorized(run, ["ops"], revoked_keys.revoked([text], operators))) == logs_in


def test_a_topology_without_operators_revokes_no_key():
    before = GuardRecord.declared_by(declared({"first": FIRST}))
    after = GuardRecord.declared_by(parse(yaml.safe_dump(LOCAL), "shared.yml"), before)
    assert (list(after.operators.values()), after.revoked) == (["first"], {})


def test_the_operation_names_whose_keys_come_and_go():
    anna, ben, new = (f"ssh-ed25519 AAAA{letter * 8}" for letter in "abc")
    present = updated_keys_file(f"{new} owner\n", {"anna": [anna], "ben": [ben]}, "", {"SHA256:x": "former"})
    assert describe_change(present, {"anna": [anna], "ben": [ben]}) == ""
    assert describe_change(present, {"anna": [anna]}) == " (removes a key of ben)"
    assert describe_change(present, {"anna": [new], "ben": [ben]}) == " (adds a key of anna; removes a key of anna)"
