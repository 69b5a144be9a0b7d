"""The built wheel: it is marked as typed, and has files where the repository has symbolic links."""

import os
import re
import subprocess
import sys
from pathlib import Path
from zipfile import ZipFile

import pytest

from primetime.core.paths import REPO


def test_the_wheel_has_its_type_marker_the_clients_and_a_manual_that_opens(tmp_path: Path) -> None:
    subprocess.run([sys.executable, "-m", "pip", "wheel", "-q", "--no-deps", "-w", tmp_path, REPO], check=True)
    [path] = tmp_path.glob("primetime-*.whl")
    links = [REPO / "docs" / "clients" / name for name in ("primetime-client.js", "primetime_client.py")]
    with ZipFile(path) as wheel:
        assert "primetime/py.typed" in wheel.namelist()
        for file in [REPO / "CHANGELOG.md", *links, *(link.resolve() for link in links)]:
            assert wheel.read(f"primetime/_share/{file.relative_to(REPO)}") == file.read_bytes()
        wheel.extractall(tmp_path / "installed")
    link = [sys.executable, "-m", "primetime", "help", "hosts/topology.md#of-this-copy"]
    environment = os.environ | {"PYTHONPATH": str(tmp_path / "installed")}
    page = tmp_path / "installed/primetime/_share/docs/hosts/topology.md"
    page.write_text(page.read_text() + "\n## Of this copy\n")
    assert subprocess.check_output(link, cwd=tmp_path, env=environment, text=True) == "## Of this copy\n"


@pytest.mark.release
@pytest.mark.needs("pipx", "repository")
def test_the_manual_s_commands_of_pipx_install_upgrade_and_uninstall(tmp_path: Path) -> None:
    _, install, ensure_path, upgrade, uninstall = re.findall(
        "`(pipx .*?)`", (REPO / "docs/start/install.md").read_text()
    )
    environment = {name: value for name, value in os.environ.items() if name != "PYTHONPATH"} | {"HOME": str(tmp_path)}
    source = f'--python {sys._base_executable} "$0"'  # Debian's pipx has an older one
    lines = [
        install.replace("/path/to/clone", source),
        ensure_path,
        f"{upgrade} {source}",
        "~/.local/bin/primetime --version",
        uninstall,
    ]
    output = subprocess.check_output(["sh", "-ec", "\n".join(lines), REPO], cwd=tmp_path, env=environment, text=True)
    assert re.search(r"primetime \S+ \(revision [0-9a-f]{12}", output)
    assert not (tmp_path / ".local/bin/primetime").exists()
