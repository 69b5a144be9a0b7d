"""`maintain` and `patch` on EC2, with moto: the record is in the bucket, and members are left alone."""

from pathlib import Path

import pytest

from primetime.cli import _parser, maintain, patch
from primetime.core.errors import PrimetimeError, UsageError
from primetime.core.terminal.console import Console
from primetime.inventory import availability
from primetime.inventory.live import live
from primetime.inventory.records import maintenance
from primetime.maintenance import updates
from primetime.providers.ec2 import up_down
from primetime.providers.ec2.scaling import change_freeze
from primetime.topology.ec2 import names as ec2_names
from tests.support.aws.moto_server import Moto
from tests.support.aws.show_day import EVENING, quiet


def test_fixed_nodes_are_maintained_and_patched_but_members_are_not(
    moto: Moto, small_bundle: None, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    """moto's instances have no ssh, so they are taken to answer, and to have no updates."""
    monkeypatch.setenv("PRIMETIME_HOME", str(tmp_path / "home"))
    monkeypatch.setattr(availability, "_answers", lambda *_: True)
    monkeypatch.setattr(updates, "pending", lambda *_: updates.Pending())
    for command in (maintain, patch):
        monkeypatch.setattr(command, "load", lambda _: EVENING)

    def run(*words: str) -> str:
        arguments = _parser(list(words)).parse_args(words)
        assert {"maintain": maintain, "patch": patch}[words[0]].run(arguments, Console()) == 0
        return capsys.readouterr().out

    services = up_down.services(EVENING)
    up_down.up(services, EVENING, quiet)
    member = min(live(EVENING).members)
    run("maintain", "cache-2", "--for", "2h")
    assert b"cache-2" in (services.read(EVENING.name, ec2_names.record(maintenance.RECORD)) or b"")
    with pytest.raises(UsageError, match="is a member of a scaling group"):
        run("maintain", member, "--for", "2h")
    printed = run("patch", "--yes")
    assert "cache-1: no updates" in printed and "cache-2" not in printed
    assert member in printed and "members of scaling groups are replaced instead" in printed
    change_freeze.freeze(services, EVENING, True)
    assert "cache-1: no updates" in run("patch", "--yes")
    with pytest.raises(PrimetimeError, match="is frozen"):
        run("maintain", "cache-1", "--for", "2h")
