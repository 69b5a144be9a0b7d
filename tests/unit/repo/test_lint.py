"""Each check of the code for hosts reads the right files, and fails for a planted mistake."""

import shutil
import subprocess
import sys
import tomllib

import pytest

from primetime.artifacts import programs
from primetime.core.paths import REPO
from tests.support.lint import __main__ as lint
from tests.support.lint import bundled_code, host_programs, linters, rendering
from tests.support.runner.command import LINTERS

pytestmark = pytest.mark.merge

# File → (text, what the finding says)
MISTAKES = {
    "racks": ('#!/bin/sh\nfolder=/srv\nrm -r "$foldr"/* "$folder"\n', "SC2154"),
    "follow.sh": ("#!/bin/sh\n[[ -e a ]]\n", "SC3010"),
    "intake.lua": ("local count = 1\nngx.say(cuont, count)\n", "undefined variable 'cuont'"),
    "tidy.lua": ("#!lua\nreturn ngx.now() + #KEYS\n", "undefined variable 'ngx'"),
    "unused.py": ("import json\n", "F401"),
    "syntax.py": ("print({}[*()])\n", "on Python 3.10"),
}
NEW_LIBRARY = 'import hashlib\n\n\ndef digest(file):\n    return hashlib.file_digest(file, "sha256")\n'


def write(folder, files):
    for name, text in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text)
    return [folder / name for name in files]


@pytest.fixture
def without_installed_linters(monkeypatch):
    which = shutil.which
    monkeypatch.setattr(shutil, "which", lambda name: None if name in ("shellcheck", "luacheck") else which(name))
    linters.find_command.cache_clear()
    yield
    linters.find_command.cache_clear()


@pytest.mark.needs("shellcheck", "luacheck")
def test_each_planted_mistake_is_found(tmp_path):
    files = write(tmp_path, {name: text for name, (text, _) in MISTAKES.items()})
    findings = lint.check_files(files)
    assert [name for name, (_, finding) in MISTAKES.items() if finding not in findings] == []


def test_a_function_that_python_3_10_lacks_is_found_in_a_program_without_types(tmp_path):
    findings = lint.check_files(write(tmp_path, {"backup.py": NEW_LIBRARY}))
    assert 'has no attribute "file_digest"' in " ".join(findings.split())


@pytest.mark.parametrize(
    ("program", "finding"),
    [
        ("try:\n    pass\nexcept OSError, KeyError:\n    raise\n", "on Python 3.11"),
        ("class Node:\n    def copy(self) -> Node:\n        return self\n", "F821"),
        ("import itertools\n\nprint(itertools.batched([], 2))\n", 'no attribute "batched"'),
    ],
)
def test_what_the_hosts_python_lacks_is_found_in_a_bundle(tmp_path, program, finding):
    findings = lint.check_bundled(write(tmp_path, {"job.py": program}))
    assert finding in " ".join(findings.split())


def test_the_oldest_syntax_is_demanded_also_where_the_project_allows_a_newer_one():
    module = REPO / "primetime/core/planted.py"
    command = linters.ruff_command("3.10")
    done = subprocess.run([*command, f"--stdin-filename={module}"], cwd=REPO, input=b"print({}[*()])\n")
    assert done.returncode == 1


def test_bundles_have_the_jobs_the_roles_and_their_imports_but_no_command():
    files = {str(file.relative_to(REPO)) for file in bundled_code.find()}
    assert files >= {"primetime/data/backup/vault.py", "roles/redis/deploy.py", "primetime/pytest_plugin.py"}
    assert not [file for file in files if file.startswith("primetime/cli/")]


def test_ruff_demands_nothing_that_python_3_10_lacks():
    program = "from datetime import timezone\nfrom enum import Enum\n\n\nclass A(str, Enum):\n    B = timezone.utc\n"
    command = [sys.executable, "-m", "ruff", "check", "--stdin-filename=primetime/drivers/ssh/on_server.py"]
    assert subprocess.run(command, cwd=REPO, input=program, text=True).returncode == 0


def test_mypy_sees_calls_into_neighbours_on_a_host(tmp_path):
    calls = "import log_files\nimport series\nimport telling\n\nlog_files.lost()\nseries.lost()\ntelling.lost()\n"
    findings = linters.check_types(write(tmp_path, {"caller.py": calls}))
    assert findings.count("[attr-defined]") == 3, findings


def test_no_module_of_the_repository_is_exempt_from_mypy():
    overrides = tomllib.loads((REPO / "pyproject.toml").read_text())["tool"]["mypy"]["overrides"]
    exempting = [each for each in overrides if each.get("ignore_missing_imports")]
    exempt = {name for each in exempting for name in each["module"]}
    assert [name for name in exempt if not name.endswith(".*")] == []  # only whole packages of others


def test_a_mistake_in_a_rendered_script_fails_the_linter(monkeypatch, capsys):
    template = REPO / "primetime/agents/standalone/jenkins/jenkins-home.py.j2"
    monkeypatch.setattr(rendering, "render_scripts", lambda _: {template: ["import json\n"]})
    monkeypatch.setattr(rendering, "list_script_templates", list)
    monkeypatch.setattr(lint, "list_plain_files", list)
    monkeypatch.setattr(bundled_code, "find", list)
    assert lint.main() == 1
    assert "--> rendered/jenkins/jenkins-home.py:1" in capsys.readouterr().out
    assert ["tests.support.lint"] in [command for _, command in LINTERS]


def test_a_branch_that_is_never_rendered_is_named(tmp_path):
    (template,) = write(tmp_path, {"a.sh.j2": "cd {{ data }}\n{% if old %}rm a{% else %}rm b{% endif %}\n"})
    assert "a.sh.j2:1: this part is never rendered" in rendering.describe_unrendered([template], {})
    assert "a.sh.j2:2: " in rendering.describe_unrendered([template], {template: ["cd /\nrm a\n"]})
    assert rendering.describe_unrendered([template], {template: ["cd /\nrm a\n", "cd /\nrm b\n"]}) == ""


def test_the_linters_get_programs_of_each_kind():
    files = {str(file.relative_to(REPO)) for file in (*lint.list_plain_files(), *rendering.list_script_templates())}
    assert files >= {
        "bin/primetime",
        "primetime/core/deletion.py",
        "primetime/drivers/nspawn/first_process.sh",
        "primetime/drivers/ssh/on_server.py",
        "primetime/data/storage/counts/apply.lua",
        "templates/collector/lua/config.lua.j2",
        "primetime/agents/standalone/hdfs/name-space",
        "primetime/agents/standalone/logs/sender.py",
        "primetime/agents/standalone/redis/follow.sh.j2",
    }
    assert "primetime/agents/standalone/monitoring/watchdog.py" not in files  # Ubuntu 22.04 cannot have that role


@pytest.mark.parametrize(
    "use",
    [
        'program_beside(__file__, "probe.py")',
        'Path(__file__).with_name("probe.py").read_text()',
        "Path(probe.__file__).read_text()",
        'source_of_call(probe, "look")',
        'server.call(probe, "look")',
        'files.put(src="primetime/verify/probe.py")',
    ],
)
def test_a_module_is_for_hosts_once_its_text_is_sent(tmp_path, use):
    imports = "from primetime.verify import probe\n"
    probe, helper, sender = write(
        tmp_path / "primetime/verify",
        {"probe.py": "from primetime.verify import helper", "helper.py": "", "sender.py": f"{imports}probe.look()"},
    )
    assert host_programs.find_for_oldest_python(tmp_path) == []
    sender.write_text(imports + use)
    assert host_programs.find_for_oldest_python(tmp_path) == [helper, probe]


@pytest.mark.usefixtures("without_installed_linters")
def test_a_linter_that_cannot_be_had_is_a_failure(monkeypatch, capsys):
    monkeypatch.setattr(programs, "os_release", lambda: {"ID": "fedora", "NAME": "Fedora"})
    monkeypatch.setattr(rendering, "render_scripts", lambda _: {})
    monkeypatch.setattr(lint, "list_plain_files", lambda: [REPO / "bin/primetime"])
    assert lint.main() == 1
    assert "shellcheck is not installed, and cannot be fetched: this is Fedora" in capsys.readouterr().err


@pytest.mark.release
@pytest.mark.usefixtures("without_installed_linters")
def test_the_fetched_linters_find_the_same(tmp_path):
    test_each_planted_mistake_is_found(tmp_path)
    assert linters.check_lua([REPO / "primetime/agents/standalone/collector/lua/disk.lua"]) == ""
