"""The ssh driver without servers: logins as OpenSSH reads them, claims, records, and the block in /etc/hosts."""

import json
import os
import subprocess
from collections import defaultdict
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from primetime.converge.removal.record import Record
from primetime.core import ssh
from primetime.core.errors import PrimetimeError, UsageError
from primetime.drivers.ssh import on_server
from primetime.drivers.ssh.login import Login, Server, config_for
from primetime.drivers.ssh.on_server import conflict, with_block
from primetime.drivers.ssh.site import OURS, ReachedServer, Site, newest
from primetime.providers.servers import claims
from primetime.topology import load
from tests.support.removal import confine_server

SERVER = Server("store-1", "10.0.1.5", "s1")
OWN = "Host s1\n HostName 10.0.9.5\n User ann\n Port 2200\n RemoteCommand tmux\n StrictHostKeyChecking no\n"


@pytest.fixture
def folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setenv("PRIMETIME_HOME", str(tmp_path / "a home"))
    return tmp_path


def options(folder: Path, own: str = OWN, **login: str | int) -> dict[str, str]:
    (folder / "own config").write_text(own)
    config = config_for("racks", Login(config=str(folder / "own config"), **login), SERVER)
    lines = subprocess.check_output(["ssh", "-G", "-F", config, SERVER.name], text=True).splitlines()
    return {"ending": Path(config).suffix, **dict(line.split(" ", 1) for line in lines)}


def test_the_operator_s_configuration_gives_the_login_but_cannot_weaken_it(folder: Path) -> None:
    found = options(folder)
    assert [found[key] for key in ("hostname", "user", "port")] == ["10.0.9.5", "ann", "2200"]
    assert found["stricthostkeychecking"] == "true" and "remotecommand" not in found
    assert found["ending"] == ssh.SUDO_ENDING


def test_the_topology_s_keys_come_first_and_root_needs_no_sudo(folder: Path) -> None:
    key, known = folder / "a key", folder / "known"
    key.touch(), known.touch()
    found = options(folder, user="root", port=2222, key=str(key), known_hosts=str(known))
    wanted = {
        "user": "root",
        "port": "2222",
        "identityfile": str(key),
        "userknownhostsfile": str(known),
        "ending": ssh.ROOT_ENDING,
    }
    assert {name: found[name] for name in wanted} == wanted


@pytest.mark.parametrize(
    ("line", "part"),
    [
        ("ProxyJump gate", " gate 10.0.9.5:2200 "),
        ("ProxyJump outer,bob@inner:23", "-J outer -W 10.0.9.5:2200 ssh://bob@inner:23"),
        ("ProxyCommand tunnel %n %p", "tunnel s1 %p"),
    ],
)
def test_the_operator_s_way_to_a_server_is_kept(folder: Path, line: str, part: str) -> None:
    assert part in options(folder, f"{OWN} {line}\n")["proxycommand"]


def test_the_operator_s_algorithms_and_checks_are_kept_but_no_default_is_written(folder: Path) -> None:
    wanted = {"kexalgorithms": "curve25519-sha256", "pubkeyacceptedalgorithms": "ssh-rsa", "verifyhostkeydns": "true"}
    wanted |= {"proxycommand": "tunnel", "proxyusefdpass": "yes"}
    lines = "".join(f" {key} {value}\n" for key, value in wanted.items())
    found = options(folder, f'{OWN}{lines} UserKnownHostsFile "/my hosts/known" /second\n')
    assert {key: found[key] for key in wanted} == wanted
    [written] = [file.read_text() for file in folder.glob(f"a home/servers/racks/{SERVER.name}-*")]
    assert 'userknownhostsfile "/my hosts/known" "/second"' in written and "hostkeyalgorithms" not in written


def test_a_missing_file_or_a_broken_configuration_is_named(folder: Path) -> None:
    with pytest.raises(UsageError, match=r"key is .*/lost, which is not a file"):
        options(folder, key=str(folder / "lost"))
    with pytest.raises(UsageError, match="Bad configuration option: hostnam"):
        options(folder, "HostNam x\n")


def test_a_claim_of_a_newer_version_is_not_used() -> None:
    claim = {"format": 1, "topology": "racks", "node": "store-1", "is_released": False}
    assert conflict(claim, "racks", "store-1") == ""
    assert "newer" in conflict(claim | {"format": 2}, "racks", "store-1")


def test_a_server_that_missed_a_change_does_not_decide_a_record() -> None:
    copies = [{"hdfs": (5, "new"), "roll": (9, "b")}, {"hdfs": (6, "CID-1"), "roll": (8, "z")}, {}]
    assert newest(ReachedServer(SERVER, "", OURS, records=each) for each in copies) == {
        "hdfs": (6, "CID-1"),
        "roll": (9, "b"),
    }


@pytest.mark.parametrize("others", ["", "127.0.0.1 localhost\n\n", "10.9.9.9 wiki"])
def test_the_block_in_etc_hosts_is_replaced_and_removed_without_a_trace(others: str) -> None:
    changed = with_block(with_block(others, ["10.0.1.5 store-1"]), ["10.0.1.6 store-2"])
    assert "store-1" not in changed and changed.splitlines()[1] == "10.0.1.6 store-2"
    assert with_block(f"# later\n{changed}", ()) == f"# later\n{others}"


@pytest.fixture
def site(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Site:
    """One server, whose state is in `tmp_path` and whose commands run here."""

    def survey(_):
        return [ReachedServer(SERVER, "", OURS, records=json.loads((tmp_path / "records").read_text()))]

    (tmp_path / "records").write_text("{}")
    monkeypatch.setattr(on_server, "STATE", tmp_path)
    monkeypatch.setattr(ssh, "command", lambda _config, _name, line: ["sh", "-c", line])
    monkeypatch.setattr(Site, "survey", survey)
    return Site("racks", Login(), [SERVER])


def test_records_that_are_written_at_the_same_time_are_all_kept(site: Site) -> None:
    names = [f"record-{number}" for number in range(8)]
    site.write("first", "")  # creates the lock
    with ThreadPoolExecutor(len(names)) as pool:
        list(pool.map(site.write, names, names))
    assert [site.read(name) for name in names] == names


def test_a_write_that_is_cut_off_changes_nothing(site: Site, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    site.write("hdfs", "CID-1")
    (killed := tmp_path / "records.123").touch()
    os.utime(killed, (0, 0))
    monkeypatch.setattr(ssh, "command", lambda _config, _name, line: ["sh", "-c", f"head -c 9 | ({line})"])
    with pytest.raises(PrimetimeError):
        site.write("hdfs", "CID-2")
    assert (site.read("hdfs"), [file.name for file in tmp_path.iterdir()]) == ("CID-1", ["records"])


@pytest.mark.parametrize(
    ("renamed", "problem"), [({"topology": "old"}, "belongs to the topology old"), ({"node": "old-1"}, "is old-1 of")]
)
def test_a_server_with_a_claim_under_another_name_is_not_called_released(renamed: dict, problem: str) -> None:
    claim = {"format": 1, "topology": "racks", "node": SERVER.name, "is_released": False} | renamed
    status = Site("racks", Login(), [SERVER])._parse_answer(SERVER, "", f"claim {json.dumps(claim)}")
    _, [failure] = claims.release(load("demo"), [status], True, len)
    assert problem in failure


@pytest.mark.parametrize("purge", [False, True])
def test_a_released_server_loses_its_data_only_with_purge_and_never_the_owners(tmp_path, monkeypatch, purge):
    confine_server(tmp_path, monkeypatch)
    monkeypatch.setattr(on_server, "_remove_packages", lambda _, asked: asked == purge or pytest.fail("packages"))
    _, empty, filled = folders = [tmp_path / name for name in ("new", "empty", "filled")]
    empty.mkdir()
    (filled / "theirs").mkdir(parents=True)
    on_server.claim("racks", "store-1")
    (tmp_path / "roles").write_text(Record(folders=dict.fromkeys(map(str, folders), "tree")).text())
    on_server.keep(defaultdict(list, data=list(map(str, folders))))
    for path in folders:
        (path / "events").mkdir(parents=True)
    with pytest.raises(SystemExit, match="belongs to the topology racks"):
        on_server.release("another", "store-1", purge)
    staying = [filled] if purge else sorted(folders)
    assert on_server.release("racks", "store-1", purge)["data"] == list(map(str, staying))
    assert sorted(path.parent for path in tmp_path.glob("*/events")) == staying
    assert (empty.exists(), on_server.STATE.exists()) == (True, not purge)


def test_a_record_gets_a_higher_number_than_that_of_an_operator_with_a_later_clock(site, tmp_path):
    (tmp_path / "records").write_text(json.dumps({"roll": [2**40, "theirs"]}))
    missed = site.survey()
    site.write("roll", "ours")
    assert newest([*missed, *site.survey()])["roll"][1] == "ours"
