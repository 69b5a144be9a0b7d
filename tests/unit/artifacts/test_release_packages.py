"""uv installs an app's packages for the hosts, into a virtual environment that has nothing of this machine."""

import functools
import hashlib
import os
import shutil
import subprocess
import sys
import tarfile
import threading
import zipfile
from collections.abc import Iterator
from contextlib import nullcontext
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import pytest

from primetime.artifacts import release, uv
from primetime.artifacts.release import virtual_environment
from primetime.artifacts.release.python import PYTHON
from primetime.artifacts.release.runtime import Context
from primetime.core import distributions, notices
from primetime.core.errors import PrimetimeError, UsageError
from primetime.providers import downloads
from tests.support.projects import Project
from tests.support.wheels import publish

pytestmark = pytest.mark.release

WHEEL = "rules-1-py3-none-any.whl"
PROJECT = '[project]\nname = "shop"\nversion = "1"\nrequires-python = ">=3.11"\ndependencies = [%s]\n'
AS_PACKAGE = (
    '[project.scripts]\nserve = "shop:main"\n[build-system]\nrequires = ["uv_build"]\nbuild-backend = "uv_build"\n'
)
OWN_PYTHON = "resolute"  # its hosts have the version that runs these tests


def write_wheel(folder: Path, code: str, tag: str = "py3-none-any", **more: str) -> None:
    folder.mkdir(exist_ok=True, parents=True)
    files = {
        "rules.py": code,
        "rules-1.dist-info/METADATA": "Metadata-Version: 2.1\nName: rules\nVersion: 1\n",
        "rules-1.dist-info/WHEEL": f"Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: {tag}\n",
        "rules-1.dist-info/entry_points.txt": "[console_scripts]\nrules = rules:main\n",
        **more,
    }
    with zipfile.ZipFile(folder / f"rules-1-{tag}.whl", "w") as wheel:
        for name, text in files.items():
            wheel.writestr(name, text)
        wheel.writestr("rules-1.dist-info/RECORD", "".join(f"{name},,\n" for name in files))


def write(folder: Path, files: dict[str, str]) -> None:
    for name, text in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text)


@pytest.fixture(scope="module")
def program() -> Path:
    return uv.ensure()


@pytest.fixture
def app(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, program: Path) -> Path:
    """An app's folder, on a machine whose only index is the folder `index` beside it."""
    monkeypatch.setenv("PRIMETIME_CACHE", str(tmp_path / "cache"))
    monkeypatch.setattr(uv, "ensure", lambda: program)
    for variable in publish(tmp_path / "index", "unused").items():
        monkeypatch.setenv(*variable)
    monkeypatch.chdir(tmp_path)
    write(Path("shop"), {"Procfile": "web: ./serve\n"})
    return Path("shop")


def build(app: Path, image: str = "bookworm", **context: object) -> release.Release:
    given = Context(**context, why_no_workshop=lambda: "hosts need root")
    return release.build("shop", app, "python", image, None, context=given)


def installed(app: Path, name: str, image: str = "bookworm", **context: object) -> str:
    with tarfile.open(build(app, image, **context).tar) as archive:
        site = f"vendor/lib/python{distributions.python(image)}/site-packages"
        return archive.extractfile(f"{site}/{name}").read().decode()


def run_in_release(app: Path, *words: str, **variables: str) -> str:
    """Run a command in the unpacked release, whose links lead to this Python instead of the hosts'."""
    folder = Path("a release").absolute()
    folder.mkdir()
    subprocess.run(["tar", "-xf", build(app, OWN_PYTHON).tar, "-C", folder], check=True)
    python = Path(sys.executable).resolve()
    (folder / "vendor/bin/python").unlink()
    (folder / "vendor/bin/python").symlink_to(python)
    (folder / "vendor/pyvenv.cfg").write_text(f"home = {python.parent}\n")
    return subprocess.check_output([folder / "with", *words], env={"PATH": "/usr/bin:/bin", **variables}, text=True)


def lock(app: Path, program: Path) -> None:
    options = ["--no-index", "--find-links=../index", "--no-cache", "--quiet", "--python", sys.executable]
    subprocess.run([program, "lock", *options], cwd=app, check=True)


@pytest.mark.parametrize(
    ("lines", "folder"), [("--find-links wheels\nrules", "wheels"), (f"../{WHEEL}", ".."), (f"./{WHEEL}", ".")]
)
@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_a_release_has_the_present_wheel(app: Path, lines: str, folder: str, encoding: str) -> None:
    (app / "requirements.txt").write_text(f"--no-index\r\n{lines}\r\n", encoding)
    for code in ("POINTS = 1", "POINTS = 2"):
        write_wheel(app / folder, code)
        assert installed(app, "rules.py") == code


@pytest.mark.parametrize(
    ("line", "folder"),
    [
        (WHEEL, "."),
        (f"wheels/{WHEEL}", "wheels"),
        (f"TOP/{WHEEL}", ".."),
        (f"rules @ file://TOP/{WHEEL}", ".."),
        ("-f '../our wheels'", "../our wheels"),
        ("--extra-index-url file://TOP/index", "../index/rules"),
        ('-r "../our list.txt"', "wheels"),
    ],
)
@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_a_wheel_is_an_input_however_it_is_named(app: Path, line: str, folder: str, encoding: str) -> None:
    (app / "requirements.txt").write_text(line.replace("TOP", str(Path.cwd())), encoding)
    Path("our list.txt").write_text(f"./wheels/{WHEEL}")
    write_wheel(app / folder, "old")
    before = PYTHON.other_inputs(app)
    write_wheel(app / folder, "new")
    assert PYTHON.other_inputs(app) != before


def test_a_version_in_a_variable_is_refused(app, monkeypatch):
    write(app, {"requirements.txt": "rules==${RULES}"})
    monkeypatch.setenv("RULES", "1")
    with pytest.raises(UsageError, match="takes RULES from your shell"):
        build(app)


def test_a_login_in_a_variable_is_no_input(app, monkeypatch):
    write(app, {"requirements.txt": "-i https://${LOGIN}@index.test/simple\nflask==3.0.0  # via -r a/b.in\n"})
    before = PYTHON.other_inputs(app)
    monkeypatch.setenv("LOGIN", "ann")
    assert PYTHON.other_inputs(app) == before


def test_a_change_of_the_code_installs_nothing_again(app, monkeypatch):
    write_wheel(Path("index"), "once")
    write(app, {"requirements.txt": "rules"})
    build(app)
    write(app, {"page.py": "changed"})
    monkeypatch.setattr(uv, "run", None)
    assert installed(app, "rules.py") == "once"


@pytest.mark.parametrize(
    ("tag", "image", "is_arm64", "fits"),
    [
        ("py3-none-manylinux_2_27_x86_64", "bookworm", False, True),
        ("cp311-cp311-manylinux_2_36_x86_64", "bookworm", False, True),
        ("py3-none-manylinux_2_39_x86_64", "bookworm", False, False),
        ("py3-none-manylinux_2_39_x86_64", "trixie", False, True),
        ("cp313-cp313-manylinux_2_17_x86_64", "bookworm", False, False),
        ("cp313-cp313-manylinux_2_17_aarch64", "trixie", True, True),
        ("py3-none-linux_x86_64", "bookworm", False, False),
    ],
)
def test_the_hosts_python_glibc_and_processor_decide_whether_a_wheel_fits(app, tag, image, is_arm64, fits):
    write_wheel(Path("index"), "fits", tag)
    write(app, {"requirements.txt": "rules"})
    if fits:
        assert installed(app, "rules.py", image, is_arm64=is_arm64) == "fits"
    else:
        with pytest.raises(PrimetimeError, match="rules"):
            build(app, image)


def test_a_wheel_s_programs_run_from_any_folder_and_a_compiled_one_is_unchanged(app):
    native = "\x7fELF code #!/usr/bin/env python\n more"
    write_wheel(Path("index"), "def main(): print('runs')", **{"rules-1.data/scripts/native": native})
    write(app, {"requirements.txt": "rules"})
    assert run_in_release(app, "sh", "-c", "rules; cat ../vendor/bin/native") == f"runs\n{native}"


@pytest.mark.parametrize("list_of_requirements", [{}, {"requirements.txt": "-e ."}])
def test_the_project_s_own_package_has_its_programs_and_metadata(app, program, list_of_requirements):
    write_wheel(Path("index"), "POINTS = 3")
    code = "import importlib.metadata as m, rules\ndef main(): print(m.version('shop'), rules.POINTS)"
    write(app, {"pyproject.toml": PROJECT % '"rules"' + AS_PACKAGE, "src/shop/__init__.py": code})
    lock(app, program)
    write(app, list_of_requirements)
    (app / "empty").mkdir()
    before = sorted(app.rglob("*"))
    assert run_in_release(app, "serve", PYTHONPATH="declared") == "1 3\n"
    assert sorted(app.rglob("*")) == before


def test_two_checkouts_give_the_same_bytes_without_a_path_of_this_machine(app, program, tmp_path, monkeypatch):
    write_wheel(Path("index"), "", **{"rules-1.data/headers/rules.h": ""})
    write(app, {"pyproject.toml": PROJECT % '"rules"' + AS_PACKAGE, "src/shop/__init__.py": ""})
    lock(app, program)
    first = build(app)
    before = os.umask(0o077)
    try:
        for name in ("shop", "index"):
            shutil.copytree(name, Path("Application Support", name), copy_function=shutil.copyfile)
        monkeypatch.setenv("PRIMETIME_CACHE", str(tmp_path / "another cache"))
        monkeypatch.setenv("UV_COMPILE_BYTECODE", "1")
        monkeypatch.setenv("UV_EXCLUDE", "rules")
        second = build(Path("Application Support/shop"))
    finally:
        os.umask(before)
    assert (first.version, first.sha256) == (second.version, second.sha256)
    own = virtual_environment.Target.of_this_machine()
    for trace in (str(tmp_path), sys.prefix, own.program, f"python{own.version}"):
        assert trace.encode() not in first.tar.read_bytes()


def test_uv_s_lock_gives_the_version_for_the_hosts_with_its_overrides_and_without_its_groups(app, program):
    for version in ("1.0", "2.0"):
        publish(Path("index"), "rules", version=version, code=version)
    publish(Path("index"), "strict", "rules>=3")
    overrides = """["rules==1.0; python_version<'3.12'", "rules==2.0; python_version>='3.12'"]"""
    more = f'[dependency-groups]\ndev = ["unused"]\n[tool.uv]\noverride-dependencies = {overrides}\n'
    write(app, {"pyproject.toml": PROJECT % '"strict"' + more})
    lock(app, program)
    publish(Path("index"), "rules", version="3.0", code="3.0")
    assert [installed(app, "rules/__init__.py", image) for image in ("bookworm", "trixie")] == ["1.0", "2.0"]
    with pytest.raises(KeyError):
        installed(app, "unused/__init__.py")


UV_LOCK = """\
version = 1
requires-python = ">=3.11"
[[package]]
name = "shop"
version = "1"
source = { virtual = "." }
dependencies = [{ name = "rules" }]
metadata = { requires-dist = [{ name = "rules", specifier = ">=1" }] }
[[package]]
name = "rules"
version = "1.0"
source = { registry = "https://pypi.org/simple" }
wheels = [{ url = "https://index.test/rules-1.0-py3-none-any.whl", hash = "sha256:%s" }]
"""
POETRY_LOCK = """\
[[package]]
name = "rules"
version = "1.0"
markers = {main = "sys_platform == 'linux'"}
files = [{file = "rules-1.0-py3-none-any.whl", hash = "sha256:%s"}]
[[package]]
name = "only-for-tests"
version = "1.0"
"""


@pytest.mark.parametrize(
    ("project", "name", "text"),
    [
        (PROJECT % '"Rules>=1"', "uv.lock", UV_LOCK),
        (PROJECT % '"rules (>=1.0,<3.0)"', "poetry.lock", POETRY_LOCK),
        ('[tool.poetry.dependencies]\npython = "^3.11"\nRules = "^1"\n', "poetry.lock", POETRY_LOCK),
        ("", "requirements.txt", "rules==1.0 --hash=sha256:%s"),
    ],
)
def test_a_lock_gives_its_version_and_refuses_other_bytes(app, project, name, text):
    for version in ("1.0", "2.0"):
        publish(Path("index"), "rules", version=version, code=version)
    write(app, {"pyproject.toml": project, name: text % ("0" * 64)})
    with pytest.raises(PrimetimeError, match="Hash mismatch"):
        build(app)
    write(app, {name: text % hashlib.sha256(Path("index/rules-1.0-py3-none-any.whl").read_bytes()).hexdigest()})
    assert installed(app, "rules/__init__.py") == "1.0"


def serve(index: str, name: str, *requires: str, version: str = "1.0", tag: str = "py3-none-any") -> str:
    """Add a wheel to the index in a folder, and return its address. The module has the index's name."""
    folder = Path(index, name)
    folder.mkdir(parents=True, exist_ok=True)
    publish(folder, name, *requires, version=version, code=f"{index} {version}")
    added = (folder / f"{name}-{version}-py3-none-any.whl").rename(folder / f"{name}-{version}-{tag}.whl")
    with zipfile.ZipFile(added, "a") as archive:
        archive.comment = tag.encode()  # so that each has its own hash
    digests = {wheel.name: hashlib.sha256(wheel.read_bytes()).hexdigest() for wheel in folder.glob("*.whl")}
    links = [f'<a href="{wheel}#sha256={digest}">{wheel}</a>' for wheel, digest in digests.items()]
    (folder / "index.html").write_text("\n".join(links))
    return f"{os.environ['INDEXES']}/{index}"


@pytest.fixture
def public(app: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[str]:
    """The address of this machine's index, in which a stranger has published `tally`."""
    handler = functools.partial(SimpleHTTPRequestHandler, directory=Path.cwd())
    with ThreadingHTTPServer(("127.0.0.1", 0), handler) as server:
        threading.Thread(target=server.serve_forever, args=(0.01,)).start()
        monkeypatch.setenv("INDEXES", f"http://127.0.0.1:{server.server_port}")
        monkeypatch.delenv("PIP_NO_INDEX")
        monkeypatch.setenv("PIP_INDEX_URL", serve("public", "tally", version="99.0"))
        yield os.environ["PIP_INDEX_URL"]
        server.shutdown()


def lock_with(index: str, folder: Path, program: Path) -> None:
    options = [f"--default-index={index}", "--no-cache", "--quiet", "--python", sys.executable]
    subprocess.run([program, "lock", *options], cwd=folder, check=True)


NAMED = '[[tool.uv.index]]\nname = "company"\nurl = "COMPANY"\n'
WORKSPACE = '[tool.uv.workspace]\nmembers = ["shop", "libs/*"]\n'


@pytest.mark.parametrize(
    ("files", "variables"),
    [
        ({"pyproject.toml": PROJECT % '"tally"' + NAMED}, {}),
        ({"pyproject.toml": PROJECT % '"tally"' + NAMED + "default = true"}, {}),
        ({"pyproject.toml": PROJECT % '"tally"' + NAMED}, {"PIP_EXTRA_INDEX_URL": "PUBLIC"}),
        ({"pyproject.toml": PROJECT % '"tally"', "../pyproject.toml": WORKSPACE + NAMED}, {}),
        ({"requirements.txt": "--extra-index-url COMPANY\ntally"}, {}),
        ({"requirements.txt": "-i COMPANY\ntally"}, {}),
        ({"requirements.txt": "-i COMPANY\n--extra-index-url PUBLIC\ntally"}, {}),
        ({"requirements.txt": "tally"}, {"PIP_EXTRA_INDEX_URL": "COMPANY"}),
        ({"requirements.txt": "tally"}, {"PIP_INDEX_URL": "COMPANY", "PIP_EXTRA_INDEX_URL": "PUBLIC"}),
    ],
)
def test_a_stranger_s_newer_package_does_not_replace_the_company_s(app, public, monkeypatch, files, variables):
    company = serve("company", "tally")
    monkeypatch.setattr(uv, "is_pypi", lambda address: address == public)
    write(app, {name: text.replace("COMPANY", company).replace("PUBLIC", public) for name, text in files.items()})
    for name, value in variables.items():
        monkeypatch.setenv(name, {"COMPANY": company, "PUBLIC": public}[value])
    assert installed(app, "tally/__init__.py") == "company 1.0"


def test_an_index_for_one_locked_package_hides_no_other_one(app, public, program):
    serve("company", "rules", version="0.1")
    serve("public", "rules")
    explicit = NAMED.replace("COMPANY", serve("company", "tally")) + "explicit = true\n"
    sources = '[tool.uv.sources]\ntally = { index = "company" }\n'
    write(app, {"pyproject.toml": PROJECT % '"tally", "rules"' + explicit + sources})
    lock_with(public, app, program)
    assert [installed(app, f"{name}/__init__.py") for name in ("tally", "rules")] == ["company 1.0", "public 1.0"]


def test_a_member_of_a_workspace_gets_its_own_packages_from_the_lock_above(app, public, program):
    for name in ("rules", "other"):
        serve("public", name)
    sources = "[tool.uv.sources]\nshared = { workspace = true }\n"
    backend = AS_PACKAGE[AS_PACKAGE.index("[build-system]") :]
    write(app, {"pyproject.toml": PROJECT % '"shared"' + sources})
    write(Path(), {"pyproject.toml": PROJECT.replace("shop", "top") % '"other"' + WORKSPACE})
    shared = PROJECT.replace("shop", "shared") % '"rules"' + backend
    write(Path("libs/shared"), {"pyproject.toml": shared, "src/shared/__init__.py": "first"})
    lock_with(public, Path(), program)
    serve("public", "rules", version="2.0")
    assert installed(app, "rules/__init__.py") == "public 1.0"
    with pytest.raises(KeyError):
        installed(app, "other/__init__.py")
    write(Path("libs/shared"), {"src/shared/__init__.py": "second"})
    assert installed(app, "shared/__init__.py") == "second"


@pytest.mark.parametrize("pythons", [">=3.11", "==3.13.999"], ids=["here", "not on this machine"])
def test_an_outdated_lock_is_refused_until_it_is_made_again(app, public, program, pythons):
    serve("public", "rules")
    write(app, {"pyproject.toml": PROJECT % '"rules>=1.0"'})
    lock_with(public, app, program)
    serve("public", "rules", version="1.1")

    def require_corrected_version():
        write(app, {"pyproject.toml": PROJECT.replace(">=3.11", pythons) % '"rules>=1.1"'})
        write(app, {"uv.lock": (app / "uv.lock").read_text().replace(">=3.11", pythons)})

    require_corrected_version()
    with pytest.raises(UsageError, match=r"(?s)rules>=1\.1.*run uv lock"):
        build(app)
    write(app, {"pyproject.toml": PROJECT % '"rules>=1.1"'})
    lock_with(public, app, program)
    require_corrected_version()
    assert installed(app, "rules/__init__.py") == "public 1.1"


def test_a_lock_of_the_public_index_is_up_to_date_on_a_machine_with_a_mirror(app, public, monkeypatch):
    serve("public", "rules")
    digest = hashlib.sha256(Path("public/rules/rules-1.0-py3-none-any.whl").read_bytes()).hexdigest()
    write(app, {"pyproject.toml": PROJECT % '"rules>=1"', "uv.lock": UV_LOCK % digest})
    monkeypatch.setenv("UV_DEFAULT_INDEX", public)
    assert installed(app, "rules/__init__.py") == "public 1.0"


@pytest.mark.parametrize("needed", ["compiled", "backported"])
def test_a_lock_for_a_newer_python_is_refused_only_if_it_lacks_a_hash(app, public, program, needed):
    for tag in ("cp311", "cp314"):
        serve("public", "compiled", tag=f"{tag}-{tag}-manylinux_2_17_x86_64")
    serve("public", "backport")
    serve("public", "backported", "backport; python_version < '3.12'")
    newer = PROJECT.replace("3.11", "3.14")
    write(app, {"pyproject.toml": newer % '"tally"'})
    lock_with(public, app, program)
    assert installed(app, "tally/__init__.py") == "public 99.0"

    write(app, {"pyproject.toml": newer % f'"{needed}"'})
    lock_with(public, app, program)
    with pytest.raises(UsageError, match=r'write requires-python = ">=3\.11" in pyproject\.toml, and run uv lock'):
        build(app)
    write(app, {"pyproject.toml": PROJECT % f'"{needed}"'})
    lock_with(public, app, program)
    assert installed(app, f"{needed}/__init__.py") == "public 1.0"


@pytest.mark.parametrize(
    ("constraint", "is_met"),
    [
        *((each, True) for each in ("^1", "^0.9 || ^1", "~1", "~1.0.0", "~=1.0", "1.0", "1.*", "*", ">=0.1, <2")),
        *((each, False) for each in ("^1.1", "^0.9", "~0.9", "1.1", "2.*", ">1.0", ">=0.1 !=1.0")),
    ],
)
def test_poetry_s_lock_must_meet_the_project_s_constraint(app, constraint, is_met):
    write(app, {"pyproject.toml": f'[tool.poetry.dependencies]\nrules = "{constraint}"', "poetry.lock": POETRY_LOCK})
    with nullcontext() if is_met else pytest.raises(UsageError, match="run poetry lock"):
        PYTHON.other_inputs(app)


def test_a_package_takes_its_version_from_git_s_tags(app, monkeypatch):
    monkeypatch.delenv("PIP_NO_INDEX")
    project = '[project]\nname = "shop"\ndynamic = ["version"]\n[tool.hatch.version]\nsource = "vcs"\n'
    backend = '[build-system]\nrequires = ["hatchling", "hatch-vcs"]\nbuild-backend = "hatchling.build"\n'
    write(app, {"pyproject.toml": project + backend, "shop/__init__.py": ""})
    repository = Project(app, app)
    repository.git("init")
    repository.commit()
    repository.git("tag", "v1.2.3")
    assert installed(app, "shop-1.2.3.dist-info/METADATA")
    repository.commit()
    commit = repository.git("rev-parse", "--short=9", "HEAD")
    assert installed(app, f"shop-1.2.4.dev1+g{commit}.dist-info/METADATA")


@pytest.mark.parametrize(
    ("files", "message"),
    [
        ({"pyproject.toml": PROJECT % '"rules", "new"', "poetry.lock": POETRY_LOCK}, "lacks new: run poetry lock"),
        ({"pyproject.toml": '[tool.poetry.dependencies]\nrules = "1"'}, "run poetry lock"),
        ({"pyproject.toml": "[project"}, "is not TOML"),
        ({"requirements.txt": "unused==1.0\nunused==2.0"}, "unused==1.0 and unused==2.0"),
    ],
)
def test_packages_that_cannot_be_installed_stop_the_build_with_the_cause(app, files, message):
    write(app, files)
    with pytest.raises(PrimetimeError, match=message):
        build(app)


def test_a_project_without_a_lock_gets_its_packages_and_a_warning(app, monkeypatch):
    monkeypatch.setattr(notices, "send", (said := []).append)
    write_wheel(Path("index"), "newest")
    write(app, {"pyproject.toml": PROJECT % '"rules"'})
    assert installed(app, "rules.py") == "newest"
    assert "are not locked" in said[0]


def test_without_the_hosts_python_the_build_line_gets_wheels_for_this_one(app):
    version = virtual_environment.Target.of_this_machine().version.replace(".", "")
    write_wheel(Path("index"), "print('of this machine')", f"py{version}-none-any")
    write_wheel(Path("index"), "of the hosts", "cp311-cp311-manylinux_2_17_aarch64")
    write(app, {"requirements.txt": "rules", "Procfile": "web: ./serve\nbuild: python -c 'import rules' >built\n"})
    with tarfile.open(build(app, is_arm64=True).tar) as archive:
        assert archive.extractfile("app/built").read() == b"of this machine\n"
    assert installed(app, "rules.py", is_arm64=True) == "of the hosts"


def test_preparing_an_app_s_hosts_fetches_uv(app, program):
    [download] = downloads.for_programs(["app_python"], "bookworm", "amd64")
    assert (download.is_cached(), download.fetch(print)) == (False, program)
