"""The hosts' program for updates, with a real apt that has its own state and a local repository."""

import ctypes
import runpy
import time
from collections.abc import Callable
from pathlib import Path
from types import SimpleNamespace

import pytest

from primetime.core.paths import REPO
from primetime.maintenance.updates import PROGRAM
from tests.support.apt_repository import SECURITY, STABLE, Repository

INSTALLED = ("current", "held", "ordinary", "superseded", "vulnerable")


@pytest.fixture(autouse=True)
def memfd_create(monkeypatch):
    """The hosts' Python has this function of the C library, but conda-forge's is built without it."""
    create = ctypes.CDLL(None).memfd_create
    monkeypatch.setattr("os.memfd_create", lambda name: create(name.encode(), 1), raising=False)


@pytest.fixture
def program(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> SimpleNamespace:
    """The program's functions, on a host that has version 1 of each of INSTALLED."""
    monkeypatch.setenv("APT_CONFIG", str(tmp_path / "apt.conf"))
    for folder in ("etc/apt/preferences.d", "var/lib/apt/lists/partial", "var/cache/apt/archives/partial", "pool"):
        (tmp_path / folder).mkdir(parents=True)
    settings = {"Dir": tmp_path, "Dir::State::status": tmp_path / "status", "APT::Sandbox::User": "root"}
    (tmp_path / "apt.conf").write_text("".join(f'{key} "{value}";\n' for key, value in settings.items()))
    (tmp_path / "status").write_text(
        "".join(
            f"Package: {name}\nStatus: {'hold' if name == 'held' else 'install'} ok installed\n"
            "Version: 1\nArchitecture: all\n\n"
            for name in INSTALLED
        )
    )
    return SimpleNamespace(**runpy.run_path(str(REPO / PROGRAM)))


@pytest.fixture
def repository(tmp_path: Path, program: SimpleNamespace) -> Repository:
    repository = Repository(tmp_path / "pool")
    (tmp_path / "etc/apt/sources.list").write_text(repository.sources(repository.folder))
    return repository


def test_security_updates_are_told_from_others(program: SimpleNamespace, repository: Repository) -> None:
    for name, version, suite in (
        *(("current", "1", SECURITY), ("held", "2", SECURITY), ("library", "1", STABLE)),
        *(("ordinary", "1", SECURITY), ("ordinary", "2", STABLE)),
        *(("superseded", "2", SECURITY), ("superseded", "3", STABLE)),
    ):
        repository.publish(name, version, suite)
    repository.publish("vulnerable", "2", SECURITY, Depends="library")
    everything, security = program.listing(program.Scope(False)), program.listing(program.Scope(True))
    assert [tuple(update.values()) for update in everything["updates"]] == [
        ("library", "", "1", False),
        ("ordinary", "1", "2", False),
        ("superseded", "1", "3", True),
        ("vulnerable", "1", "2", True),
    ]
    assert [update["package"] for update in security["updates"]] == ["library", "superseded", "vulnerable"]
    assert everything["kept_back"] == security["kept_back"] == ["held"]


@pytest.mark.needs("apt-get")
def test_a_security_update_of_a_foreign_architecture_is_found(program, repository, tmp_path):
    with (tmp_path / "apt.conf").open("a") as settings:
        settings.write('APT::Architectures:: "i386";\n')
    with (tmp_path / "status").open("a") as status:
        status.write("Package: library\nStatus: install ok installed\nVersion: 1\nArchitecture: i386\n\n")
    repository.publish("library", "2", SECURITY, Architecture="i386")
    repository.publish("ordinary", "2")
    listed = program.listing(program.Scope(only_security=True))
    assert [(update["package"], update["security"]) for update in listed["updates"]] == [("library:i386", True)]


@pytest.fixture
def own_dpkg(program, tmp_path):
    program.ENVIRONMENT["DPKG_ADMINDIR"] = str(tmp_path)


@pytest.mark.parametrize("only_security", [False, True])
def test_a_package_that_has_its_pinned_version_is_kept_back(program, repository, own_dpkg, only_security):
    for name in ("ordinary", "vulnerable"):
        repository.publish(name, "2", SECURITY)
    listed = program.listing(program.Scope(only_security, pins=["vulnerable=1", "ordinary=0.9", "timeout=5"]))
    assert ([update["package"] for update in listed["updates"]], listed["kept_back"]) == (["ordinary"], ["vulnerable"])


def test_only_named_packages_are_updated(program, repository, own_dpkg):
    for name in ("held", "ordinary", "vulnerable"):
        repository.publish(name, "2")
    listed = program.listing(program.Scope(packages=["current", "ordinary", "typo"]))
    assert [update["package"] for update in listed["updates"]] == ["ordinary"]
    assert (listed["kept_back"], listed["not_installed"]) == ([], ["typo"])


def test_an_update_keeps_its_age_also_while_the_source_fails(
    program: SimpleNamespace, repository: Repository, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def exported(at_s: int) -> list[str]:
        monkeypatch.setattr(time, "time", lambda: at_s)
        program.export(tmp_path / "updates.prom", True, tmp_path / "state.json")
        return (tmp_path / "updates.prom").read_text().splitlines()

    waiting = 'primetime_security_updates_waiting_timestamp_seconds{packages="vulnerable"} 100'
    repository.publish("vulnerable", "2", SECURITY)
    assert exported(100) == ["primetime_security_updates 1", waiting]
    repository.publish("held", "2", SECURITY)
    assert exported(200) == ["primetime_security_updates 2", waiting]
    (tmp_path / "etc/apt/sources.list").write_text(repository.sources(tmp_path / "missing"))
    failing = ["primetime_security_updates 2", waiting, "primetime_update_check_failing_timestamp_seconds 300"]
    assert exported(300) == exported(400) == failing
    with pytest.raises(program.Failed, match="missing"):
        program.listing(program.Scope(False))


def _new_kernel(root: Path) -> None:
    (root / "boot/vmlinuz-6.1.0-1").touch()
    (root / "boot/vmlinuz-6.1.0-2").touch()


def _mapped(path: str) -> Callable[[Path], object]:
    return lambda root: (root / "proc/7/maps").write_text(f"7f00-7f10 r-xp 00000000 08:01 12    {path} (deleted)\n")


@pytest.mark.parametrize(
    ("change", "booted_s", "reason"),
    [
        (lambda root: (root / "run/reboot-required").touch(), 0, "a package asks for it"),
        (_new_kernel, 0, "a new kernel is installed"),
        (_new_kernel, 2**40, ""),  # the host was rebooted since, whichever kernel it chose
        (lambda root: (root / "boot/vmlinuz-6.1.0-2").touch(), 0, ""),  # a container
        (_mapped("/usr/lib/x86_64-linux-gnu/libssl.so.3"), 0, "replaced files are in use by nginx"),
        (_mapped("/dev/zero"), 0, ""),
        (_mapped("/var/lib/primetime-prometheus/chunks/1"), 0, ""),
    ],
)
def test_a_reboot_is_needed_only_for_old_code(
    program: SimpleNamespace, tmp_path: Path, change: Callable[[Path], object], booted_s: int, reason: str
) -> None:
    files = {"proc/sys/kernel/osrelease": "6.1.0-1\n", "proc/stat": f"btime {booted_s}\n", "proc/7/comm": "nginx\n"}
    for name, text in {**files, "run/other": "", "boot/other": ""}.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text)
    change(tmp_path)
    assert program.reboot_reason(tmp_path) == reason


def test_only_backports_may_vanish(program: SimpleNamespace, repository: Repository, tmp_path: Path) -> None:
    repository.publish("ordinary", "2", STABLE)
    repository.publish("vulnerable", "2", SECURITY)
    sources = tmp_path / "etc/apt/sources.list"
    sources.write_text(f"{sources.read_text()}deb file:{repository.folder} old-backports main\n")
    assert [update["package"] for update in program.listing(program.Scope(True))["updates"]] == ["vulnerable"]
    sources.write_text(f"{sources.read_text()}deb file:{repository.folder} old-security main\n")
    with pytest.raises(program.Failed):
        program.refresh()


@pytest.mark.parametrize("line", ["http_proxy=URL", "export http_proxy=URL", ' export http_proxy="URL" # ours'])
def test_apt_gets_the_proxy_of_a_login(program: SimpleNamespace, tmp_path: Path, line: str) -> None:
    url = "http://tv:sesame@127.0.0.1:9"
    file = tmp_path / "environment"
    file.write_text(f"# http_proxy=old\n{line.replace('URL', url)}\nLC_ALL=de_DE\n")
    program.ENVIRONMENT.pop("http_proxy", None)
    program.add_login_variables(file)
    assert program.run("printenv", "http_proxy", "LC_ALL").split() == [url, "C"]
