"""bin/primetime finds a suitable Python, or fetches one."""

import hashlib
import os
import shutil
import signal
import socket
import subprocess
import sys
import zipfile
from contextlib import ExitStack
from pathlib import Path

import pytest

from primetime.core.paths import REPO
from tests.support.shell import rust_tools
from tests.support.suite.capabilities import require

pytestmark = pytest.mark.release

COMMON = ("sh", "cat", "cut", "dirname", "readlink", "id", "mkdir", "rm", "df", "awk", "date", "grep", "xargs", "ln")
# Creates environments whose Python prints what it is, and installs nothing.
PYTHON = """#!/bin/sh
case "$1 $2" in
    "-V ") echo Python {version} ;;
    "-m venv") mkdir -p "$4/bin"; cat "$0" >"$4/bin/python"; {chmod} +x "$4/bin/python" ;;
    "-Ic "*) echo "$0" ;;
    "-P -m") echo runs with {version} ;;
esac
"""


def launch(folder: Path, pythons: dict[str, str], programs: dict[str, str], **variables: str):
    """Run it on a machine with only these programs. The Python with the name `system` is /usr/bin/python3."""
    require("mount")
    scripts = {name: f"#!/bin/sh\n{script}\n" for name, script in programs.items()}
    scripts |= {name: PYTHON.format(version=version, chmod=shutil.which("chmod")) for name, version in pythons.items()}
    for name in {*COMMON} - {*scripts} - {path.name for path in folder.iterdir()}:
        (folder / name).symlink_to(str(shutil.which(name)))
    for name, script in scripts.items():
        (folder / name).write_text(script)
        (folder / name).chmod(0o755)
    script = 'mount --bind "$0/system" /usr/bin/python3; PATH=$0 exec "$1" status'
    command = ["unshare", "--mount", "sh", "-ec", script, str(folder), str(REPO / "bin/primetime")]
    variables |= {"HOME": str(folder), "PATH": "/usr/bin:/bin"}
    return subprocess.run(command, env=variables, capture_output=True, text=True)


SHA256SUM = shutil.which("sha256sum")
UBUNTU = {"uname": "echo Linux", "sha256sum": f"exec {SHA256SUM}", "apt-get": "true"}
MAC = {"uname": "echo Darwin", "shasum": f'[ "$*" = "-a 256" ] && exec {SHA256SUM}'}


# Creates an environment with the Python that is called `fetched` here.
MICROMAMBA = {"micromamba": 'mkdir -p "$6/bin" "$6/ssl" && ln -s "${0%/*}/fetched" "$6/bin/python3.14"'}
COMPILERS = {"cc": "true", "cargo": "true"}


@pytest.mark.parametrize("system", ["3.11.2", "3.15.1"], ids=["too old", "lacks compilers"])
def test_a_missing_python_is_fetched_once_and_outlasts_the_cache(system: str, tmp_path: Path) -> None:
    pythons = {"system": system, "fetched": "3.14.8"}
    first = launch(tmp_path, pythons, UBUNTU | MICROMAMBA)
    assert first.stdout == "runs with 3.14.8\n", first.stderr
    assert f"installing it from conda-forge into {tmp_path}/.local/share/primetime/python/3.14" in first.stderr
    later = launch(tmp_path, pythons, UBUNTU)
    assert (later.stdout, later.stderr) == (first.stdout, "")

    shutil.rmtree(tmp_path / ".cache")
    without_cache = launch(tmp_path, pythons, UBUNTU | {"micromamba": "exit 1"})
    assert without_cache.stdout == first.stdout, without_cache.stderr


def test_a_mac_without_python_or_micromamba_is_sent_to_homebrew(tmp_path: Path) -> None:
    done = launch(tmp_path, {"system": "3.9.6"}, MAC)
    assert (done.returncode, "run 'brew install python@3.14'" in done.stderr) == (1, True), done.stderr


def test_a_chosen_python_that_is_too_old_is_refused(tmp_path: Path) -> None:
    done = launch(tmp_path, {"system": "3.13.5"}, UBUNTU | MICROMAMBA, PRIMETIME_PYTHON="system")
    assert (done.returncode, "PRIMETIME_PYTHON names Python 3.13.5" in done.stderr) == (1, True), done.stderr


def test_an_environment_whose_python_is_not_here_is_left_alone_and_another_is_made(tmp_path: Path) -> None:
    launch(tmp_path, {"system": "3.14.8"}, UBUNTU)
    [link] = tmp_path.glob(".cache/primetime/venv/*/bin/python")
    link.unlink()
    link.symlink_to(tmp_path / "deleted")
    assert launch(tmp_path, {}, UBUNTU).stdout == "runs with 3.14.8\n"
    assert link.is_symlink()


@pytest.mark.parametrize(
    ("compilers", "lacking"),
    [({}, "lacks a C compiler (cc) and Rust (cargo):"), ({"cc": "true"}, "lacks Rust (cargo):")],
)
def test_a_chosen_python_that_cannot_compile_names_the_compilers(compilers, lacking: str, tmp_path: Path) -> None:
    done = launch(tmp_path, {"system": "3.15.1"}, UBUNTU | compilers | {"xargs": "exit 1"}, PRIMETIME_PYTHON="system")
    assert done.returncode == 1
    assert f"Python 3.15.1 must compile some packages, but this machine {lacking}" in done.stderr


@pytest.mark.parametrize(
    ("pythons", "programs", "chosen"),
    [
        ({"system": "3.9.6", "python3.14": "3.14.2", "python3": "3.15.0"}, MAC, "3.14.2"),
        ({"system": "3.11.2", "python3": "3.15.1"}, UBUNTU | COMPILERS, "3.15.1"),
        ({"system": "3.15.1", "python3.14": "3.14.8"}, UBUNTU, "3.14.8"),
    ],
)
def test_a_suitable_python_gets_an_environment_of_its_own(
    pythons: dict[str, str], programs: dict[str, str], chosen: str, tmp_path: Path
) -> None:
    done = launch(tmp_path, pythons, programs)
    assert done.stdout == f"runs with {chosen}\n", done.stderr
    key = hashlib.sha256(f"Python {chosen}\n".encode() + (REPO / "requirements/run.lock").read_bytes()).hexdigest()[:12]
    assert (tmp_path / ".cache/primetime/venv" / key / "ready").exists()  # the name that released versions use


def test_a_slow_shim_of_python_runs_only_until_its_python_is_known(tmp_path: Path) -> None:
    shim = {"python3.14": 'echo >>"$HOME/calls"; exec "$HOME/versioned" "$@"'}
    assert launch(tmp_path, {"system": "3.11.2", "versioned": "3.14.8"}, UBUNTU | shim).returncode == 0
    (tmp_path / "calls").unlink()
    assert launch(tmp_path, {}, UBUNTU).stdout == "runs with 3.14.8\n"
    assert not (tmp_path / "calls").exists()

    (tmp_path / "versioned").unlink()
    shim = {"python3.14": 'exec "$HOME/successor" "$@"'}
    assert launch(tmp_path, {"successor": "3.14.9"}, UBUNTU | shim).stdout == "runs with 3.14.9\n"


@pytest.mark.needs("mount")
def test_ubuntu_22_04_is_sent_to_the_container_before_any_download(tmp_path: Path) -> None:
    (tmp_path / "release").write_text("VERSION_CODENAME=jammy\n")
    script = 'mount --bind ~/release /etc/os-release; exec "$0" demo'
    command = ["unshare", "--mount", "sh", "-ec", script, REPO / "bin/primetime"]
    done = subprocess.run(command, env={"HOME": str(tmp_path), "PATH": "/usr/bin:/bin"}, capture_output=True, text=True)
    assert (done.returncode, "use the container" in done.stderr, (tmp_path / ".cache").exists()) == (1, True, False)


PACKAGES = [f"part{number}" for number in range(6)]


@pytest.fixture
def first_start(tmp_path: Path):
    """Starts the launcher of a checkout whose lock has small wheels from a folder, and whose program imports them."""
    if subprocess.run([sys._base_executable, "-c", "import ensurepip"], capture_output=True).returncode:
        pytest.skip("this machine lacks ensurepip")
    for folder in ("bin", "requirements", "primetime", "primetime/core", "wheels"):
        (tmp_path / folder).mkdir()
    modules = (f"primetime/core/{name}.py" for name in ("pip_program", "download_errors", "errors", "paths", "program"))
    for file in ("bin/primetime", *modules):
        shutil.copy(REPO / file, tmp_path / file)
    (tmp_path / "primetime/__main__.py").write_text(f"import {', '.join(PACKAGES)}; print('started')")
    with (tmp_path / "requirements/run.lock").open("w") as lock:
        for name in PACKAGES:
            path, about = tmp_path / f"wheels/{name}-1-py3-none-any.whl", f"{name}-1.dist-info"
            with zipfile.ZipFile(path, "w") as wheel:
                wheel.writestr(f"{name}.py", "")
                wheel.writestr(f"{about}/METADATA", f"Metadata-Version: 2.1\nName: {name}\nVersion: 1\n")
                wheel.writestr(f"{about}/WHEEL", "Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n")
                wheel.writestr(f"{about}/RECORD", "")
            lock.write(f"{name}==1 \\\n    --hash=sha256:{hashlib.sha256(path.read_bytes()).hexdigest()}\n    # via\n")

    def start(links: str = str(tmp_path / "wheels")) -> subprocess.Popen[str]:
        environment = {"PATH": os.environ["PATH"], "HOME": str(tmp_path), "PRIMETIME_PYTHON": sys._base_executable}
        settings = f"[global]\nfind-links = {links}\nuser = true\n[install]\nconstraint = /of/other/work\n"
        (tmp_path / "pip.conf").write_text(settings)
        environment |= {"PIP_CONFIG_FILE": str(tmp_path / "pip.conf"), "PIP_NO_INDEX": "1"}
        environment |= dict.fromkeys(("PIP_TARGET", "PYTHONHOME"), str(tmp_path / "other work"))
        pipes = {"stdout": subprocess.PIPE, "stderr": subprocess.PIPE, "text": True}
        return subprocess.Popen([tmp_path / "bin/primetime"], env=environment, start_new_session=True, **pipes)

    return start


def test_a_first_start_needs_every_package_of_the_lock_with_its_hash(first_start, tmp_path: Path) -> None:
    wheel = tmp_path / "wheels/part4-1-py3-none-any.whl"
    locked = wheel.read_bytes()
    wheel.write_bytes(locked + b" ")
    output, errors = first_start().communicate()
    assert (output, "DO NOT MATCH THE HASHES" in errors) == ("", True), errors
    assert [path.name for path in (tmp_path / ".cache/primetime/venv").iterdir()] == ["lock"]
    wheel.write_bytes(locked)
    output, errors = first_start().communicate()
    assert output == "started\n", errors


def test_a_first_start_without_its_packages_ends_with_one_line(first_start, tmp_path: Path) -> None:
    (tmp_path / "wheels/part4-1-py3-none-any.whl").unlink()
    launcher = first_start()
    *_, last = launcher.communicate()[1].splitlines()
    assert launcher.returncode == 1
    assert last.startswith("primetime: the Python packages") and "No matching distribution found for part4" in last


def test_ctrl_c_ends_every_pip_of_a_first_start(first_start) -> None:
    with socket.create_server(("127.0.0.1", 0)) as silent_index, ExitStack() as stack:
        silent_index.settimeout(120)
        launcher = first_start(f"http://127.0.0.1:{silent_index.getsockname()[1]}/")
        for _ in range(4):
            stack.enter_context(silent_index.accept()[0])
        os.killpg(launcher.pid, signal.SIGINT)
        assert launcher.communicate(timeout=60)[0] == ""  # each pip holds these pipes until it ends


@pytest.mark.needs("mmdebstrap")
def test_a_first_start_with_the_rust_coreutils_prints_no_error(first_start, tmp_path: Path, monkeypatch) -> None:
    rust_tools.link_coreutils(tmp_path / "rust")
    monkeypatch.setenv("PATH", str(tmp_path / "rust"), prepend=":")
    output, errors = first_start().communicate()
    assert output == "started\n" and all(line.startswith("primetime: ") for line in errors.splitlines()), errors
