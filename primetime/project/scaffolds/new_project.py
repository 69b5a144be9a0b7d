"""The files of a new project folder."""

import re
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from pathlib import Path

from primetime.core.distributions import NEWEST
from primetime.core.event import DRILL_SHOW
from primetime.core.parsing.text_files import decoded
from primetime.core.paths import PROJECT_FILE, REPO, project
from primetime.core.project_folder.project_file import default_topology
from primetime.core.version import VERSION
from primetime.project.scaffolds import editor_schema, filled, pipelines
from primetime.project.upgrade_trial import local_copy
from primetime.rolespec import role_folders
from primetime.topology import load, parse
from primetime.topology.parsing import local_shape, schema

INVENTORY = '''\
"""The live hosts for plain pyinfra: `pyinfra inventory.py deploy.py`. PRIMETIME_TOPOLOGY selects the topology."""

from primetime.inventory import pyinfra_groups

globals().update(pyinfra_groups())
'''

GITIGNORE = f"__pycache__/\n/.vagrant/\n*.box\n{editor_schema.IGNORED}\n"

# The letters of the zones where they are not a, b and c. Old accounts may have others, which `plan` then names.
ZONES = {"ap-northeast-1": "acd", "ca-central-1": "abd", "cn-north-1": "ab", "us-west-1": "ab"}

DRILLS = Path(__file__).with_name("drills")

TIMED_SHOW = """\
  # With a time and an audience, `show ready saturday` judges the capacity. Changes on air then get a warning.
  # - {name: saturday, start: "2026-11-28 20:15", time_zone: UTC, repeat: weekly, lasts: 90m, updates: 2e3, within: 5s}
"""

BRAND_AND_POLL = """\
# For the customer's own pages and question, uncomment these lines: docs/start/live-page.md, docs/run/polls.md.
# brand:
#   title: The Big Quiz
#   colours: {background: "#14123a", accent: "#f5c518"}
#   language: en  # or de, nl
#   # logo: logo.svg  # beside this file
# polls:
#   final:
#     question: Who should win tonight?
#     choices: {a: Team Berlin, b: Team Hamburg, c: Team Cologne, d: Team Munich}
#     counts: live  # phones see them; or after_close, or secret
"""


def files_of(name: str, ec2: Mapping[str, str] | None = None, *, demo: bool = False) -> dict[str, str]:
    """Path → text. With `ec2`, which has a region, an image and controllers, there is a production topology too.

    With `demo`, the local topology is that of the sales demo, and Vagrant can start it.
    """
    files = {PROJECT_FILE: f'topology = "{name}"\nversion = "{VERSION}"  # of primetime, at least\n'}
    files |= _topology_file(name, _demo(name) if demo else _local(name))
    if ec2:
        files |= production_file(production_name(name), ec2)
    files |= {".gitignore": GITIGNORE, schema.FILE: schema.text()}
    if demo:
        files |= _vagrant_files()
    return files


def production_name(local_name: str) -> str:
    return f"{local_name.removesuffix('-production')}-production"


def production_file(name: str, ec2: Mapping[str, str]) -> dict[str, str]:
    """Path → text of a topology on EC2."""
    return _topology_file(name, _production(name, ec2))


def _topology_file(name: str, text: str) -> dict[str, str]:
    """Raises UsageError if the text is no valid topology."""
    file = f"inventories/{name}.yml"
    parse(text, file)
    return {file: schema.REFERENCE + text}


def _drill_files() -> dict[str, str]:
    return {f"drills/{file.name}": file.read_text() for file in sorted(DRILLS.glob("*.feature"))}


def _pyinfra_files() -> dict[str, str]:
    return {"inventory.py": INVENTORY, "deploy.py": role_folders.PLAIN_DEPLOY}


def _vagrant_files() -> dict[str, str]:
    catalog = next(filter(Path.exists, (REPO / "box-catalog.txt", REPO / "vagrant" / "box-catalog.txt")))
    return {"Vagrantfile": _vagrantfile(), "box-catalog.txt": decoded(catalog.read_bytes(), str(catalog))}


@dataclass(frozen=True)
class Part:
    """Optional files, for a new project or an existing one."""

    description: str
    files: Callable[[], dict[str, str]]


PARTS = {
    "drills": Part("three failure drills", _drill_files),
    "pyinfra": Part("inventory.py and deploy.py, for pyinfra's own command", _pyinfra_files),
    "vagrant": Part("a Vagrantfile that runs the project in a VM or in Docker", _vagrant_files),
}


def drill_topology() -> dict[str, str]:
    """Path → text of the hosts for a pipeline's drills: as in the default topology, or else as in a new project."""
    default, name = load(default_topology()), pipelines.DRILLED
    text, file = _local(name), Path(default.file).resolve()
    if default.provider == "nspawn" and file.parent == (project() / "inventories").resolve():
        declared = local_copy.read(file, ()).data
        removed = "".join(f"{key}: null\n" for key in (*local_shape.LEFT_OUT_KEYS, "protect_data") if key in declared)
        if "collector_names" in (declared.get("settings") or {}):
            removed += "settings: {collector_names: []}\n"
        text = f"extends: {file.stem}\nname: {name}\n{removed}"
    return {f"inventories/{name}.yml": f"# `ci/run drill` creates these hosts, and deletes them.\n{text}"}


def _vagrantfile() -> str:
    """primetime's own, with this version's repository as its source. A repository on this machine is used as it is."""
    source = pipelines.requirement().partition("git+")[2]
    if source.startswith("file://"):
        source = re.sub(r"@[0-9a-f]+$", "", source.removeprefix("file://"))
    quoted = source.replace("\\", "\\\\").replace("'", "\\'")
    text = (REPO / "Vagrantfile").read_text().replace("source = __dir__\n", f"source = '{quoted}'\n")
    required = r'require_relative "(\S+)" unless is_packaged\n'  # a project's laptop may have no clone
    return re.sub(required, lambda found: (REPO / f"{found[1]}.rb").read_text(), text)


def _local(name: str) -> str:
    return filled("topologies/local.txt", name=name, image=NEWEST)


def _demo(name: str) -> str:
    text = (REPO / "inventories" / "demo.yml").read_text().replace("\ngroups:\n", f"\n{BRAND_AND_POLL}groups:\n")
    shows = "".join(f"  - {show}\n" for show in parse(text, "demo.yml").shows)
    shows += f"  - {DRILL_SHOW}  # drills send only to this show\n{TIMED_SHOW}"
    text = re.sub(r"(?m)^shows: .*\n", f"shows:\n{shows}", text)
    return _with(text.partition("\n")[2], name=name, image=NEWEST)


def _production(name: str, given: Mapping[str, str]) -> str:
    region = given["region"].strip()
    zones = ", ".join(f"{region}{zone}" for zone in ZONES.get(region, "abc"))
    controllers = ", ".join(re.split(r"[,\s]+", given["controllers"].strip()))
    values = {"name": name, "region": region, "zones": zones, "image": given["image"], "controllers": controllers}
    return filled("topologies/ec2.txt", **values)


def _with(text: str, **values: str) -> str:
    """Replace the values of top-level keys in a topology's text, and drop the comments on those lines."""
    lines = text.splitlines()
    for key, value in values.items():
        [place] = [place for place, line in enumerate(lines) if line.startswith(f"{key}:")]
        lines[place] = f"{key}: {value}"
    return "\n".join(lines) + "\n"
