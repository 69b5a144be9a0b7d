"""A host's digest changes with whatever a converge would see there."""

from __future__ import annotations

import os
import subprocess
from collections.abc import Callable
from pathlib import Path

import pytest
from pyinfra.facts.files import File, Sha1File
from pyinfra.facts.systemd import SystemdEnabled, SystemdStatus

from primetime.converge import restart
from primetime.converge.facts.host_digest import digest_command


def questions(path: Path) -> list[str]:
    """What pyinfra asks of a file whose content is declared."""
    return [str(fact().command(path=str(path))) for fact in (File, Sha1File)]


def digest(path: Path, *others: str) -> str:
    command = ["sh", "-c", digest_command([*questions(path), *others])]
    return subprocess.run(command, capture_output=True, text=True, check=True).stdout


def rewrite(path: Path) -> None:
    """Other bytes, as many, with the old time of the last write."""
    before = path.stat()
    path.write_text("other")
    os.utime(path, ns=(before.st_atime_ns, before.st_mtime_ns))


DRIFTS: dict[str, Callable[[Path], object]] = {
    "other content under the old date": rewrite,
    "another mode": lambda path: path.chmod(0o600),
    "no file": Path.unlink,
    "a link to the same content": lambda path: (path.rename(path.with_name("aside")), path.symlink_to("aside")),
}


@pytest.mark.parametrize("drift", DRIFTS)
def test_a_file_that_differs_changes_it(tmp_path: Path, drift: str) -> None:
    file = tmp_path / "a file"
    file.write_text("first")
    before = digest(file)
    assert digest(file) == before
    DRIFTS[drift](file)
    assert digest(file) != before


def test_what_a_link_leads_to_changes_it(tmp_path: Path) -> None:
    target, link = tmp_path / "target", tmp_path / "link"
    target.write_text("first")
    link.symlink_to(target)
    before = digest(link)
    rewrite(target)
    assert digest(link) != before


def test_other_questions_are_asked_as_they_are(tmp_path: Path) -> None:
    asked = tmp_path / "asked"
    command = f"test -e {asked} && echo 'it is there' || exit 3"
    before = digest(tmp_path, command)
    asked.touch()
    assert digest(tmp_path, command) != before


def test_files_and_units_take_a_process_for_all(tmp_path: Path) -> None:
    many = [question for number in range(100) for question in questions(tmp_path / str(number))]
    units = [
        str(fact().command(services=f"a{n}.service")) for n in range(9) for fact in (SystemdStatus, SystemdEnabled)
    ]
    ours = [restart.STATE_COMMAND.format(unit=f"a{n}.service") for n in range(9)]
    command = digest_command([*many, *units, *ours])
    assert (command.count("stat "), command.count("systemctl ")) == (2, 1)


def test_other_properties_of_a_unit_are_asked_separately() -> None:
    command = digest_command(["systemctl show --all --property=MainPID a.service"])
    assert "MainPID" in command


def test_a_file_that_becomes_newer_than_its_service_changes_it(tmp_path: Path) -> None:
    file = tmp_path / "deep" / "a file"
    file.parent.mkdir()
    file.touch()
    os.utime(file, (0, 0))
    asked = [
        restart._FIND_NEWER.format(paths=path, since="Thu 2020-01-02 00:00:00 UTC") for path in ("/none", tmp_path)
    ]
    before = digest(Path("/none"), *asked)
    assert digest(Path("/none"), *asked) == before
    os.utime(file, (1.6e9, 1.6e9))
    assert digest(Path("/none"), *asked) != before
    assert digest_command(asked).count("find ") == 1
