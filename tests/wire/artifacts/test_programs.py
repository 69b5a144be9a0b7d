"""Real apt and dpkg-deb fetch and unpack a set of programs from a repository in a folder."""

import shutil
import subprocess
from hashlib import sha256

import pytest

from primetime.artifacts import programs
from primetime.artifacts.debs import stanza
from primetime.core.errors import PrimetimeError
from tests.support.suite.capabilities import lacks

GREETER = programs.ProgramSet("the greeter", (), {"greet": "usr/bin/greet"}, ("greeter",))


@pytest.fixture
def deb(tmp_path, monkeypatch):
    """The only package of the only source. Its command is an absolute link, and its script would leave a file."""
    if reason := programs.obstacle():
        lacks(reason)
    contents = {
        "package/DEBIAN/control": "Package: greeter\nVersion: 1:2\nArchitecture: all\n",
        "package/DEBIAN/postinst": f"#!/bin/sh\ntouch {tmp_path}/installed\n",
        "package/usr/bin/greet-2": "#!/bin/sh\necho hello\n",
        "apt/sources.list": f"deb [trusted=yes] copy:{tmp_path} ./\n",
        "apt/own.conf": f'Dir::Etc "{tmp_path}/apt";\n',
    }
    for name, text in contents.items():
        (path := tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
        for created in (path, path.parent):
            created.chmod(0o755)
    (tmp_path / "package/usr/bin/greet").symlink_to("/usr/bin/greet-2")
    deb = tmp_path / "greeter.deb"
    subprocess.run(["dpkg-deb", "-Znone", "--build", tmp_path / "package", deb], check=True, capture_output=True)
    (tmp_path / "Packages").write_text(stanza(deb))
    monkeypatch.setenv("APT_CONFIG", str(tmp_path / "apt/own.conf"))
    monkeypatch.setenv("PRIMETIME_CACHE", str(tmp_path / "my cache"))
    return deb


def test_a_set_is_fetched_once_runs_from_any_folder_and_installs_nothing(deb, tmp_path):
    GREETER.ensure()
    deb.unlink()
    assert GREETER.versions() == {"greeter": "1:2"}
    shutil.move(GREETER.ensure(), tmp_path / "moved set")
    assert subprocess.check_output([tmp_path / "moved set/bin/greet"]) == b"hello\n"
    assert not (tmp_path / "installed").exists()


def test_a_package_that_differs_from_the_index_is_refused(deb):
    deb.write_bytes(deb.read_bytes().replace(b"hello", b"other"))
    with pytest.raises(PrimetimeError, match=r"Failed to fetch .*greeter\.deb"):
        GREETER.ensure()
    assert [path.name for path in GREETER.folder.parent.iterdir()] == ["lists"]


def test_an_unsigned_source_is_refused(deb, tmp_path):
    (tmp_path / "apt/sources.list").write_text(f"deb copy:{tmp_path} ./\n")
    with pytest.raises(PrimetimeError, match="Release file"):
        GREETER.ensure()


@pytest.mark.parametrize("more", ["", "Depends: missing\n"], ids=["cannot be fetched", "does not fit"])
def test_the_distribution_s_package_replaces_a_newer_one_that_is_unusable(deb, tmp_path, more):
    index = (tmp_path / "Packages").read_bytes()
    (tmp_path / "Release").write_text(f"Origin: Debian\nSHA256:\n {sha256(index).hexdigest()} {len(index)} Packages\n")
    (tmp_path / "other").mkdir()
    (tmp_path / "other/Packages").write_text(stanza(deb).replace("1:2", "1:3") + more)
    with (tmp_path / "apt/sources.list").open("a") as sources:
        sources.write(f"deb [trusted=yes] copy:{tmp_path}/other ./\n")
    GREETER.ensure()
    assert GREETER.versions() == {"greeter": "1:2"}
