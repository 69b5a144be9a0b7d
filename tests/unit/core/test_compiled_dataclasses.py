"""Generated methods of dataclasses are compiled once, and a class that has changed gets new ones."""

import subprocess
import sys

import pytest

from primetime.core.paths import REPO

PROGRAM = """
import dataclasses, sys
from primetime.core import compiled_dataclasses
compiled_dataclasses.install()
compiled = []
sys.addaudithook(lambda event, _: event == "compile" and compiled.append(event))
Host = dataclasses.make_dataclass("Host", [(sys.argv[1], int, int(sys.argv[2]))], frozen=True)
print(Host(), "compiled" if compiled else "cached")
"""


def run(folder, field, default):
    command = [sys.executable, "-X", f"pycache_prefix={folder}", "-c", PROGRAM, field, str(default)]
    return subprocess.check_output(command, cwd=REPO, stderr=subprocess.STDOUT, text=True).strip()


def test_only_new_methods_are_compiled(tmp_path):
    assert run(tmp_path, "port", 1) == "Host(port=1) compiled"
    assert run(tmp_path, "port", 2) == "Host(port=2) cached"
    assert run(tmp_path, "cores", 2) == "Host(cores=2) compiled"


@pytest.mark.parametrize("length", [0, 100])
def test_a_cache_that_was_cut_off_is_written_again(tmp_path, length):
    run(tmp_path, "port", 1)
    [file] = tmp_path.glob("dataclasses.*")
    file.write_bytes(file.read_bytes()[:length])
    assert [run(tmp_path, "port", 1) for _ in range(2)] == ["Host(port=1) compiled", "Host(port=1) cached"]


def test_commands_use_the_cache(tmp_path):
    command = [sys.executable, "-X", f"pycache_prefix={tmp_path}", "-m", "primetime", "--version"]
    subprocess.run(command, cwd=REPO, check=True, capture_output=True)
    assert list(tmp_path.glob("dataclasses.*"))
