"""The hosts, roles and units in the runbooks' commands exist in both recommended topologies."""

import re
import shlex
from itertools import pairwise

import pytest
import yaml

from primetime.cli import _parser
from primetime.core.paths import REPO
from primetime.inventory.selection import Selection
from primetime.rolespec import alerts
from primetime.rolespec.settings import settings_classes
from primetime.topology import inventory_groups, load
from tests.support.docs import first_show_page
from tests.support.docs.operations_page import REPAIRS, page
from tests.support.guarded_cluster import KEY

pytestmark = pytest.mark.merge

OWNERS = {unit: group for group, each in settings_classes().items() for unit in each.services}
OWNERS |= dict.fromkeys(("primetime-hdfs-copies", "primetime-hdfs-merge", "primetime-hdfs-wals"), "hdfs_namenode")
JOBS = {path.name.partition(".")[0]: path.parent.name for path in REPO.glob("templates/*/primetime-*.service*")}
JOBS |= {"primetime-ages": "monitoring", "primetime-backup": "backup", "primetime-maintenance": "base"}


@pytest.fixture(scope="module", params=["EC2", "SERVERS", "EC2 with an app", "SERVERS with an app"])
def topology(request, tmp_path_factory):
    name, *app = request.param.split()
    data = first_show_page.filled_in(getattr(first_show_page, name), {first_show_page.KEY: KEY})
    file = tmp_path_factory.mktemp("inventories") / "tv.yml"
    file.write_text(yaml.safe_dump(first_show_page.with_second_screen(data) if app else data))
    return load(str(file))


def groups_of(topology):
    return {
        *topology.all_groups(),
        *inventory_groups([role for group in topology.instance_groups for role in group.roles]),
    }


def problems(line, topology):
    arguments = _parser(words := shlex.split(line)).parse_args(words)
    own = words[: words.index("--")] if "--" in words else words
    chosen = {option: value.split(",") for option, value in pairwise(own) if option.startswith("--")}
    hosts = [arguments.node] if arguments.verb == "ssh" else chosen.get("--node", chosen.get("--limit", []))
    members = {group.name: group.roles for group in topology.instance_groups}
    yield from (f"{host} is the name of one host" for host in hosts if re.fullmatch(r"(?!extra).*-\d+", host))
    if hosts and not re.fullmatch(r"HOST|.*-\d+", hosts[0]):
        assert Selection(tuple(hosts)).names(topology)
    if arguments.verb == "scale" and members and words[1] not in members:
        yield f"there is no group {words[1]}"
    roles = [role.replace("/", "_") for role in chosen.get("--role", ())]
    yield from (f"no host has {role}" for role in roles if role not in groups_of(topology))
    for unit in re.findall(r"(?<![/\w])primetime-[a-z-]+", line):
        owner = OWNERS.get(unit) or JOBS.get(unit)
        if owner not in groups_of(topology):
            yield f"no host has {unit}"
        elif arguments.verb == "exec" and owner != "base" and roles != [owner] and hosts != ["HOST"]:
            yield f"not all of these hosts have {unit}"


def test_every_command_resolves(topology):
    pages = [REPAIRS, *(alert.runbook for alert in alerts.of(groups_of(topology)))]
    lines = [(path, line) for path in pages for line in re.findall(r"(?m)(?:^|`)primetime ([^`\n]+)", page(path))]
    assert len(lines) > 200
    assert [(path, line, problem) for path, line in lines for problem in problems(line, topology)] == []


@pytest.mark.parametrize(
    "line",
    [
        "ssh store-1 -- systemctl restart primetime-hbase-master",
        "exec --role hdfs/datanode -- journalctl -u primetime-hdfs-namenode",
        "ssh HOST -- systemctl restart primetime-hbase",
        "verify --role jenkins",
    ],
)
def test_a_wrong_host_role_or_unit_is_found(topology, line):
    assert list(problems(line, topology))


def test_the_manual_repairs_each_service_that_votes_need():
    needed = re.compile("(balancer|collector|shipper|redis|zookeeper|hdfs|hbase)(?!_exporter)")
    classes = [cls for group, cls in settings_classes().items() if needed.match(group)]
    units = {unit for cls in classes for unit in cls.services}
    assert set(re.findall(r"\| `(primetime-[a-z-]+)` \|.*\]\(#", page(REPAIRS))) == units
