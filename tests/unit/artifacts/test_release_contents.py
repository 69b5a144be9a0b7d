"""Procfiles as people write them for Heroku or foreman, private and ignored files, and a release's health path."""

import json
import random
import shlex
import subprocess
import tarfile
from pathlib import Path
from types import SimpleNamespace

import pytest

from primetime.artifacts import release
from primetime.artifacts.release import procfile, source
from primetime.core import notices
from primetime.core.errors import PrimetimeError, UsageError
from primetime.workflows.app import releases
from tests.support.words import arbitrary_words


@pytest.fixture
def folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setenv("PRIMETIME_CACHE", str(tmp_path / "cache"))
    write(tmp_path / "vote", {"Procfile": "web: ./serve\n"})
    return tmp_path / "vote"


def write(folder: Path, files: dict[str, str]) -> None:
    for name, text in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text)
        (folder / name).chmod(0o755)


def build(folder: Path, health: str = "") -> release.Release:
    return release.build("vote", folder, "python", "bookworm", lambda *_: None, health=health)


def started(folder: Path, line: str) -> tuple[str, bool]:
    """What a line of a Procfile prints, and whether `serve` is the process that was started."""
    serve = '#!/bin/sh\necho "$$ $MODE $*"\n'
    write(folder, {"Procfile": line, "bin/serve": serve, "settings.sh": "export MODE=sourced\n"})
    built, unpacked = build(folder), folder.parent / "unpacked"
    unpacked.mkdir()
    subprocess.run(["tar", "-xf", built.tar, "-C", unpacked], check=True)
    environment = {"PORT": "8101", "PATH": "/usr/bin:/bin"}
    with subprocess.Popen([unpacked / "run" / built.processes[0]], env=environment, stdout=subprocess.PIPE) as process:
        pid, _, text = process.communicate()[0].decode().partition(" ")
    return text.strip(), pid == str(process.pid)


@pytest.mark.parametrize(
    ("line", "prints"),
    [
        ("web: bin/serve -p $PORT", "-p 8101"),
        ("web:bin/serve -p ${PORT:-5000} -e ${RAILS_ENV:-production}", "-p 8101 -e production"),
        ("web: MODE=fast QUEUE=* bin/serve", "fast"),
        ("web: env MODE=fast bin/serve", "fast"),
        ("web: exec bin/serve $PORT", "8101"),
        ("web: bin/serve 'a; b' \"it's\" # the page", "a; b it's"),
        ("2nd_worker: bin/serve $((PORT + 1))", "8102"),
    ],
)
def test_a_single_command_becomes_the_process_itself(folder: Path, line: str, prints: str) -> None:
    assert started(folder, line) == (prints, True)


@pytest.mark.parametrize(
    ("line", "prints"),
    [
        ("web: cd bin && ./serve $PORT", "8101"),
        ("web: source settings.sh; bin/serve", "sourced"),
        ("web: (cd bin; ./serve here)", "here"),
        ("web: [[ -n $PORT ]] && bin/serve {a,b} 2>&1", "a b"),
    ],
)
def test_a_line_is_run_by_bash(folder: Path, line: str, prints: str) -> None:
    assert started(folder, line)[0] == prints


def test_private_environment_files_stay_out_of_a_release(folder: Path) -> None:
    private = (".env", ".env.local", ".env.production.local", ".envrc", "api/.env.local")
    write(folder, dict.fromkeys((*private, ".env.example", ".env.production"), "KEY=1"))
    with tarfile.open(build(folder).tar) as archive:
        names = [name for name in archive.getnames() if ".env" in name]
    assert names == ["app/.env.example", "app/.env.production"]


FILES = ("a.log", "keep.log", "docs/a.md", "docs/deep/b.md", "lib/docs/c.md", "lib/tmp", "tmp/x", "#notes")


@pytest.mark.parametrize(
    ("lines", "left_out"),
    [
        ("*.log", "a.log keep.log"),
        ("# logs\r\n\r\n*.log \r\n!keep.log\r\n", "a.log"),
        ("docs", "docs/a.md docs/deep/b.md lib/docs/c.md"),
        ("/docs", "docs/a.md docs/deep/b.md"),
        ("docs/*.md", "docs/a.md"),
        ("docs/**/*.md", "docs/a.md docs/deep/b.md"),
        ("docs/**\n!docs/a.md", "docs/deep/b.md"),
        ("**/docs/?.md", "docs/a.md lib/docs/c.md"),
        ("tmp/", "tmp/x"),
        ("[^a]*.log", "keep.log"),
        ("\\#notes", "#notes"),
    ],
)
def test_the_ignore_file_excludes_what_git_would(folder: Path, lines: str, left_out: str) -> None:
    write(folder, {**dict.fromkeys(FILES, ""), ".primetimeignore": lines})
    assert [name for name in FILES if name not in source.files(folder)] == left_out.split()
    subprocess.run(["git", "init", "-q", folder], check=True)
    (folder / ".gitignore").write_text(lines.replace("\r", ""))
    command = ["git", "-c", "core.excludesFile=", "check-ignore", *FILES]
    assert subprocess.run(command, cwd=folder, capture_output=True, text=True).stdout.split() == left_out.split()


def test_heroku_s_ignore_file_counts_too_and_a_built_in_rule_can_be_revoked(folder: Path) -> None:
    write(folder, {".slugignore": "*.psd", ".primetimeignore": "!.env.local", "logo.psd": "", ".env.local": ""})
    assert [name for name in source.files(folder) if "ignore" not in name] == [".env.local", "Procfile"]


def test_an_ignore_file_that_cannot_be_read_stops_the_build(folder: Path) -> None:
    (folder / ".primetimeignore").symlink_to("gone")
    with pytest.raises(UsageError, match=r"\.primetimeignore cannot be read"):
        build(folder)


def test_an_ignored_file_does_not_change_the_version(folder: Path) -> None:
    write(folder, {".primetimeignore": "*.log"})
    before = build(folder).version
    write(folder, {"debug.log": "today"})
    assert build(folder).version == before


def test_another_health_path_is_another_release(folder: Path) -> None:
    built = build(folder, "/healthz")
    with tarfile.open(built.tar) as archive:
        assert json.load(archive.extractfile("release.json"))["health"] == "/healthz"
    assert build(folder, "/up").version != built.version


def git(folder: Path, *words: str) -> None:
    identity = ["-c", "user.name=test", "-c", "user.email=test@example.org", "-c", "commit.gpgsign=false"]
    subprocess.run(["git", *identity, "-C", folder, *words], check=True, capture_output=True)


@pytest.mark.parametrize("is_added", [True, False])
@pytest.mark.parametrize("top", [".", ".."])
def test_a_release_lacks_what_git_ignores_and_says_so(folder, monkeypatch, top, is_added):
    monkeypatch.setattr(notices, "send", (said := []).append)
    ignored = (".env.production", "config/service account.json", "dist/page.js", "new/deep/viewers.sqlite3")
    write(folder, dict.fromkeys((*ignored, "config/app.yml", "new/deep/view.py", "forced.json"), ""))
    write(folder / top, {".gitignore": ".env*\n*.json\ndist/\n*.sqlite3\n"})
    git(folder / top, "init")
    if is_added:
        git(folder, "add", "--force", "forced.json", "config/app.yml")
    names = set(source.files(folder)) - {".gitignore"}
    assert names == {"Procfile", "config/app.yml", "new/deep/view.py", *["forced.json"] * is_added}
    assert "the ignored .env.production, config/service account.json, dist/, " in said[0]


@pytest.mark.parametrize(
    ("line", "back"),
    [("!dist/", "dist/a/b.js dist/c.css"), ("!/dist", "dist/a/b.js dist/c.css"), ("!*.css", "dist/c.css")],
)
def test_the_ignore_file_takes_back_what_git_ignores(folder, line, back):
    write(folder, dict.fromkeys(("dist/a/b.js", "dist/c.css", "dist/.env", "key"), ""))
    write(folder, {".gitignore": "dist\nkey\n", ".primetimeignore": line})
    git(folder, "init")
    assert [name for name in source.files(folder) if name[0] not in ".P"] == back.split()


def test_a_repository_that_lists_what_it_keeps_and_its_submodule_have_their_rules(folder):
    write(folder, {".gitignore": "*\n!Procfile\n!theme\n", "key": "", "theme/.gitignore": "key", "theme/key": ""})
    git(folder, "init")
    git(folder / "theme", "init")
    assert list(source.files(folder)) == ["Procfile", "theme/.gitignore"]


def commit(folder: Path) -> None:
    git(folder, "add", ".")
    git(folder, "commit", "-m", "files")


@pytest.mark.parametrize("way_on", ["update", "record", "leave out"])
def test_a_submodule_at_another_commit_is_refused_with_both_ways_on(folder, monkeypatch, way_on):
    monkeypatch.setenv("GIT_ALLOW_PROTOCOL", "file")
    library = folder.with_name("library")
    for each in (library, folder):
        write(each, {"version": "recorded"})
        git(each, "init")
        commit(each)
    git(folder, "submodule", "add", str(library), "vendor/our library")
    commit(folder)
    write(folder, {"vendor/our library/version": "moved"})
    commit(folder / "vendor/our library")
    with pytest.raises(UsageError, match="our library is not at the commit") as refusal:
        source.files(folder)
    update, record = refusal.value.hint.removeprefix("run git ").split(". If you have moved it on purpose, run git ")
    if way_on == "leave out":
        write(folder, {".primetimeignore": "vendor\n"})
    else:
        git(folder, *shlex.split(update if way_on == "update" else record))
    packed = source.files(folder).get("vendor/our library/version")
    assert (packed and packed.read_text()) == {"update": "recorded", "record": "moved"}.get(way_on)


def test_a_clone_without_its_submodules_is_refused_with_the_command_that_fetches_them(folder, monkeypatch):
    monkeypatch.setenv("GIT_ALLOW_PROTOCOL", "file")
    fonts, theme, clone = (folder.with_name(name) for name in ("fonts", "theme", "clone"))
    write(fonts, {"serif.ttf": ""})
    write(theme, {"site.css": ""})
    for outer, inner in ((fonts, None), (theme, fonts), (folder, theme)):
        git(outer, "init")
        if inner:
            git(outer, "submodule", "add", str(inner))
        commit(outer)
    git(folder, "clone", ".", str(clone))
    with pytest.raises(UsageError, match="clone/theme is not checked out"):
        source.files(clone)
    git(clone, "submodule", "update", "--init")
    with pytest.raises(UsageError, match="theme/fonts is not checked out") as refusal:
        source.files(clone)

    write(clone, {".primetimeignore": "fonts\n"})
    assert "theme/site.css" in source.files(clone)
    (clone / ".primetimeignore").unlink()
    git(clone, *refusal.value.hint.split()[2:])
    assert "theme/fonts/serif.ttf" in source.files(clone)


# What git-lfs 3.3 checks out without the file.
POINTER = """\
version https://git-lfs.github.com/spec/v1
oid sha256:84e68693496e281178406d280fe930ba381918a2d8267fa3e43c894c40be93e2
size 5
"""


def test_a_pointer_of_git_lfs_is_refused_but_a_text_about_one_is_not(folder):
    write(folder, {"README": f"A pointer looks like this:\n{POINTER}"})
    assert "README" in source.files(folder)
    write(folder, {"static/logo.png": POINTER})
    with pytest.raises(UsageError, match=r"logo\.png is only a pointer.*git lfs pull"):
        source.files(folder)


def test_a_folder_that_the_repository_around_it_ignores_is_whole(folder):
    write(folder.parent, {".gitignore": "vote/\n"})
    git(folder.parent, "init")
    assert list(source.files(folder)) == ["Procfile"]


def test_a_repository_that_git_cannot_read_stops_the_build(folder):
    write(folder, {".git": "gitdir: gone"})
    with pytest.raises(PrimetimeError, match="git cannot say which files"):
        source.files(folder)


def test_a_java_app_keeps_its_jar_of_an_ignored_folder(folder):
    write(folder, {".gitignore": "target/", "target/page.jar": "", "target/classes/secrets.properties": ""})
    git(folder, "init")
    with tarfile.open(release.build("vote", folder, "java", "bookworm", None).tar) as archive:
        assert [name for name in archive.getnames() if "target" in name] == ["app/target/page.jar"]


def test_the_keys_of_rails_stay_out_without_a_repository_too(folder, monkeypatch):
    monkeypatch.setattr(notices, "send", (said := []).append)
    write(folder, {"config/master.key": "", "config/credentials/production.key": "", "config/credentials.yml.enc": ""})
    assert list(source.files(folder)) == ["Procfile", "config/credentials.yml.enc"]
    assert "RAILS_MASTER_KEY" in said[0]


def test_an_empty_folder_stays_unless_another_checkout_would_lack_it(folder):
    (folder / "tmp/pids").mkdir(parents=True)
    with tarfile.open(build(folder).tar) as archive:
        assert archive.getmember("app/tmp/pids").isdir()
    git(folder, "init")
    assert list(source.files(folder)) == ["Procfile"]


@pytest.mark.parametrize("language", release.BUILDERS)
@pytest.mark.parametrize("seed", range(10))
def test_a_procfile_s_words_and_declared_variables_arrive_as_written(folder, language, seed):
    chance, builder = random.Random(seed), release.BUILDERS[language]
    words = arbitrary_words(chance, 20)
    declared = dict(zip((*builder.defaults, "SHOW", "HOME"), arbitrary_words(chance, 10), strict=False))
    write(folder, {"Procfile": f"web: printf '%s\\0' {shlex.join(words)}; printenv -0 {' '.join(declared)}\n"})
    write(folder.parent, procfile.scripts(procfile.read(folder), builder.path, builder.defaults))
    folder.rename(folder.parent / "app")
    printed = subprocess.check_output([folder.parent / "run/web"], env={"PATH": "/usr/bin:/bin", **declared}, text=True)
    assert printed.split("\0")[:-1] == [*words, *declared.values()]


def test_a_deploy_names_a_moved_submodule_before_its_guards_advise_a_pull(folder, monkeypatch):
    write(folder, {"vendor/version": "moved"})
    monkeypatch.setattr(source.git_checkout, "list_moved_submodules", lambda _: ["vendor"])
    monkeypatch.setattr(releases, "changing", lambda *_: pytest.fail("the guards have come first"))
    topology = SimpleNamespace(app=SimpleNamespace(source=folder))
    with pytest.raises(UsageError, match="git submodule update --init --recursive"):
        releases.deploy_release(topology, None, None, None)
