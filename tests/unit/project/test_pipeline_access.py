"""Which events start the jobs that reach hosts, by the conditions in the files. No plan's protections are assumed."""

import re
from itertools import product
from pathlib import Path
from types import SimpleNamespace

import pytest
import yaml

from primetime.core.paths import REPO
from primetime.project.scaffolds import pipelines
from primetime.topology import load
from tests.support.projects import SUDO_RS, Project
from tests.support.waiting import wait_for

pytestmark = pytest.mark.merge

MAIN, HASH = "refs/heads/live", "a" * 40
CURRENT_ACTIONS = {"checkout": 7, "upload-artifact": 7, "download-artifact": 8, "configure-aws-credentials": 6}
CURRENT_ACTIONS |= dict.fromkeys(("cache", "restore", "save"), 6)


def text_of(system, file=""):
    return pipelines.files(system, load("production"))[file or pipelines.SYSTEMS[system]]


def holds(condition, **names):
    python = re.sub(r"!(?!=)", " not ", re.sub(r"\$|{{|}}", "", condition)).replace("&&", "and").replace("||", "or")
    return eval(python.strip(), {"cancelled": bool, "failure": bool, "format": str.format, **names})


def needs(due="true", **results):
    outputs = SimpleNamespace(due=due)
    return SimpleNamespace(**{job: SimpleNamespace(result=result, outputs=outputs) for job, result in results.items()})


@pytest.mark.parametrize(
    ("event", "ref", "inputs", "expected"),
    [
        ("pull_request", "refs/pull/1/merge", {}, []),
        ("push", MAIN, {}, ["plan"]),
        ("schedule", MAIN, {}, ["drift"]),
        ("workflow_dispatch", MAIN, {}, ["plan"]),
        ("workflow_dispatch", MAIN, {"review": HASH}, ["plan"]),
        ("workflow_dispatch", MAIN, {"apply": "17"}, ["apply"]),
        ("workflow_dispatch", "refs/heads/change", {"apply": "17"}, []),
        ("workflow_dispatch", "refs/heads/change", {}, []),
    ],
)
def test_on_github_only_main_reaches_hosts_and_only_a_person_deploys(event, ref, inputs, expected):
    jobs = yaml.safe_load(text_of("github"))["jobs"]
    given = SimpleNamespace(**{"apply": "", "review": "", **inputs})
    payload = SimpleNamespace(repository=SimpleNamespace(default_branch="live"))
    names = {"github": SimpleNamespace(event_name=event, ref=ref, event=payload), "inputs": given}
    results = {name: "success" if holds(jobs[name]["if"], **names) else "skipped" for name in ("check", "validate")}
    names["needs"] = needs(**results, full=results["validate"])
    reaching = [name for name, job in jobs.items() if re.search("id-token|PRIMETIME_RUNNER", str(job))]
    assert [name for name in reaching if holds(jobs[name]["if"], **names)] == expected
    assert not any("environment" in job for job in jobs.values())  # it would replace the branch in the token's subject


def test_on_github_a_plan_follows_only_jobs_that_have_succeeded_or_were_not_due():
    """A job that times out has the result `cancelled`, although the function of that name stays false."""
    plan = yaml.safe_load(text_of("github"))["jobs"]["plan"]
    payload = SimpleNamespace(repository=SimpleNamespace(default_branch="live"))
    names = {
        "github": SimpleNamespace(event_name="push", ref=MAIN, event=payload),
        "inputs": SimpleNamespace(review=""),
    }
    planned = []
    for results in product(("success", "failure", "cancelled", "skipped"), repeat=len(plan["needs"])):
        if holds(plan["if"], needs=needs(**dict(zip(plan["needs"], results, strict=True))), **names):
            planned.append(results)
    assert planned == [("success",) * 3]
    assert holds(plan["if"], needs=needs("false", check="success", validate="success", full="skipped"), **names)


def test_on_github_the_main_branch_fills_each_cache_that_a_job_restores():
    """A pull request reads only its own caches and those of the main branch. The path is part of a cache's identity."""
    jobs = yaml.safe_load(text_of("github"))["jobs"]
    restored, saving = set(), {}
    for name, job in jobs.items():
        for step in (step for step in job["steps"] if step.get("uses", "").startswith("actions/cache")):
            key = step["with"]["key"].replace("steps.keys.outputs.full", "needs.check.outputs.key")
            if "/save" not in step["uses"]:
                restored.add((step["with"]["path"], key))
            if "/restore" not in step["uses"] and "pull_request" not in job["if"]:
                saving.setdefault((step["with"]["path"], key), []).append(name)
    assert restored == saving.keys()
    assert [names for (path, _), names in saving.items() if path.endswith("images")] == [["full"]]
    assert [name for name, job in jobs.items() if {"run": "ci/run pack"} in job["steps"]] == ["full"]


@pytest.mark.parametrize(
    ("source", "branch", "review", "expected"),
    [
        ("merge_request_event", None, "", {}),
        ("push", "main", "", {"plan": None, "apply": "manual"}),
        ("web", "main", HASH, {"plan": None}),
        ("schedule", "main", "", {"drift": None}),
    ],
)
def test_on_gitlab_only_main_reaches_hosts_and_only_a_person_deploys(source, branch, review, expected):
    names = {"CI_PIPELINE_SOURCE": source, "CI_COMMIT_BRANCH": branch, "CI_DEFAULT_BRANCH": "main", "REVIEW": review}
    jobs = {name: job for name, job in yaml.safe_load(text_of("gitlab")).items() if "extends" in job}
    rules = [(name, rule) for name, job in jobs.items() for rule in job["rules"]]
    assert {name: rule.get("when") for name, rule in rules if holds(rule["if"], **names)} == expected


@pytest.mark.parametrize("source", ["push", "web", "api", "schedule", "merge_request_event"])
@pytest.mark.parametrize("job", ["validate", "full"])
def test_on_gitlab_a_pipeline_is_tested_however_it_was_started(source, job):
    rules = yaml.safe_load(text_of("gitlab"))[job]["rules"]
    matching = [rule for rule in rules if holds(rule.get("if", "True"), CI_PIPELINE_SOURCE=source, REVIEW="")]
    assert matching[0]["when"] == "on_success"


@pytest.fixture
def project(tmp_path):
    project = Project(tmp_path / "origin", tmp_path / "origin")
    project.write("ci/run", text_of("github", pipelines.SCRIPT))
    project.shell("chmod +x ci/run")
    project.link_steps()
    return project


def test_a_review_runs_the_commit_that_was_read_and_no_branch(project, tmp_path):
    project.git("init", "-qb", "main")
    project.commit()
    project.git("clone", "-q", ".", "../runner")
    project.commit()
    reviewed, runner = project.git("rev-parse", "HEAD"), Project(tmp_path / "runner", tmp_path)
    project.commit()
    assert "full hash" in runner.shell("ci/run checkout", 2, REVIEW="main").stderr
    runner.shell("ci/run checkout", REVIEW=reviewed)
    assert runner.git("rev-parse", "HEAD") == reviewed


@pytest.mark.parametrize("system", pipelines.SYSTEMS)
def test_a_failed_drill_fails_the_job_and_its_hosts_are_deleted(project, system):
    assert "ci/run full" in text_of(system)
    project.write(f"inventories/{pipelines.DRILLED}.yml", "")
    project.write("primetime", '#!/bin/sh\necho "$@"; [ "$1" != drill ] || exit 3')
    project.write("sudo", SUDO_RS)
    assert project.shell("chmod +x primetime sudo; ci/run drill").stdout == "this project has no drills\n"
    project.write("drills/a.feature", "")
    output = project.shell("ci/run drill 2>&1", 3).stdout
    calls = re.findall(r"(\w+) .*-t (\S+)", output)
    assert calls == [(verb, pipelines.DRILLED) for verb in ("down", "demo", "drill", "down")]
    assert "--take-over" in output.splitlines()[0]  # a killed build may have had another folder


def test_no_job_that_reaches_hosts_restores_a_cache():
    github = yaml.safe_load(text_of("github"))["jobs"]
    caching = {name for name, job in github.items() if re.search("actions/cache|unpack", str(job))}
    assert caching == {"check", "validate", "upgrade", "full"}
    gitlab = yaml.safe_load(text_of("gitlab"))
    assert gitlab[".on-hosts"]["cache"] == []
    assert not any("cache" in job for job in gitlab.values() if "extends" in job)


def test_all_workflows_use_the_current_actions():
    texts = [text_of("github"), *(file.read_text() for file in REPO.glob(".github/workflows/*"))]
    used = set(re.findall(r"uses: \S+/(\S+)@v(\d+)", "".join(texts)))
    assert used and [name for name, version in used if int(version) != CURRENT_ACTIONS[name]] == []


@pytest.mark.parametrize("job", ["plan", "apply", "drift"])
def test_a_github_job_that_reaches_hosts_has_the_history_and_the_key(job):
    checkout, *steps = yaml.safe_load(text_of("github"))["jobs"][job]["steps"]
    assert checkout["with"]["fetch-depth"] == 0
    assert [step["run"] for step in steps if "CI_SSH_KEY" in step.get("env", {})] == [f"ci/run {job}"]


@pytest.mark.needs("ssh-agent")
@pytest.mark.parametrize(
    ("step", "value"),
    [("plan", "$(cat key)"), ("apply", "$PWD/key"), ("drift", r"$(sed 's/$/\r/' key)"), ("restore", "$(cat key)")],
)
def test_a_step_has_the_key_in_an_agent_that_ends_with_it(project, step, value):
    project.write("primetime", '#!/bin/sh\nssh-add -L >held; printf %s "$SSH_AUTH_SOCK" >socket; exit 9')
    project.write("sudo", SUDO_RS)
    project.write("id", "#!/bin/sh\necho 1001")
    project.git("init", "-q")
    project.commit()
    project.write("ci/out/plan/commit", project.git("rev-parse", "HEAD"))
    project.shell("chmod +x primetime sudo id; ssh-keygen -qt ed25519 -N '' -f key; chmod 666 key")

    assert project.shell(f'CI_SSH_KEY="{value}" ci/run {step}', None).returncode

    held, public, socket = ((project.folder / name).read_text() for name in ("held", "key.pub", "socket"))
    assert held == public
    assert step != "restore" or socket not in (project.folder / "sudo.log").read_text()
    wait_for(lambda: not Path(socket).exists(), "the agent's end")


@pytest.mark.needs("ssh-agent")
def test_a_key_with_a_passphrase_is_refused(project):
    done = project.shell("ssh-keygen -qt ed25519 -a 1 -N password -f key; CI_SSH_KEY=key ci/run plan", 2)
    assert "without a passphrase" in done.stderr


@pytest.mark.parametrize(("is_behind", "code"), [("false", 0), ("true", 3)])
def test_a_plan_that_the_guards_would_refuse_cannot_be_approved(project, is_behind, code):
    result = f'{{"topologies": {{"%s": "ssh"}}, "steps": [], "checkout_behind": {is_behind}}}'
    project.write(
        "primetime", f"#!/bin/bash\ntouch ci/out/plan/{{plan,dry-run}}.md; printf '{result}' $PRIMETIME_TOPOLOGY"
    )
    project.git("init", "-q")
    project.commit()
    project.shell("chmod +x primetime; ci/run plan", code)
    assert (project.folder / "ci/out/plan/commit").exists() == (code == 0)


@pytest.mark.parametrize(("lines", "is_cut"), [(10, False), (20_000, True)])
def test_the_comment_of_a_plan_fits_github_s_limit(project, lines, is_cut):
    result = '{"topologies": {"%s": "ssh"}, "steps": [], "parked": true}'
    project.write("primetime", f"#!/bin/bash\nseq {lines} >ci/out/plan/plan.md; printf '{result}' $PRIMETIME_TOPOLOGY")
    project.git("init", "-q")
    project.commit()
    project.shell("chmod +x primetime; ci/run plan")
    plan, comment = ((project.folder / "ci/out/plan" / name).read_text() for name in ("plan.md", "comment.md"))
    assert len(comment) <= 65_536 and (comment != plan) == ("This plan is cut" in comment) == is_cut
    assert "--body-file comment.md" in text_of("github")


def test_no_empty_array_is_expanded_in_a_way_that_fails_on_macos():
    script = text_of("github", pipelines.SCRIPT) + pipelines.STEPS.read_text()
    empty = re.findall(r"(\w+)=\(\)", script)
    assert empty and not re.findall(rf'(?<!\+)"\${{({"|".join(empty)})\[@\]}}"', script)


@pytest.mark.parametrize(("risks", "code"), [("", 0), ('"quiz needs its machines"', 3)])
def test_drift_fails_if_a_parked_cluster_will_miss_a_show(project, risks, code):
    project.write("primetime", f"""#!/bin/sh\necho '{{"steps": [], "parked": true, "shows_at_risk": [{risks}]}}'""")
    assert risks.strip('"') in project.shell("chmod +x primetime; ci/run drift", code).stdout


def test_a_parked_cluster_gets_only_the_saved_plan_of_up(project):
    result = '{"topologies": {"%s": "ec2"}, "steps": [], "parked": true}'
    files = "touch ci/out/plan/{plan.md,dry-run.md,up.json}"
    project.write("primetime", f"#!/bin/bash\necho $1 $2 >>calls; {files}; printf '{result}' $PRIMETIME_TOPOLOGY")
    project.git("init", "-q")
    project.commit()
    project.shell("chmod +x primetime; ci/run plan; ci/run apply")
    assert (project.folder / "calls").read_text().splitlines() == ["check --json", "plan --save", "up --plan"]
