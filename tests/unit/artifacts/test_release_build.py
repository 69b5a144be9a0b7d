"""A build depends only on the app and the topology, and does or names what the app declares."""

import json
import subprocess
import tarfile
from pathlib import Path

import pytest

from primetime.artifacts import release
from primetime.artifacts.release import versions
from primetime.artifacts.release.command import BuildFailed
from primetime.artifacts.release.runtime import Context
from primetime.core import architectures, notices
from primetime.core.distributions import DISTRIBUTIONS
from primetime.core.errors import UsageError

pytestmark = pytest.mark.merge

NO_ROOT = "hosts need root"


def with_npm(test):
    return pytest.mark.release(pytest.mark.needs("npm")(test))


class App:
    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.warnings: list[str] = []
        self.write({"Procfile": "web: ./serve\n"})

    def write(self, files: dict[str, str]) -> None:
        for name, text in files.items():
            (self.folder / name).parent.mkdir(parents=True, exist_ok=True)
            (self.folder / name).write_text(text)

    def write_package(self, **fields: object) -> None:
        lock = {"lockfileVersion": 3, "packages": {"": {}}}
        self.write({"package.json": json.dumps({"name": "page", **fields}), "package-lock.json": json.dumps(lock)})

    def build(self, image: str = "bookworm", **context: object) -> release.Release:
        self.warnings.clear()
        language = "node" if (self.folder / "package.json").exists() else "python"
        given = Context(**context, why_no_workshop=lambda: NO_ROOT)
        return release.build("page", self.folder, language, image, None, context=given)

    def built(self, name: str = "app/built", **context: object) -> str:
        with tarfile.open(self.build(**context).tar) as archive:
            return archive.extractfile(name).read().decode().strip()

    def has_warned(self, text: str) -> bool:
        return any(text in warning for warning in self.warnings)


@pytest.fixture
def app(tmp_path, monkeypatch):
    monkeypatch.setenv("PRIMETIME_CACHE", str(tmp_path / "cache"))
    made = App(tmp_path / "page")
    monkeypatch.setattr(notices, "send", made.warnings.append)
    return made


def test_the_build_line_gets_env_and_not_the_shell(app, monkeypatch):
    monkeypatch.setenv("OF_SHELL", "leaked")
    app.write({"Procfile": 'web: ./serve\nbuild: echo "$URL$OF_SHELL" >built\n'})
    assert [app.built(env={"URL": url}) for url in ("staging", "it's $live")] == ["staging", "it's $live"]
    assert app.has_warned(NO_ROOT)


def test_without_a_command_one_release_serves_every_env(app):
    assert app.build(env={"URL": "staging"}).version == app.build(env={"URL": "production"}).version


def test_a_failed_build_shows_its_output(app):
    app.write({"Procfile": "web: ./serve\nbuild: echo no such table; exit 1\n"})
    with pytest.raises(BuildFailed, match="output:\nno such table"):
        app.build()


def test_django_s_static_files_are_collected_and_a_failure_only_warns(app):
    app.write({"page/settings.py": "STATIC_ROOT = 1", "manage.py": "import sys; open('built', 'w').write(sys.argv[1])"})
    assert app.built() == "collectstatic"
    app.write({"manage.py": "raise KeyError('SECRET_KEY')"})
    app.build()
    assert app.has_warned("static files are not collected") and app.has_warned("SECRET_KEY")
    app.write({"static/staticfiles.json": "{}"})
    app.build()
    assert app.warnings == []


def test_a_process_named_build_that_a_queue_runs_is_no_build_command(app):
    app.write({"Procfile": "web: ./serve\nbuild: exit 1\n"})
    assert app.build(queue_processes=["build"]).processes == ("web", "build")


@with_npm
def test_npm_s_script_gets_env_and_not_the_shell(app, monkeypatch):
    app.write_package(scripts={"build": "echo $URL $API_HOST $VITE_KEY $NODE_ENV >built"})
    for name in ("URL", "API_HOST", "VITE_KEY", "NODE_ENV"):
        monkeypatch.setenv(name, "of the shell")
    assert app.built(env={"URL": "declared"}) == "declared production"
    assert app.built(env={"NODE_ENV": "staging"}) == "staging"


@with_npm
@pytest.mark.parametrize(
    ("line", "prints"),
    [
        ("npm start", "before\nserved"),
        ("npm run start --if-present", "before\nserved"),
        ("npm run --if-present seed", ""),
        ("npm run both -- -p 'a b'", "before\nserved\n-p|a b|"),
        ("npx echo it", "it"),
    ],
)
def test_npm_s_scripts_run_on_a_host_without_npm(app, tmp_path, line, prints):
    app.write_package(scripts={"prestart": "echo before", "start": "echo served", "both": "npm start && printf '%s|'"})
    app.write({"Procfile": f"web: {line}\n"})
    subprocess.run(["tar", "-xf", app.build().tar, "-C", tmp_path], check=True)
    (programs := tmp_path / "bin").mkdir()
    for name in ("node", "dirname", "echo"):
        (programs / name).symlink_to(subprocess.check_output(["which", name], text=True).strip())
    assert subprocess.check_output([tmp_path / "run/web"], env={"PATH": str(programs)}, text=True).strip() == prints


@with_npm
@pytest.mark.parametrize("recipe", ["src/binding.gyp", "binding.gyp"])
def test_only_a_package_that_npm_would_compile_is_refused(app, recipe):
    folder = "node_modules/@fast/pictures"
    app.write_package(scripts={"build": "true"}, dependencies={"@fast/pictures": "file:pictures.tar"})
    app.write({"package/package.json": '{"name": "@fast/pictures", "version": "1.0.0"}', f"package/{recipe}": "{}"})
    subprocess.run(["tar", "-cf", "pictures.tar", "package"], cwd=app.folder, check=True)
    subprocess.run(["npm", "install", "--package-lock-only", "--offline"], cwd=app.folder, check=True)
    if recipe == "binding.gyp":
        with pytest.raises(UsageError, match="@fast/pictures must be compiled"):
            app.build()
    else:
        assert app.built(f"app/{folder}/{recipe}") == "{}"


@with_npm
@pytest.mark.parametrize("scripts", [{}, {"build": "true"}])
def test_of_a_package_s_variants_a_release_has_that_of_the_hosts(app, scripts):
    for cpu in ("x64", "arm64"):
        app.write({"package/package.json": json.dumps({"name": cpu, "version": "1.0.0", "cpu": [cpu]})})
        subprocess.run(["tar", "-cf", f"{cpu}.tar", "package"], cwd=app.folder, check=True)
    app.write_package(scripts=scripts, optionalDependencies={"x64": "file:x64.tar", "arm64": "file:arm64.tar"})
    subprocess.run(["npm", "install", "--package-lock-only", "--offline"], cwd=app.folder, check=True)
    with tarfile.open(app.build(is_arm64=True).tar) as archive:
        assert [name for name in archive.getnames() if "64/" in name] == ["app/node_modules/arm64/package.json"]


@with_npm
def test_npm_s_outdated_lock_is_refused_with_the_difference_and_its_repair(app):
    app.write({"package/package.json": '{"name": "pictures", "version": "1.0.0"}'})
    subprocess.run(["tar", "-cf", "pictures.tar", "package"], cwd=app.folder, check=True)
    app.write_package(dependencies={"pictures": "file:pictures.tar"})
    with pytest.raises(UsageError, match=r"(?s)Missing: pictures@1\.0\.0 from lock file.*run npm install"):
        app.build()


@with_npm
def test_an_npm_that_cannot_choose_the_hosts_packages_is_named(app, tmp_path, monkeypatch):
    (tmp_path / "npm").write_text("#!/bin/sh\necho 9.2.0\n")
    (tmp_path / "npm").chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path), prepend=":")
    app.write_package()
    with pytest.raises(UsageError, match=r"npm 9\.2\.0 cannot install packages for Linux on a"):
        app.build(is_arm64=architectures.local() != architectures.ARM64)


@pytest.mark.parametrize(
    ("files", "warning"),
    [
        ({".python-version": "# 3.11\n3.13.1\r\n"}, "asks for Python 3.13, but Debian 12 has 3.11.2: image: trixie"),
        ({"runtime.txt": "python-3.9.1"}, "asks for Python 3.9, but Debian 12 has 3.11.2: hosts have only"),
        ({".python-version": "3.11.9"}, None),
        ({"pyproject.toml": '[project]\nrequires-python = ">=3.12"'}, "requires-python of pyproject.toml asks"),
        ({"pyproject.toml": "[tool.ruff]"}, None),
        ({"pyproject.toml": '[project]\nrequires-python = ">3.11"'}, None),
        ({"pyproject.toml": '[project]\nrequires-python = "==3.11"'}, "asks for Python ==3.11"),
        ({"Pipfile": ""}, "pipenv requirements"),
        ({"db.sqlite3": ""}, "db.sqlite3 is part of the release"),
        ({"Procfile": "web: uv run fastapi run"}, "hosts have no uv"),
    ],
)
def test_what_a_release_will_lack_is_named_also_when_it_is_cached(app, files, warning):
    app.write(files)
    for _ in range(2):
        app.build()
        assert app.has_warned(warning) if warning else not app.warnings


@with_npm
def test_node_s_version_and_scripts_that_do_not_run_are_named(app):
    app.write_package(engines={"node": ">=20.9"}, scripts={"postinstall": "exit 1"})
    app.build()
    assert app.has_warned("asks for Node >=20.9, but Debian 12 has 18") and app.has_warned("build: npm run postinstall")


@pytest.mark.parametrize(
    ("wanted", "fits"),
    [
        *((each, True) for each in ("", "*", "20.x", ">= 20.9.0", "^18 || ^20.19", "18 - 20", "~20.19.0", ">=18 <21")),
        *((each, False) for each in ("22", "^18.17", ">20", "~20.9", "16 - 18", ">=18 <20", "19.x")),
    ],
)
def test_ranges_of_versions(wanted, fits):
    assert versions.is_in_range("20.19.2", wanted) == fits


def test_the_runtimes_of_every_distribution_are_known():
    assert all(versions.on_hosts(runtime, name) for name in DISTRIBUTIONS for runtime in ("Node", "Ruby", "Java"))
