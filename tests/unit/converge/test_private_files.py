"""Plans and failures show no secret of a role that is written in plain pyinfra."""

import json
from contextlib import chdir

import pytest

from primetime.converge.dry_run import private_files, saved_plan
from primetime.converge.dry_run.differences import Masks
from primetime.converge.dry_run.plan import planned_operations
from primetime.converge.engine.skip_dependents import parts_of
from primetime.converge.project_code.prediction import ProjectPredictor
from primetime.core.messages import masking
from primetime.core.messages.masking import masked, masked_data
from tests.support.project_deploys import prepared, run

KEY = "-----BEGIN PRIVATE KEY-----\n{0}{0}\n{0}\n-----END PRIVATE KEY-----\n"
OLD, NEW = "b2xkIG9sZCBvbGQgb2xkIG9sZCBvbGQg", "bmV3IG5ldyBuZXcgbmV3IG5ldyBuZXcg"
PUT = 'files.put(name="Write", src="declared", dest="etc/site"{})'


@pytest.fixture(autouse=True)
def nothing_concealed(monkeypatch):
    monkeypatch.setattr(masking, "_concealed", {})


def plan_of(project, text, *lines, mode=0o644, folder_mode=0o755):
    """The host's path is relative, because other users may not enter pytest's folders."""
    project.write("declared", text.format(NEW))
    project.write("etc/site", text.format(OLD))
    (project.folder / "etc/site").chmod(mode)
    (project.folder / "etc").chmod(folder_mode)
    state = prepared(project, *lines)
    predictions = [each for each in ProjectPredictor(state, parts_of(state)).predict() if each.host == "a"]
    with chdir(project.folder):
        return planned_operations(state, predictions, Masks(list))


@pytest.mark.needs("namei")
@pytest.mark.parametrize(
    ("lines", "modes"),
    [
        ([PUT.format(', mode="600"')], {}),
        ([PUT.format(", mode=640")], {}),
        ([PUT.format(', mode="u=rw,go="')], {}),
        (['files.template(name="Write", src="declared", dest="etc/site", mode="600")'], {}),
        ([PUT.format("")], {"mode": 0o600}),
        ([PUT.format(', mode="644"')], {"mode": 0o640}),
        ([PUT.format(', mode="644"')], {"folder_mode": 0o750}),
        ([PUT.format(""), 'files.file("etc/site", mode="600")'], {}),
        (['files.directory("etc", mode="700")', PUT.format("")], {}),
    ],
)
def test_a_file_that_others_may_not_read_has_no_diff(project, lines, modes):
    plan = plan_of(project, "SIGNING={}\n", *lines, **modes)
    assert ["etc/site: changed (other users may not read it, so no diff)"] in [each["files"] for each in plan]
    assert OLD not in str(plan) and NEW not in str(plan)


@pytest.mark.needs("namei")
def test_a_readable_file_has_a_diff_without_the_passwords_of_its_urls(project):
    [write] = plan_of(project, "DATABASE_URL=postgres://site:{0}@db/{0}\n", PUT.format(', mode="644"'))
    assert write["files"][0].splitlines()[3:] == [
        f"-DATABASE_URL=postgres://site:***@db/{OLD}",
        f"+DATABASE_URL=postgres://site:***@db/{NEW}",
    ]


@pytest.mark.parametrize(
    "text",
    [
        KEY,
        KEY.replace("PRIVATE", "OPENSSH PRIVATE"),
        KEY.replace("PRIVATE KEY", "PGP PRIVATE KEY BLOCK"),
        f"-----BEGIN CERTIFICATE-----\n-----END CERTIFICATE-----\n{KEY}",
        f"key: {json.dumps(KEY)}\n",
    ],
)
def test_a_private_key_has_no_diff_whatever_its_mode(project, text):
    [write] = plan_of(project, text, PUT.format(', mode="644"'))
    assert write["files"] == ["etc/site: changed (it has a private key, so no diff)"]


@pytest.mark.parametrize("listing", [[], ["f: /etc/site", " drwxr-xr-x /"]])
def test_a_file_whose_mode_cannot_be_read_counts_as_private(listing):
    assert private_files.is_private("/etc/site", (), lambda _: listing)


@pytest.mark.parametrize("is_on_host", [False, True])
def test_a_failure_quotes_no_line_of_a_key_that_the_role_writes(project, is_on_host):
    for name in ("declared", "etc/site")[: 1 + is_on_host]:
        project.write(name, KEY.format(NEW))
    failures, _ = run(prepared(project, PUT.format(""), 'server.shell("sed -n 2,3s/^/bad:/p etc/site; false")'))
    assert "bad:<secret private key>" in str(masked_data(failures))
    assert NEW not in str(masked_data(failures))


@pytest.mark.parametrize("password", ["plain", "p@ss", "a/b+c=", "12ab", 'ä"\\', "a:b"])
def test_the_password_of_a_url_is_masked_in_json_too(password):
    message = {"said": f"redis://:{password}@cache/0 failed\nmail ops@example.org", "to": "a@b"}
    assert masked_data(message) == {"said": "redis://:***@cache/0 failed\nmail ops@example.org", "to": "a@b"}


@pytest.mark.parametrize(
    "text",
    ["ssh://git@example.org:22/a", "http://web:8080/@me", "http://[::1]:80/@me", "http://web:80 by ops@example.org"],
)
def test_a_url_without_a_password_stays(text):
    assert masked(text) == text


def test_a_saved_plan_applies_although_the_name_of_an_operation_was_masked(tmp_path, monkeypatch):
    monkeypatch.setattr(saved_plan, "source_digest", lambda _: "same")
    plan = [{"node": "a", "operation": "Clone https://ci:hunter2@example.org/site", "outcome": "changes"}]
    saved_plan.save(tmp_path / "plan", "t.yml", masked_data(plan))
    saved_plan.require_same(tmp_path / "plan", "t.yml", plan)
    assert "hunter2" not in (tmp_path / "plan").read_text()


@pytest.mark.parametrize(("option", "modes"), [("", [0o775, 0o775, 0o750]), (', mode="777"', [0o777] * 3)])
def test_a_checkout_that_everybody_may_write_gives_a_host_no_such_file_unasked(project, option, modes):
    for name, mode in (("tidy", 0o777), ("private", 0o750)):
        project.write(f"bin/{name}", "")
        (project.folder / "bin" / name).chmod(mode)
    (project.folder / "bin").chmod(0o777)
    tools = project.folder / "tools"
    run(prepared(project, f'files.sync(name="Sync", src="bin", dest="{tools}"{option})'))
    assert [path.stat().st_mode & 0o777 for path in (tools, tools / "tidy", tools / "private")] == modes
