"""`init`: creates a project folder, whose files are used together with primetime's own, or adds to one."""

import argparse
import sys
from collections.abc import Callable
from functools import partial
from pathlib import Path

from primetime.core import program
from primetime.core.distributions import NEWEST
from primetime.core.errors import UsageError
from primetime.core.filesystem import outputs
from primetime.core.paths import PROJECT_FILE, page, project
from primetime.core.project_folder.project_file import default_topology
from primetime.core.terminal import prompts
from primetime.core.terminal.console import Console
from primetime.project.scaffolds import editor_schema, new_project, own_role, pipelines
from primetime.project.scaffolds.pipeline_location import locate
from primetime.topology import name_in
from primetime.topology.parsing import schema

DEFAULTS = {"image": NEWEST}
ANSWERS = {
    "region": "AWS region, for example eu-central-1",
    "image": "trixie (default) or bookworm for Debian's newest image, or your own: ami-... or trixie/ami-...",
    "controllers": "networks that may converge the hosts, for example 203.0.113.7/32",
}


def add(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "name", nargs="?", metavar="NAME", help="name of the folder and the topology, for example my-show"
    )
    parser.add_argument("--role", metavar="NAME", help="in a project: add a role with a template, a secret and a check")
    parser.add_argument("--ci", choices=list(pipelines.SYSTEMS), help="in a project: add a pipeline for this system")
    parser.add_argument("--schema", action="store_true", help="in a project: write the JSON Schema of topologies")
    parser.add_argument("--deploys", metavar="TOPOLOGY", help="with --ci: the topology that the pipeline deploys")
    parser.add_argument("--ec2", action="store_true", help="add a production topology on EC2; asks for missing values")
    parser.add_argument(
        "--demo", action="store_true", help="write the sales demo's topology instead of the small one, and --vagrant"
    )
    for name, part in new_project.PARTS.items():
        parser.add_argument(f"--{name}", action="store_true", help=f"add {part.description}")
    parser.add_argument("--json", action="store_true", help="print the result as one JSON object on the last line")
    for answer, meaning in ANSWERS.items():
        parser.add_argument(f"--{answer}", help=f"with --ec2: {meaning}")


def run(arguments: argparse.Namespace, console: Console) -> int:
    if arguments.deploys is not None and not arguments.ci:
        raise UsageError("--deploys needs --ci", hint="add it, or remove --deploys")
    if arguments.role is not None and arguments.ci:
        raise UsageError("--role excludes --ci", hint="run init once for each")
    needs_project = arguments.role is not None or bool(arguments.ci)
    if arguments.name is not None and not needs_project:
        folder = Path(arguments.name).absolute()
        made = _new_project(folder, arguments, console)
    else:
        _require_project(arguments, needs_project)
        folder = project()
        made = _add_to_project(arguments, console)
    console.result({"folder": str(folder), "made": made})
    return 0


def _require_project(arguments: argparse.Namespace, needs_project: bool) -> None:
    describes_new_project = arguments.name is not None or arguments.demo
    if needs_project and describes_new_project:
        raise UsageError(
            "--role and --ci add to an existing project", hint="create the project first, and run this in it"
        )
    if arguments.demo:
        raise UsageError("--demo needs a new project", f"name its folder: {program.command('init', 'NAME', '--demo')}")
    if not (needs_project or arguments.ec2 or arguments.schema or _chosen_parts(arguments)):
        raise UsageError(
            "init needs the name of a new folder, --role or --ci", f"see {program.command('init', '--help')}"
        )
    if not (project() / PROJECT_FILE).is_file():
        raise UsageError("this folder is not in a project", f"create one with {program.command('init', 'my-show')}")


def _chosen_parts(arguments: argparse.Namespace) -> dict[str, str]:
    """Path → text of the optional files that the options ask for."""
    files: dict[str, str] = {}
    for name, part in new_project.PARTS.items():
        if getattr(arguments, name):
            files |= part.files()
    return files


def _add_to_project(arguments: argparse.Namespace, console: Console) -> list[str]:
    made = _write_all(project(), _chosen_parts(arguments), console)
    if arguments.ec2:
        made += _add_production(arguments, console)
    if arguments.role is not None:
        made += _add_role(arguments.role, console)
    if arguments.ci:
        made += _add_pipeline(arguments, console)
    if arguments.schema:
        editor_schema.write()
        console.print(f"written: {project() / schema.FILE}")
        made.append(schema.FILE)
    return made


def _add_production(arguments: argparse.Namespace, console: Console) -> list[str]:
    name = new_project.production_name(name_in(default_topology()))
    made = _write_all(project(), new_project.production_file(name, _ask_for_ec2(arguments)), console)
    _print_steps_on_ec2(name, program.command, console)
    return made


def _ask_for_ec2(arguments: argparse.Namespace) -> dict[str, str]:
    given = {answer: getattr(arguments, answer) or DEFAULTS.get(answer) for answer in ANSWERS}
    return {answer: value or _prompt(answer) for answer, value in given.items()}


def _print_steps_on_ec2(topology: str, command: Callable[..., str], console: Console) -> None:
    console.print(f"its size and price, without an AWS account: {command('show', 'capacity', '-t', topology)}")
    plan = command("plan", "-t", topology)
    console.print(f"on EC2, with the credentials and permissions of {page('run/first-show.md')}: {plan}")


def _add_pipeline(arguments: argparse.Namespace, console: Console) -> list[str]:
    topology = pipelines.topology_to_deploy(arguments.deploys)
    deploys = bool(arguments.deploys) or not pipelines.is_local(topology)
    files = pipelines.files(arguments.ci, topology, deploys) | new_project.drill_topology()
    pipeline_file = locate(arguments.ci).file
    made = _write_all(project(), files, console)
    if pipelines.SCRIPT in made and not outputs.try_chmod(project() / pipelines.SCRIPT, 0o755):
        console.print(f"warning: this file system has no modes: run git add --chmod=+x {pipelines.SCRIPT}")
    if pipeline_file in made:
        branch = "GitLab's default branch" if arguments.ci == "gitlab" else " or ".join(pipelines.main_branches())
        does = f"deploys {topology.name}" if deploys else "only validates, because all topologies are local"
        console.print(f"the pipeline {does}; its main branch is {branch}")
    if pipelines.SCRIPT in made and pipelines.REQUIREMENTS not in made and pipelines.has_another_pin():
        console.print(
            f"warning: {pipelines.REQUIREMENTS} names another revision of primetime, which may lack what the new "
            f"{pipelines.SCRIPT} needs: delete it, and run this again"
        )
    for warning in pipelines.warnings(arguments.ci, topology, deploys):
        console.print(f"warning: {warning}")
    needs = "approvals and credentials" if deploys else "runners, and a token if primetime's repository is private,"
    console.print(f"next: set up {needs} as in {page('test/pipeline.md')}")
    return made


def _add_role(name: str, console: Console) -> list[str]:
    files = own_role.files(name)
    folder = project() / "roles" / name
    if folder.exists():  # the example's files would not fit into it
        console.print(f"already exists, unchanged: {folder}")
        return []
    made = _write_all(project(), files, console)
    console.print(f"next: add {name} to the roles of a group, and run {program.command('check')}")
    return made


def _new_project(folder: Path, arguments: argparse.Namespace, console: Console) -> list[str]:
    ec2 = _ask_for_ec2(arguments) if arguments.ec2 else None
    files = new_project.files_of(folder.name, ec2, demo=arguments.demo) | _chosen_parts(arguments)
    made = _write_all(folder, files, console)
    console.print(f"next: {program.command_in(arguments.name, 'demo' if arguments.demo else 'up')}")
    if ec2:
        production = new_project.production_name(folder.name)
        _print_steps_on_ec2(production, partial(program.command_in, arguments.name), console)
    return made


def _write_all(folder: Path, files: dict[str, str], console: Console) -> list[str]:
    """Write the files that do not exist yet, and return their names."""
    made = [file for file, text in files.items() if _write(folder / file, text)]
    for file in files:
        path = (folder / file).resolve() if file.startswith("../") else folder / file
        console.print(f"{'created' if file in made else 'already exists, unchanged'}: {path}")
    return made


def _write(file: Path, text: str) -> bool:
    """Write a new file; False if it already exists."""
    file.parent.mkdir(parents=True, exist_ok=True)
    try:
        with file.open("x") as new:
            new.write(text)
    except FileExistsError:
        return False
    return True


def _prompt(answer: str) -> str:
    if not sys.stdin.isatty():
        raise UsageError(
            "--ec2 needs a value that cannot be asked for without a terminal",
            hint=f"add --{answer} ({ANSWERS[answer]})",
        )
    while not (value := prompts.ask(f"{ANSWERS[answer]}: ").strip()):
        pass
    return value
