"""`check` or `validate` names ordinary mistakes in a role, with their cause. `-s` shows their output."""

from xml.etree import ElementTree

import pytest

from primetime.core.paths import REPO
from tests.support.planted_mistakes import FOUND_BY_CHECK, FOUND_BY_VALIDATE, write_role
from tests.support.projects import Project

pytestmark = pytest.mark.release

VALIDATE = "primetime validate broker --on bookworm --junit report.xml -q --name test-pm"


@pytest.fixture
def project(tmp_path):
    return Project(tmp_path, REPO / "bin")


def test_the_role_without_a_mistake_passes_without_a_note(project):
    write_role(project)
    project.shell("primetime check")
    assert "note: " not in project.shell(VALIDATE).stdout


@pytest.mark.parametrize("name", FOUND_BY_CHECK)
def test_check_names_the_cause(project, name):
    write_role(project, mistake := FOUND_BY_CHECK[name])
    print(output := project.shell("primetime check", mistake.code).stdout)
    assert mistake.cause in output


@pytest.mark.parametrize("name", FOUND_BY_VALIDATE)
def test_validate_names_the_cause_in_its_output_and_its_report(project, name):
    write_role(project, mistake := FOUND_BY_VALIDATE[name])
    print(output := project.shell(f"{VALIDATE}{list(FOUND_BY_VALIDATE).index(name)}", mistake.code).stdout)
    assert mistake.cause in output and "--keep" in output and "/run/primetime/" not in output
    assert mistake.cause in "".join(ElementTree.parse(project.folder / "report.xml").getroot().itertext())
