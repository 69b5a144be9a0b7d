"""The copies of a service's files, in a temporary folder."""

import os
from pathlib import Path

import pytest

from primetime.converge.put_back import kept_files
from primetime.converge.put_back.kept_files import KeptFiles


@pytest.fixture
def conf(tmp_path, monkeypatch):
    monkeypatch.setattr(kept_files, "FOLDER", str(tmp_path / "kept"))
    monkeypatch.setattr(os, "fsync", lambda _: None)  # tests/wire/durability has the power cuts
    monkeypatch.chdir(tmp_path)
    file = tmp_path / "etc/shop/conf"
    file.parent.mkdir(parents=True)
    file.write_text("good")
    file.chmod(0o640)
    return file


def keep(*paths, risk="", service="shop"):
    KeptFiles(service).save(dict.fromkeys(map(str, paths), risk))
    return KeptFiles(service)


def attributes(path):
    return path.read_text(), path.stat().st_mode, path.stat().st_mtime_ns


@pytest.mark.parametrize(
    ("key", "is_within"), [("/app.conf", True), ("/app.conf/part", True), ("/app.conf.local", False), ("/", False)]
)
def test_a_path_is_within_itself_and_its_folders_but_not_a_shorter_name(key, is_within):
    assert kept_files.is_within_any(key, ["/other", "/app.conf"]) is is_within


def test_the_first_copy_and_the_first_risk_outlast_later_changes(conf):
    keep(conf)
    conf.write_text("broken")
    for risk in ("first", "second", ""):
        kept = keep(conf, risk=risk)
    assert (kept.earlier_content(str(conf)), kept.entries[str(conf)]["risk"]) == (b"good", "first")


def test_only_root_can_read_the_copies(conf, monkeypatch):
    modes = []
    monkeypatch.setattr(os, "chown", lambda path, *_: modes.append(path.stat().st_mode & 0o777))
    keep(conf)
    folder = Path(kept_files.FOLDER)
    modes += [path.stat().st_mode & 0o777 for path in (folder / "shop/index.json", folder / "shop", folder)]
    assert modes == [0o600, 0o600, 0o700, 0o700]


@pytest.mark.parametrize("deleted_folders", [0, 1, 2])
def test_a_file_comes_back_with_its_mode_and_time_and_a_new_one_goes(conf, tmp_path, deleted_folders):
    before = attributes(conf)
    new, never_written = tmp_path / "new", tmp_path / "never"
    kept = keep(conf, new, never_written)
    new.write_text("new")
    conf.unlink()
    for folder in conf.parents[:deleted_folders]:
        folder.rmdir()
    kept.restore(kept.entries)
    assert attributes(conf) == before and not new.exists()


def test_a_copy_that_was_cut_short_does_not_prevent_the_next(conf):
    kept = keep(conf)
    conf.with_name("conf.new").write_text("half")
    kept.restore(kept.entries)
    assert [path.name for path in conf.parent.iterdir()] == ["conf"]


def test_forgetting_deletes_only_those_copies_and_at_last_the_folder(conf, tmp_path):
    other, new = tmp_path / "other", tmp_path / "new"
    other.write_text("other")
    keep(conf, service="mail")
    keep(conf, other, new).forget([str(conf), str(new)])
    kept = KeptFiles("shop")
    assert list(kept.entries) == [str(other)] and len(list((tmp_path / "kept/shop").iterdir())) == 2
    kept.forget(kept.entries)
    assert [path.name for path in (tmp_path / "kept").iterdir()] == ["mail"]
    KeptFiles("mail").forget([str(conf)])
    KeptFiles("mail").forget([])
    assert not (tmp_path / "kept").exists()


def test_the_earlier_content_is_the_present_one_until_a_copy_is_kept(conf, tmp_path):
    new = tmp_path / "new"
    kept = keep(new)
    new.write_text("new")
    keys = (str(conf), str(new), str(tmp_path / "absent"), "etc/shop/conf")  # the last is an operation's name
    assert [kept.earlier_content(key) for key in keys] == [b"good", b"", b"", b""]


@pytest.mark.parametrize(
    ("name", "change", "is_untouched"),
    [
        ("conf", lambda path: None, True),
        ("conf", lambda path: path.write_text("good"), True),
        ("conf", lambda path: path.write_text("evil"), False),
        ("conf", lambda path: path.chmod(0o600), False),
        ("conf", Path.unlink, False),
        ("new", lambda path: None, True),
        ("new", Path.touch, False),
        ("new", Path.mkdir, False),
    ],
)
def test_a_file_is_untouched_while_it_has_its_content_and_mode(conf, name, change, is_untouched):
    path = conf.with_name(name)
    kept = keep(path)
    change(path)
    assert kept.is_untouched(str(path)) is is_untouched


def test_an_operation_without_a_file_is_never_untouched(conf):
    assert not keep('"Upgrade"').is_untouched('"Upgrade"')


def test_a_change_dates_from_the_later_of_its_copy_and_its_write(conf):
    kept = keep(conf, new := conf.with_name("new"))
    written = conf.stat().st_ctime
    for saved, expected in ((0, [written, 0]), (written + 1, [written + 1] * 2)):
        for entry in kept.entries.values():
            entry["saved"] = saved
        assert [kept.changed_at(str(path)) for path in (conf, new)] == expected


@pytest.mark.parametrize("now", ["nothing", "link", "file", "folder"])
@pytest.mark.parametrize("before", ["nothing", "link", "file"])
def test_a_name_comes_back_as_it_was_and_the_target_of_a_link_is_left_alone(conf, before, now):
    name = conf.with_name("enabled")
    if before == "link":
        name.symlink_to("conf")
    elif before == "file":
        name.write_text("own")
    KeptFiles("shop").save({str(name): ""}, follows_links=False)
    assert KeptFiles("shop").is_untouched(str(name))
    name.unlink(missing_ok=True)
    if now == "link":
        name.symlink_to(conf)
    elif now == "file":
        name.write_text("new")
    elif now == "folder":
        keep(name / "part")
        name.mkdir()
        (name / "part").write_text("new")
    kept = KeptFiles("shop")
    assert kept.is_untouched(str(name)) is (before == now == "nothing")
    kept.restore(kept.entries)
    assert kept_files.link_target(str(name)) == ("conf" if before == "link" else "")
    assert kept_files.content(str(name)) == {"nothing": b"", "link": b"good", "file": b"own"}[before]
    assert os.path.lexists(name) is (before != "nothing") and conf.read_text() == "good"
