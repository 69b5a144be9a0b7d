"""`check` on topologies with misspelt names of AWS, with deep nesting, and with thousands of polls."""

import sys

import pytest
import yaml

from primetime.core.errors import UsageError
from primetime.core.paths import using_project
from primetime.core.project_folder import project_file
from primetime.project.project_checks import declarations
from primetime.topology import parse
from tests.support.guarded_cluster import declaration

pytestmark = pytest.mark.merge

EC2 = yaml.safe_dump(declaration("ec2"))
LOCAL = yaml.safe_dump(declaration("nspawn"))
STORE = "  store: {roles: [hbase/master, hbase/thrift], count: 1, memory_mb: 2048}\n"
WITH_BACKUP = LOCAL.replace("groups:\n", f"groups:\n{STORE}") + "backup: {to: 's3://backups/a', every: 1d, KEYS}\n"
FLOW = "flows: {out: {source: spool, sink: 'kinesis:votes', region: us-esat-1}}\n"


@pytest.fixture
def check(tmp_path):
    def read(text):
        (tmp_path / "inventories/tv.yml").write_text(text)
        return declarations.read()

    (tmp_path / "inventories").mkdir()
    (tmp_path / "primetime.toml").touch()
    with using_project(tmp_path):
        yield read


@pytest.mark.parametrize(
    ("text", "problem"),
    [
        (EC2.replace("c6i.large", "m6i.xlrage", 1), "instance type m6i.xlrage: did you mean m6i.xlarge?"),
        (EC2.replace("c6i.large", "[c6i.large, m6i.medium]", 1), "instance type m6i.medium"),
        (EC2.replace("eu-central", "eu-centrl"), "region eu-centrl-1: did you mean eu-central-1?"),
        (EC2 + FLOW, "region us-esat-1"),
        (WITH_BACKUP.replace("KEYS", "region: eu-wset-1"), "region eu-wset-1"),
        (WITH_BACKUP.replace("KEYS", "earlier: [{to: 's3://backups/b', region: eu-wset-1}]"), "region eu-wset-1"),
    ],
    ids=["type", "size", "region", "flow", "backup", "earlier backup"],
)
def test_a_name_that_aws_cannot_have_is_a_problem_with_its_line(check, text, problem):
    [found] = check(text).problems
    line = int(found.split(":")[1])
    assert f"AWS has no {problem}" in found and problem.split(":")[0].split()[-1] in text.splitlines()[line - 1]


@pytest.mark.parametrize(
    ("text", "doubts"),
    [
        (EC2, 0),
        (WITH_BACKUP.replace("KEYS", "endpoint: 'https://s3.example.org', region: garage"), 0),
        (EC2.replace("c6i.large", "c12z.large", 1), 1),
        (EC2.replace("eu-central", "nz-central"), 1),
    ],
    ids=["known", "another S3 server", "family", "country"],
)
def test_a_name_that_may_be_newer_than_botocore_passes(check, text, doubts):
    findings = check(text)
    assert findings.problems == [] and sum("may be new" in warning for warning in findings.warnings) == doubts


@pytest.mark.parametrize("levels", [499, 600])
def test_deep_nesting_is_a_problem_of_the_file(check, levels):
    [problem] = check(f"{LOCAL}tags: {'[' * levels}{']' * levels}\n").problems
    assert "tv.yml: lists or mappings are nested too deeply" in problem


def test_deep_nesting_is_a_problem_of_the_projects_file_too(check, tmp_path):
    (tmp_path / "primetime.toml").write_text(f"bundle = {'[' * 3000}{']' * 3000}")
    with pytest.raises(UsageError, match="nested too deeply"):
        project_file.read()


def count_steps_of_reading(polls):
    """The lines of Python that run, which unlike the time do not depend on the machine."""
    steps = 0

    def count(*_):
        nonlocal steps
        steps += 1
        return count

    lines = "".join(f"  p{number}: {{choices: {{a: Anna, b: Ben}}}}\n" for number in range(polls))
    before = sys.gettrace()
    sys.settrace(count)
    try:
        parse(f"{LOCAL}polls:\n{lines}", "tv.yml")
    finally:
        sys.settrace(before)
    return steps


def test_each_further_poll_costs_the_same():
    _, few, more, most = map(count_steps_of_reading, (1, 10, 60, 110))  # the first one fills caches
    assert most - more < 1.05 * (more - few)
