"""Types the README from top to bottom, in one clone and with an empty home. The tests depend on their order.

The examples for Docker, Vagrant and EC2 have tests of their own.
"""

import json
import re
from collections.abc import Iterator

import pytest

from primetime.core.paths import REPO, STATE
from tests.support.docs.documented import block_with, texts, typed
from tests.support.docs.shown_output import assert_shown, missing_lines
from tests.support.workstation import Workstation

pytestmark = [pytest.mark.release, pytest.mark.needs("repository"), pytest.mark.random_order(disabled=True)]

PAGE, TOPOLOGIES = "README.md", ("demo", "small")


def in_sentences(start: str) -> list[str]:
    """The page's code spans that begin with these words."""
    return re.findall(f"`({start}[^`]*)`", (REPO / PAGE).read_text())


class Reader:
    def __init__(self, machine: Workstation) -> None:
        self.machine = machine
        self.untyped = [*(line for block in typed(PAGE) for line in block.commands), *in_sentences("bin/primetime")]

    def type(self, *lines: str) -> str:
        for line in lines:
            self.untyped.remove(line)
        return self.machine.run(*(line.replace("clone URL", f"clone {REPO}") for line in lines))

    def save(self, name: str, text: str) -> None:
        (self.machine.project / name).parent.mkdir(parents=True, exist_ok=True)
        (self.machine.project / name).write_text(text)


@pytest.fixture(scope="module")
def reader(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Reader]:
    assert not any((STATE / name).exists() for name in TOPOLOGIES), f"this test would remove your own {TOPOLOGIES}"
    machine = Workstation(tmp_path_factory.mktemp("t") / "reader", "primetime")
    yield Reader(machine)
    for name in TOPOLOGIES:
        if (STATE / name).exists():
            machine.run(f"bin/primetime down -t {name} --yes")


def test_the_demo_prints_what_is_shown(reader: Reader) -> None:
    printed = reader.type(*block_with(PAGE, "git clone"))
    assert_shown(PAGE, printed)
    assert_shown("docs/start/demo.md", printed)


def test_the_tests_pass_beside_the_demo(reader: Reader) -> None:
    assert re.search(r"\d+ passed", reader.type(*block_with(PAGE, "primetime test")))


def test_the_demo_has_events_until_it_is_removed(reader: Reader) -> None:
    [line] = in_sentences("bin/primetime events")
    assert {json.loads(event)["show"] for event in re.findall(r"(?m)^\{.*", reader.type(line))} == {line.split()[2]}
    reader.type(*in_sentences("bin/primetime down"))
    assert not (STATE / "demo").exists()


def test_the_declared_cluster_is_verified_and_removed(reader: Reader) -> None:
    reader.save(*in_sentences(r"inventories/\w"), *texts(PAGE, "yaml"))
    assert "checks passed" in reader.type(*block_with(PAGE, "-t small"))
    assert not (STATE / "small").exists()


def test_the_role_passes_validate(reader: Reader) -> None:
    [files] = texts(PAGE, "python")
    for text in re.split(r"\n(?=# roles/)", files):
        reader.save(text.split()[1], text)
    [shown] = (text for text in texts(PAGE, "text") if "motd" in text)
    assert missing_lines(shown, reader.type(*in_sentences("bin/primetime validate"))) == []


def test_no_command_was_left_out(reader: Reader) -> None:
    assert reader.untyped == []
