"""The generated pages (settings, roles, options, API) match the code, on any machine."""

import os
import re
import subprocess
import sys
from dataclasses import fields
from fnmatch import fnmatch
from importlib import import_module
from pathlib import Path

import pytest

from primetime.cli import COMMANDS
from primetime.core.paths import REPO
from primetime.project.scaffolds import own_role
from primetime.rolespec.settings import settings_classes
from tests.support.docs.documented import texts
from tests.support.docs.reference import COMMAND, api, settings
from tests.support.docs.reference.markup import comments, prose, table

pytestmark = pytest.mark.merge

GENERATED = ("alerts.md", "api.md", "options.md", "roles.md", "settings.md", "show-ready.md")


def page(name: str) -> str:
    return (REPO / "docs" / name).read_text()


@pytest.fixture(scope="module")
def generated(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The pages as another user generates them: with a narrow terminal, another home and a project's topology."""
    folder = tmp_path_factory.mktemp("reference")
    (folder / "primetime.toml").write_text('topology = "of-the-project"\n')
    other = dict.fromkeys(("HOME", "PRIMETIME_HOME", "PRIMETIME_CACHE", "PRIMETIME_PROJECT"), str(folder))
    other |= {"COLUMNS": "30", "PRIMETIME_TOPOLOGY": "other", "PRIMETIME_CALLED": "/opt/other", "TZ": "Asia/Tokyo"}
    subprocess.run([sys.executable, *COMMAND.split()[1:], folder], cwd=REPO, env=os.environ | other, check=True)
    return folder


@pytest.mark.parametrize("name", GENERATED)
def test_a_generated_page_is_current(generated: Path, name: str) -> None:
    assert page(name).splitlines() == (generated / name).read_text().splitlines(), f"run: {COMMAND}"
    assert f"{REPO}/" not in page(name)


def test_every_setting_is_listed_once() -> None:
    declared = [f"{group}_{field.name}" for group, cls in settings_classes().items() for field in fields(cls)]
    assert sorted(re.findall(r"^\| `(\w+)` \|", page("settings.md"), re.MULTILINE)) == sorted(declared)


@pytest.mark.parametrize("pattern", settings.TUNING)
def test_a_setting_that_tunes_our_programs_stands_only_in_the_last_table(pattern: str) -> None:
    of_roles, tuning = (
        [name for name in re.findall(r"^\| `(\w+)` \|", text, re.MULTILINE) if fnmatch(name, pattern)]
        for text in page("settings.md").split("\n## Tuning\n")
    )
    assert tuning and not of_roles


def test_every_setting_says_what_it_means() -> None:
    assert re.findall(r"^\| `(\w+)` .*\|  \|$", page("settings.md"), re.MULTILINE) == [], "comment on its field"


def test_every_service_and_port_is_listed() -> None:
    services = [f"`{service}`" for cls in settings_classes().values() for service in cls.services]
    endpoints = [endpoint for cls in settings_classes().values() for endpoint in cls().exposes()]
    endpoints += (
        settings_classes()["collector"](certificate="own").exposes()
        + settings_classes()["balancer"](certificate="own").exposes()
    )
    ports = [f"| {endpoint.port}/{endpoint.transport} | {endpoint.name} |" for endpoint in endpoints]
    assert [text for text in services + ports if text not in page("roles.md")] == []


def test_every_command_is_listed() -> None:
    assert re.findall(r"^## (.+)", page("options.md"), re.MULTILINE) == sorted(COMMANDS)


@pytest.mark.parametrize("module", api.MODULES)
def test_the_api_page_has_exactly_the_public_names_of_a_module(module: str) -> None:
    section = page("api.md").partition(f"\n## {module}\n")[2].partition("\n## ")[0]
    functions = re.findall(r"^\| `(\w+)", section.partition("\n### ")[0], re.MULTILINE)
    classes = re.findall(r"^### `(\w+)`", section, re.MULTILINE)
    assert sorted(functions + classes) == api.public_names(import_module(module))


def test_the_example_role_imports_only_public_names() -> None:
    code = "".join([*texts("docs/develop/add-a-role.md", "python"), *own_role.files("counter").values()])
    imports = re.findall(r"^from (primetime\S*) import (.+)", code, re.MULTILINE)
    imported = {f"{module}.{name}" for module, names in imports for name in names.split(", ")}
    public = {f"{module}.{name}" for module in api.MODULES for name in api.public_names(import_module(module))}
    assert imported and imported - public - set(api.MODULES) == set()


class Commented:
    plain: str = "a # b"
    # above,
    # in two lines
    both: int = 1  # beside
    overridden: int = 1  # the reason for 1


class Derived(Commented):
    overridden: int = 2


def test_the_note_of_a_setting_is_its_own_comment() -> None:
    assert comments(Derived) == {"plain": "", "both": "above, in two lines; beside", "overridden": ""}


def test_text_from_the_code_is_not_read_as_markup() -> None:
    assert table(["a"], [[prose("<b> * `<c|d>`")]]) == "| a |\n|---|\n| &lt;b> \\* `<c\\|d>` |"
