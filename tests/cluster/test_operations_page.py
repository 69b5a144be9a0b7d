"""Every read-only command of docs/repair/troubleshooting.md works on a healthy cluster and exits with 0."""

from pathlib import Path

import pytest

from tests.conftest import Demo
from tests.support.docs.operations_page import commands

pytestmark = pytest.mark.release


@pytest.fixture(scope="module")
def folder(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The files that one command writes and the next one reads."""
    return tmp_path_factory.mktemp("written")


@pytest.mark.parametrize("words", commands("console"), ids=" ".join)
def test_a_read_only_command_exits_0(demo: Demo, folder: Path, words: list[str]) -> None:
    verb, *rest = [str(folder / word) if word.endswith(".json") else word for word in words]
    done = demo.run(verb, *rest)
    assert done.stdout.strip(), "it says something"
