"""Every file in a role's folders is an only copy, unless it is known to be replaceable."""

import os
import tarfile
from pathlib import Path

import pytest

from primetime.converge.removal import steps
from primetime.converge.removal.record import UNITS, Record, Resources
from primetime.core.errors import PrimetimeError
from primetime.maintenance import filled_folders
from primetime.maintenance.replacement import list_unkept
from primetime.rolespec.settings import settings_classes
from tests.support.hosts import searched_folder
from tests.support.hosts.searched_folder import note_as_written


class Host:
    name = "one-1"

    def __init__(self, root: Path) -> None:
        self.root = root

    def run(self, _script: str, _within_s: float, stdin: str) -> str:
        program, _, call = stdin.rpartition("\nprint(")
        call = call.replace('"/var/lib/', f'"{self.root}/var/lib/')
        return searched_folder.search(f"{program}\nprint({call}", self.root).stdout.decode().strip()

    def write(self, name: str, text: str = "1") -> Path:
        (self.root / name).parent.mkdir(parents=True, exist_ok=True)
        (self.root / name).write_text(text)
        return self.root / name

    def data(self, *names: str) -> Resources:
        return Resources(data=tuple(str(self.root / name) for name in names))

    def find(self, record: Record, **options) -> dict[str, list[str]]:
        found = filled_folders.find(lambda: self, record, (), (), **options)
        return {group: [str(Path(path).relative_to(self.root)) for path in paths] for group, paths in found.items()}


@pytest.fixture
def host(tmp_path: Path) -> Host:
    return Host(tmp_path)


def test_a_new_host_would_lack_the_files_of_present_and_removed_roles_outside_of_the_kept_folders(host):
    (host.root / "empty").mkdir()
    for name in ("my votes", "kept", "var/lib/app", "var/lib/primetime-logs-sender", "var/lib/primetime-redis"):
        host.write(f"{name}/file")
    host.write("var/lib/primetime-warehouse/15/PG_VERSION")
    record = Record(
        roles={
            "tally": host.data("my votes", "kept", "empty", "missing"),
            "app_web": Resources(data=("/var/lib/app",)),
            "app_worker": Resources(data=("/var/lib/app",)),
            "logs_sender": Resources(data=("/var/lib/primetime-logs-sender",)),
        },
        left={"warehouse": Resources(), "redis": Resources()},
    )

    def unkept(disk):
        copies = list_unkept(host, record, host.data("kept").data, disk)
        return [copy.what.replace(str(host.root), "") for copy in copies]

    assert unkept(str(host.root)) == [
        "the data of tally on one-1 (/my votes)",
        "the data of app/web on one-1 (/var/lib/app)",
        "the data of the removed role warehouse on one-1 (/var/lib/primetime-warehouse)",
    ]
    assert unkept("/proc") == [], "they are on another disk"


@pytest.mark.parametrize(("name", "named"), [("srv/guests/list.csv", "srv/guests"), ("etc/list.csv", "etc/list.csv")])
def test_a_written_file_is_replaceable_only_while_it_has_the_role_s_content(host, name, named):
    record = Record({"guests": host.data("srv/guests")})
    file = host.write(name, "name,seat\n")
    note_as_written(host.root, file, "guests")
    file.chmod(0o600)
    assert host.find(record) == {}
    file.write_text("name,seat\nAda,1\n")
    assert host.find(record) == {"guests": [named]}


def test_so_is_a_file_from_a_tar(host):
    file = host.write("srv/site/v1/css/a.css")
    with tarfile.open(host.root / "site.tar", "w") as tar:
        tar.add(host.root / "srv/site/v1", ".")
    roles = {"site": host.data("srv/site")}
    tars = {str(host.root / folder): host.root / "site.tar" for folder in ("srv/site/v1", "opt/program")}
    record = Record(roles, unpacked=steps._unpacked(roles.values(), {}, tars))
    assert list(record.unpacked) == [str(file)] and host.find(record) == {}
    file.write_text("2")
    assert host.find(record) == {"site": ["srv/site"]}


def test_caches_links_and_what_a_role_declares_are_replaceable(host, monkeypatch):
    record = Record({"shop": host.data("srv/shop")})
    for name in ("a/__pycache__/a.pyc", ".cache/b", "env/pyvenv.cfg", "env/bin/c", "tiles/CACHEDIR.TAG", "tiles/d"):
        host.write(f"srv/shop/{name}")
    (host.root / "srv/shop/current").symlink_to(host.write("usr/share/shop/file").parent)
    assert host.find(record) == {}
    host.write("srv/shop/thumbnails/1/a.jpg")
    host.write("srv/shop/shop.pid")
    assert host.find(record) == {"shop": ["srv/shop"]}
    patterns = (f"{host.root}/srv/shop/thumbnails/", "*.pid")
    shop = type("Shop", (settings_classes()["base"],), {"replaceable_files": patterns})
    monkeypatch.setattr(filled_folders, "settings_classes", lambda: {"shop": shop})
    assert host.find(record) == {}


def test_the_state_directory_of_a_role_s_own_unit_counts(host):
    host.write("var/lib/primetime-shop/orders.db")
    host.write("var/lib/nginx/body/1")
    units = ("primetime-shop.service", "nginx.service")
    record = Record({"shop": Resources(units, paths=(f"{UNITS}/{units[0]}",))})
    assert host.find(record) == {"shop": ["var/lib/primetime-shop"]}


@pytest.mark.skipif(os.getuid() != 0, reason="only root can give a folder to a service's account")
def test_the_folders_of_other_accounts_count_on_a_host_with_a_project_s_role(host):
    counted = ["var/lib/mysql", "opt/wiki", "home/ada", "var/lib/private/mail"]
    of_system = ["var/lib/chrony", "var/lib/postgresql", "var/lib/primetime-guard"]
    for name in (*counted, *of_system, "opt/checkout", "home/bob/.ssh", "var/lib/dpkg"):
        host.write(f"{name}/file")
    host.write("opt/checkout/.git/HEAD")
    for name in (*counted[:3], *of_system, "opt/checkout", "home/bob"):
        os.chown(host.root / name, 105, 105)
    built_in = {"warehouse": Resources()}
    assert host.find(Record(built_in | {"shop": Resources()})) == {"packages": sorted(counted)}
    assert host.find(Record(built_in | {"shop": Resources()}), is_guest=True) == {}
    assert host.find(Record(built_in)) == {}


def test_so_do_the_files_of_root_that_neither_a_role_nor_debian_has_made(host):
    for name in ("var/www/html/upload.jpg", "opt/tree/data/db", "data/db", "root/dump.sql", "var/backups/dump.sql"):
        host.write(name)
    for name in ("root/.bashrc", "var/backups/dpkg.status.0", "opt/primetime/a", "opt/vendor/tool", "usr/local/bin/a"):
        host.write(name)
    host.write("var/www/plain/index.html")
    note_as_written(host.root, host.root / "var/www/plain/index.html", "shop")
    host.write("var/lib/dpkg/info/vendor.list").write_text("/opt\n/opt/vendor\n/opt/vendor/tool\n")
    counted = ["data", "opt/tree", "root/dump.sql", "var/backups/dump.sql", "var/www/html"]
    assert host.find(Record({"shop": Resources()})) == {"packages": counted}


def test_a_failed_search_is_not_taken_for_an_empty_one(host, monkeypatch):
    def fail(*_):
        raise PrimetimeError("one-1: no answer")

    monkeypatch.setattr(host, "run", fail)
    assert host.find(Record({"shop": host.data("srv/shop")})) == {"shop": ["srv/shop"]}
    assert filled_folders.find(lambda: host, Record({"shop": Resources()}), (), ())
