"""`check` recognises the copy of a template from an earlier release."""

import re

import pytest

from primetime.core.paths import REPO
from primetime.project.project_checks import copied_templates
from tests.support.checkouts import LAST_RELEASE

NAME = "templates/hbase/hbase-site.xml.j2"
TODAY = (REPO / NAME).read_text()
WITH_COUNTS = re.sub(r".*servers_file.*\n", "", TODAY).replace(  # as up to 0.8.0
    "count</name><value>0", "count</name><value>{{ spare_datanodes }}"
)
WITHOUT_LIMITS = re.sub(r"(?s)\{%- for name, limit.*(?=</configuration>)", "", WITH_COUNTS)  # they came with 0.8.0
OWN_LINE = "<property><name>hbase.offpeak.start.hour</name><value>2</value></property>\n"


@pytest.mark.parametrize(
    ("text", "is_outdated"),
    [
        (WITHOUT_LIMITS + OWN_LINE, True),
        (WITHOUT_LIMITS.replace("\n", "\r\n"), True),
        (TODAY.replace("60000", "90000") + OWN_LINE, False),
        (f"<configuration>\n{OWN_LINE}</configuration>\n", False),
    ],
    ids=["old", "old from Windows", "current", "written anew"],
)
def test_only_an_earlier_release_s_copy_gets_a_warning(tmp_path, monkeypatch, text, is_outdated):
    monkeypatch.setattr(copied_templates, "project", lambda: tmp_path)
    (tmp_path / NAME).parent.mkdir(parents=True)
    (tmp_path / NAME).write_text(text)
    assert [f"copy {REPO / NAME} again" in line for line in copied_templates.warnings()] == [True] * is_outdated


def test_the_history_has_the_last_release():
    versions = {line.split()[1] for line in copied_templates.HISTORY.read_text().splitlines()}
    assert LAST_RELEASE in versions, "run python -m tests.support.template_history"
