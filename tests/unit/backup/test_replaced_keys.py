"""After the key is replaced, backups of every key can be restored, erased from and pruned."""

from dataclasses import replace

import pytest

from primetime.cli import _parser, backup
from primetime.core.errors import PrimetimeError, UsageError
from primetime.core.terminal.console import Console
from primetime.data.archive.places import Folder
from primetime.data.backup import backup_set, key_chain, manifest
from primetime.data.backup.vault import Damaged, Vault
from primetime.inventory import backup_keys, backup_places
from primetime.topology import load
from primetime.topology.secrets import keys
from primetime.workflows.credentials import secrets
from primetime.workflows.data import restore
from tests.support.archived_show import quiet
from tests.support.backups import KEY, SHOWS, STORE_TOPOLOGY, TOPOLOGY, Store, back_up, restored

pytestmark = pytest.mark.merge

SECOND, THIRD, BUCKET = keys.new(), keys.new(), "s3://backups/shows"


@pytest.fixture
def store():
    store = Store()
    store.ship(SHOWS[0], "anna", "ben", "cleo")
    return store


@pytest.fixture
def place(tmp_path, store):
    """A place with a backup of KEY."""
    back_up(store, Vault(place := Folder(tmp_path / "place"), KEY))
    return place


def open_with_keys(place, *ring):
    return key_chain.open_vault(place, TOPOLOGY, ring)


@pytest.mark.parametrize("has_erasure", [False, True])
@pytest.mark.parametrize("kept", [KEY, SECOND, THIRD], ids=["first", "second", "third"])
def test_each_key_alone_restores_the_first_backup_without_a_viewer_who_was_forgotten_later(
    store, place, kept, has_erasure
):
    if has_erasure:
        store.forget("ben", open_with_keys(place, KEY))
    back_up(store, open_with_keys(place, SECOND, KEY))
    back_up(store, open_with_keys(place, THIRD, SECOND))
    store.forget("anna", open_with_keys(place, THIRD))
    assert restored(open_with_keys(place, kept), manifest.names_in(place, TOPOLOGY)[0]).events() == store.events()


def test_a_place_that_never_got_the_new_key_gets_erasures_with_its_own(store, place):
    store.forget("anna", open_with_keys(place, SECOND, "a mistake", KEY))
    assert restored(Vault(place, KEY)).events() == store.events()


def test_the_replaced_key_opens_no_piece_once_its_backups_have_expired(store, place):
    vault = open_with_keys(place, SECOND, KEY)
    back_up(store, vault)
    assert list(backup_set.check(vault, TOPOLOGY, quiet).values()) == [[], []]
    back_up(store, vault, keep=1)
    assert restored(Vault(place, SECOND)).events() == store.events()
    for piece in vault.pieces(TOPOLOGY):
        with pytest.raises(Damaged):
            open_with_keys(place, KEY).get(piece)


def test_a_loss_is_noticed_across_keys(place):
    with pytest.raises(PrimetimeError, match="the store lacks"):
        back_up(Store(), open_with_keys(place, SECOND, KEY))


def test_a_machine_without_the_new_key_changes_nothing(store, place):
    back_up(store, open_with_keys(place, SECOND, KEY))
    before = place.sizes("")
    with pytest.raises(PrimetimeError, match="was replaced, and this machine lacks the new one"):
        back_up(store, open_with_keys(place, KEY), keep=1)
    assert place.sizes("") == before


def test_a_place_does_not_reveal_the_keys_of_other_places(store, place):
    back_up(store, open_with_keys(place, THIRD, SECOND, KEY))
    assert open_with_keys(place, THIRD).keys == (THIRD, KEY)


@pytest.fixture
def topology(tmp_path, monkeypatch, place, no_local_hosts):
    monkeypatch.setenv("PRIMETIME_HOME", str(tmp_path / "home"))
    monkeypatch.setattr(backup_places, "open_place", lambda *_: place)
    (tmp_path / "t.yml").write_text(f"{STORE_TOPOLOGY}backup: {{to: '{BUCKET}', every: 1d}}\n")
    secrets.set_secret(topology := load(str(tmp_path / "t.yml")), "backup_key", KEY)
    return topology


def complaint_of(topology, capsys, action):
    line = ["backup", action, "--to", BUCKET, "-t", topology.file]
    assert backup.run(_parser(line).parse_args(line), Console()) == 3
    return capsys.readouterr().out


def test_a_backup_with_a_later_key_is_not_called_damaged(topology, store, place, capsys):
    back_up(store, open_with_keys(place, SECOND, KEY))
    for action in ("list", "check"):
        text = complaint_of(topology, capsys, action)
        assert "needs the new key" in text and "damaged" not in text and "--full" not in text
    old, new = manifest.names_in(place, TOPOLOGY)
    assert restore._open_backup(topology, BUCKET, "", old, Console())[1].name == old
    for name in ("", new):
        with pytest.raises(PrimetimeError, match="lacks the new one"):
            restore._open_backup(topology, BUCKET, "", name, Console())


def test_a_later_key_does_not_explain_a_damaged_backup_from_before_it(topology, store, place, capsys):
    back_up(store, open_with_keys(place, KEY))
    back_up(store, open_with_keys(place, SECOND, KEY))
    whole, damaged, locked = manifest.names_in(place, TOPOLOGY)
    place.write(manifest.folder(TOPOLOGY) + damaged, bytes(100))
    text = complaint_of(topology, capsys, "check")
    assert f"{whole}: whole" in text and f"{damaged}: damaged" in text and f"{locked}: needs the new key" in text


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
def test_a_key_file_may_come_from_any_editor_and_a_bad_line_is_named(topology, encoding):
    (file := backup_keys.local_key(topology).file).parent.mkdir(exist_ok=True)
    file.write_bytes(f"# from the safe\r\n{SECOND}  # since May\r\n\r\n{KEY}".encode(encoding))
    assert backup_keys.read_own(topology) == [SECOND, KEY]
    file.write_bytes(f"# from the safe\n{KEY[:-5]}\n".encode(encoding))
    with pytest.raises(PrimetimeError, match=":2: this line is not a key") as raised:
        backup_places.vault_of(replace(topology, settings={}), BUCKET, "")
    assert KEY[:-5] not in str(raised.value)


def test_a_damaged_manifest_is_not_blamed_on_the_key(topology, place, capsys):
    place.write(manifest.folder(TOPOLOGY) + manifest.names_in(place, TOPOLOGY)[0], bytes(100))
    text = complaint_of(topology, capsys, "check")
    assert ": damaged" in text and f"--full --to {BUCKET}" in text and "new key" not in text


def backup_key(topology, *options):
    line = ["backup", "key", *options, "-t", topology.file]
    assert backup.run(_parser(line).parse_args(line), Console(quiet=True)) == 0


@pytest.mark.parametrize("colleague_has", ["nothing", "file", "variable"])
def test_a_colleague_gets_all_keys_and_does_not_bring_the_old_one_back(topology, monkeypatch, colleague_has):
    for _ in range(12):  # more than the earlier values of a password
        backup_key(topology, "--new")
    file = backup_keys.local_key(topology).file
    ring = file.read_text().split()
    assert (len(ring), ring[-1], file.stat().st_mode & 0o777) == (13, KEY, 0o600)
    file.unlink()
    if colleague_has == "file":
        file.write_text(KEY)
    elif colleague_has == "variable":
        monkeypatch.setenv(backup_keys.VARIABLE, KEY)
    assert list(backup_places.vault_of(topology, BUCKET, "").keys) == ring
    backup_key(topology)
    assert backup_keys.read_shared(topology) == file.read_text().split() == ring


@pytest.mark.parametrize("address", [BUCKET, "/mnt/backups"])
def test_a_key_that_the_cluster_never_had_does_not_take_over_its_place(topology, address):
    backup_keys.local_key(topology).write([SECOND])
    assert backup_places.vault_of(topology, address, "").keys == (KEY, SECOND)
    with pytest.raises(PrimetimeError, match="another key"):
        backup_key(topology)


def test_earlier_keys_of_the_file_reach_the_secrets(topology):
    backup_keys.local_key(topology).write([KEY, SECOND])
    backup_key(topology)
    assert backup_keys.read_shared(topology) == [KEY, SECOND]


def test_without_scheduled_backups_the_file_has_the_keys(topology, tmp_path):
    (tmp_path / "manual.yml").write_text(STORE_TOPOLOGY)
    backup_key(manual := load(str(tmp_path / "manual.yml")), "--new")
    assert backup_keys.read_own(manual)[1:] == [KEY]
    backup_keys.local_key(manual).file.unlink()
    with pytest.raises(UsageError, match="no backup key to replace"):
        backup_key(manual, "--new")


@pytest.mark.parametrize("text", ["ab" * 32, SECOND[:-1], f"{SECOND} {THIRD}"], ids=["hex", "short", "two"])
def test_a_malformed_key_is_not_set(topology, text):
    with pytest.raises(UsageError, match=r"backup key .*--new"):
        secrets.set_secret(topology, "backup_key", text)
    assert backup_keys.read_shared(topology) == backup_keys.read_own(topology) == [KEY]
