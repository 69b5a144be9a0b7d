"""bin/get-python, on a machine without Python 3.14 and without micromamba."""

import os
import shutil
import subprocess
import tomllib

import pytest

from primetime.core.paths import REPO
from tests.support import conda_forge

PROGRAMS = ("sh", "cut", "id", "mkdir", "rm", "ln", "chmod", "uname", "flock", "sed", "curl", "sha256sum")
PYTHONS = "home/.local/share/primetime/python"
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
    variables = {name: value for name, value in os.environ.items() if name != "XDG_DATA_HOME"}
    variables |= {"PATH": str(tmp_path / "path"), "HOME": str(tmp_path / "home")}

    def run(*wrapper, scheme="copy"):
        mirror = {"PRIMETIME_MICROMAMBA_MIRROR": f"{scheme}://{tmp_path}/mirror"}
        command = [*wrapper, REPO / "bin/get-python"]
        return subprocess.run(command, env=variables | mirror, capture_output=True, text=True)

    return run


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


@pytest.mark.needs("mount")
def test_without_apt_curl_fetches_micromamba_and_only_the_pinned_file_is_run(get_python, tmp_path):
    hide_apt = f'{shutil.which("mount")} -t tmpfs none /usr/lib/apt && exec "$0"'
    wrapper = (shutil.which("unshare"), "--mount", "sh", "-c", hide_apt)
    (tmp_path / "other").write_text(f"#!/bin/sh\necho >{tmp_path}/has-run\n")
    publish(tmp_path, tmp_path / "other")
    assert "did NOT match" in get_python(*wrapper, scheme="file").stderr
    assert not (tmp_path / "has-run").exists()

    publish(tmp_path, conda_forge.micromamba())
    (tmp_path / "home/.condarc").write_text("offline: true\n")
    assert f"Python {WANTED} could not be installed" in get_python(*wrapper, scheme="file").stderr


def test_another_file_than_the_pinned_micromamba_is_not_run(get_python, tmp_path):
    (tmp_path / "other").write_text(f"#!/bin/sh\necho >{tmp_path}/has-run\n")
    publish(tmp_path, tmp_path / "other")
    done = get_python()
    assert (done.returncode, "Hash Sum mismatch" in done.stderr) == (1, True), done.stderr
    assert not (tmp_path / "has-run").exists()
    assert [path.name for path in (tmp_path / PYTHONS).iterdir()] == ["lock"]


@pytest.mark.release
@pytest.mark.needs("strace")
def test_the_python_comes_from_conda_forge_once_and_leaves_nothing_else(get_python, tmp_path):
    publish(tmp_path, conda_forge.micromamba())
    trace = tmp_path / "trace"
    first = get_python(shutil.which("strace"), "-f", "--seccomp-bpf", "-etrace=openat", "-o", trace)
    assert first.returncode == 0, first.stderr
    opened = trace.read_text()
    assert "openssl.cnf" in opened and '"/home/conda/' not in opened  # where another account could put code
    version = subprocess.check_output([first.stdout.strip(), "-c", "import ssl, sys; print(sys.version)"], text=True)
    assert version.startswith(f"{WANTED}.")
    assert (get_python().stdout, get_python().stderr) == (first.stdout, "")
    assert [path.name for path in (tmp_path / "home").iterdir()] == [".local"]
    assert {path.name for path in (tmp_path / PYTHONS).iterdir()} == {"lock", WANTED}
