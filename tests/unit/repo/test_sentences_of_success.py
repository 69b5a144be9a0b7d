"""Keeps sentences_of_success.txt current. It lists, for each verdict, the tests in which a damage prevents it.

Those tests prove the verdicts. This file only ensures that no row is stale, and that a release must pass each test.
"""

import re
import subprocess
import sys
from functools import cache
from pathlib import Path

import pytest

from primetime.core.paths import REPO
from primetime.workflows.commands import COMMANDS

ROWS = [line.split(" | ") for line in Path(__file__).with_name("sentences_of_success.txt").read_text().splitlines()[1:]]


@cache
def source():
    return "".join(path.read_text() for suffix in ("py", "toml") for path in (REPO / "primetime").rglob(f"*.{suffix}"))


@pytest.mark.parametrize(("command", "sentence", "damage", "test"), ROWS, ids=[f"{row[0]}: {row[2]}" for row in ROWS])
def test_a_row_names_a_sentence_of_the_product_and_an_existing_test(command, sentence, damage, test):
    file, name = test.split("::")
    exist = command.split()[0] in COMMANDS, sentence in source(), f"def {name}(" in (REPO / file).read_text()
    assert exist == (True, True, True)


def test_every_command_with_a_verdict_has_a_row():
    files = [path for path in (REPO / "primetime/cli").glob("*.py") if re.search(r"\bverdict\b", path.read_text())]
    with_verdict = {path.stem.partition("_")[0] for path in files} & COMMANDS.keys()
    assert with_verdict - {row[0].split()[0] for row in ROWS} == set()


@pytest.mark.long
@pytest.mark.gate
def test_ci_or_the_release_gate_runs_every_listed_test():
    listed = {row[3] for row in ROWS}
    words = [sys.executable, "-m", "pytest", "--collect-only", "-q", *listed]
    collected = "".join(subprocess.check_output([*words, *tier], cwd=REPO, text=True) for tier in ([], ["--release"]))
    assert listed - {line.partition("[")[0] for line in collected.splitlines()} == set()
