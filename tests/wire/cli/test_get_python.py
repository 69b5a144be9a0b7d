"""bin/get-python, on a machine without Python 3.14 and without micromamba."""

import os
import shutil
import subprocess
import tomllib

import pytest

from primetime.core.paths import REPO

PROGRAMS = ("sh", "cut", "id", "mkdir", "rm", "ln", "chmod", "uname", "flock")
WANTED = (REPO / ".python-version").read_text().strip()


@pytest.fixture
def get_python(tmp_path):
    """Runs it with an empty home, and with the folder `mirror` in the place of micromamba's releases."""
    if shutil.which(f"python{WANTED}", path="/usr/bin"):
        pytest.skip("this system has the Python itself")
    for folder in ("path", "home", "mirror"):
        (tmp_path / folder).mkdir()
    for name in PROGRAMS:
        (tmp_path / "path" / name).symlink_to(shutil.which(name))
    variables = {name: value for name, value in os.environ.items() if name != "PRIMETIME_CACHE"}
    variables |= {"PATH": str(tmp_path / "path"), "HOME": str(tmp_path / "home")}
    variables["PRIMETIME_MICROMAMBA_MIRROR"] = f"copy://{tmp_path}/mirror"
    return lambda: subprocess.run([REPO / "bin/get-python"], env=variables, capture_output=True, text=True)


def publish(tmp_path, program):
    for platform in ("linux-64", "linux-aarch64"):
        shutil.copy(program, tmp_path / f"mirror/micromamba-{platform}")


def test_one_version_is_named_everywhere():
    project = tomllib.loads((REPO / "pyproject.toml").read_text())
    assert project["project"]["requires-python"] == f">={WANTED}"
    assert project["tool"]["mypy"]["python_version"] == WANTED
    assert project["tool"]["ruff"]["target-version"] == "py" + WANTED.replace(".", "")
    for script in ("bin/primetime", "bin/get-python"):
        assert f"\nwanted={WANTED} " in (REPO / script).read_text()


def test_a_python_of_that_version_is_taken_as_it_is(get_python, tmp_path):
    installed = tmp_path / f"path/python{WANTED}"
    installed.symlink_to(shutil.which("true"))
    assert get_python().stdout == f"{installed}\n"
    assert list((tmp_path / "home").iterdir()) == []


def test_another_file_than_the_pinned_micromamba_is_not_run(get_python, tmp_path):
    (tmp_path / "other").write_text(f"#!/bin/sh\necho >{tmp_path}/has-run\n")
    publish(tmp_path, tmp_path / "other")
    done = get_python()
    assert (done.returncode, "Hash Sum mismatch" in done.stderr) == (1, True), done.stderr
    assert not (tmp_path / "has-run").exists()
    assert [path.name for path in (tmp_path / "home/.cache/primetime/python").iterdir()] == ["lock"]


@pytest.mark.release
def test_the_python_comes_from_conda_forge_once_and_leaves_nothing_else(get_python, tmp_path):
    if not shutil.which("micromamba"):
        pytest.skip("the mirror needs micromamba in the pinned version")
    publish(tmp_path, shutil.which("micromamba"))
    first = get_python()
    assert first.returncode == 0, first.stderr
    version = subprocess.check_output([first.stdout.strip(), "-c", "import ssl, sys; print(sys.version)"], text=True)
    assert version.startswith(f"{WANTED}.")
    assert (get_python().stdout, get_python().stderr) == (first.stdout, "")
    assert [path.name for path in (tmp_path / "home").iterdir()] == [".cache"]
    assert {path.name for path in (tmp_path / "home/.cache/primetime/python").iterdir()} == {"lock", WANTED}
