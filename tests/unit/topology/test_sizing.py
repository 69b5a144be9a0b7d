"""`collector_connections`, and the one table of figures that the manual and the planner share."""

import re
import shutil
import subprocess
from dataclasses import replace
from datetime import UTC, datetime

import pytest
import yaml

from primetime.cli import _run
from primetime.core.errors import UsageError
from primetime.core.paths import REPO
from primetime.core.terminal.console import Console
from primetime.inventory.model import Inventory
from primetime.inventory.show_schedule import showtimes
from primetime.providers.ec2.billing.costs import estimate
from primetime.providers.plan_warnings import plan_warnings
from primetime.rolespec.settings import from_data
from primetime.shows.ready.declared import Occasion, broadcast_of, declared_by
from primetime.shows.ready.gauges import Gauges
from primetime.topology import as_processes, collector_defaults, host_groups, load, parse, unapplied_settings
from primetime.topology.ec2 import schedule as ec2_schedule
from primetime.topology.shows import connection_limits, crowds, needed_hosts
from primetime.topology.shows.capacity_data import HELD_CONNECTIONS
from roles.collector.settings import Collector
from tests.support.docs import first_show_page
from tests.support.docs.documented import block_with
from tests.support.docs.shown_output import assert_shown
from tests.support.production import PRODUCTION

NOW = datetime(2026, 11, 28, tzinfo=UTC)


def production(connections=None, memory_mb=4096, **show):
    data = yaml.safe_load(PRODUCTION)
    data["shows"] = [{key: value for key, value in (data["shows"][0] | show).items() if value}]
    data["groups"]["collector"] |= {"memory_mb": memory_mb, "max": 200}
    data |= {"settings": {"collector_connections": connections}} if connections else {}
    return parse(yaml.safe_dump(data), "t.yml")


def capacity_line(topology):
    gauges = Gauges(Occasion(declared_by(topology), broadcast_of(topology, "quiz", NOW), NOW, topology.command), None)
    gauges.ready_collectors = lambda: 2
    return gauges.capacity()


def test_the_table_that_opens_the_page_is_what_the_planner_prints(capsys):
    def capacity_output(*words):
        assert _run(["show", "capacity", *words], Console()) == 0
        return capsys.readouterr().out

    def figures(text):
        return dict(re.findall(r"(?m)^([a-z]+_\w+) +([\d,]+) ", text))

    bare, with_tokens = capacity_output(), capacity_output("--tokens")
    section = (REPO / "docs/performance.md").read_text().split("\n## ")[1]
    rows = re.findall(r"(?m)^\| `(\w+)` \|[^|]*\| ([\d,]+) \| ([\d,]*) ?\|", section)
    assert {name: value for name, value, _ in rows} == figures(bare)
    assert {name: other or value for name, value, other in rows} == figures(with_tokens)
    keys = re.findall(r"(?m)^\| \| the same with (.+?) \| ([\d,]+) \|", section)
    assert f": {'; '.join(f'{rate} with {key}' for key, rate in keys)}\n" in bare
    assert re.search(r"\d+ MiB", bare)[0] in section.replace(",", "")


def test_the_readme_has_the_collectors_of_the_recommended_topology():
    ec2, servers = map(yaml.safe_load, (first_show_page.EC2, first_show_page.SERVERS))
    tuning = {"collector_connections", "collector_spool_budget_mb", "hdfs_namenode_handlers"}
    assert not tuning & {*ec2["settings"], *servers["settings"]}
    del ec2["operators"]
    [need] = crowds.of_shows(parse(yaml.safe_dump(ec2), "t.yml")).values()
    assert needed_hosts.collectors_by_show(load("production")) == {"quiz": need.warm.collectors}
    readme = " ".join((REPO / "README.md").read_text().split())
    assert f"**{need.warm.collectors} collectors**" in readme


def test_the_manual_shows_what_show_capacity_prints(capsys):
    [command] = block_with("docs/run/first-show.md", "show capacity")
    assert _run(command.split()[1:], Console()) == 0
    assert_shown("docs/run/first-show.md", capsys.readouterr().out, "show quiz needs")


def test_the_manual_s_command_prints_the_readme_s_number_of_collectors(capsys):
    [command] = block_with("docs/run/first-show.md", "show capacity")
    assert _run(command.split()[1:], Console()) == 0
    collectors = re.search(r"a warm crowd.*?: (\d+) collectors", capsys.readouterr().out)[1]
    assert f"**{collectors} collectors**" in (REPO / "README.md").read_text()


def test_the_readme_has_the_costs_of_the_recommended_topology():
    ec2 = yaml.safe_load(first_show_page.EC2)
    del ec2["operators"]
    [price] = re.findall(r"at (\S+) US dollars", (REPO / "README.md").read_text())
    costs = estimate(parse(yaml.safe_dump(ec2), "t.yml"), {}, NOW)
    assert f"show quiz: about {price} more" in "".join(costs.text_lines())
    assert costs.to_json()["idle_per_hour"] * 24 * 30 > 1000
    assert f"reservation at {costs.to_json()['reservations']['quiz']['cost']}." in (REPO / "README.md").read_text()


@pytest.mark.parametrize(
    ("show", "needed"),
    [
        ({}, 42),
        ({"connecting": "5s"}, 141),
        ({"phones": None}, 42),
        ({"phones": None, "batch": 20}, 3),
        ({"phones": 80_000}, 12),
        ({"phones": 10**6, "updates": 10**8, "batch": 10}, 120),
    ],
)
def test_the_calendar_and_its_alert_follow_the_measured_rates_without_any_setting(show, needed):
    topology = production(**show)
    assert ec2_schedule.actions(topology.cloud, topology.scaling_collectors, NOW)[0].min_size == needed
    assert showtimes(topology)["shows"][0]["collectors"] == needed


def collector_settings(topology):
    [node] = (node for node in host_groups.nodes_and_models(topology) if "collector" in node.groups)
    return from_data(Collector, Inventory(topology, {}, "", ()).settings(node))


@pytest.mark.parametrize(
    ("stated", "memory_mb", "held"),
    [(None, 384, 2000), (None, 1024, 14_000), (None, 1929, 36_000), (None, 65_536, 36_000), (5000, 4096, 5000)],
)
def test_hosts_and_calendar_have_the_connections_that_fit_into_the_memory(stated, memory_mb, held):
    topology = production(stated, memory_mb)
    settings = collector_settings(topology)
    assert settings.connections == topology.cloud.sizing.connections == held
    assert settings.workers * settings.worker_connections * 15 / 16 > held


def test_spool_and_workers_follow_the_instance_unless_they_are_stated():
    text = PRODUCTION.replace("spool_gb: 20", "spool_gb: 100").replace(
        "cores: 2\n    memory_mb: 4096", "cores: 8\n    memory_mb: 4096"
    )
    for stated, budget_mb, workers in (
        ("", 85_000, 8),
        ("collector_spool_budget_mb: 900, collector_workers: 3", 900, 3),
    ):
        topology = parse(f"{text}settings: {{{stated}}}", "t.yml")
        settings = collector_settings(topology)
        assert (settings.spool_budget_mb, settings.workers, topology.sizing.cores) == (budget_mb, workers, workers)


@pytest.mark.parametrize(("printed", "budget_mb"), [("", 4096), ("20000", 4096), ("32768", 8192), ("500000\n", 65_536)])
def test_a_server_s_spool_takes_up_to_a_quarter_of_its_disk(printed, budget_mb):
    assert collector_defaults.budget_on_disk_mb(Collector.spool_budget_mb, printed) == budget_mb


def test_the_disk_is_measured_before_the_spool_exists(tmp_path):
    command = collector_defaults.disk_size_command(f"{tmp_path}/not yet/spool")
    printed = subprocess.check_output(command, shell=True, text=True)
    assert int(printed) == pytest.approx(shutil.disk_usage(tmp_path).total / 2**20, rel=0.01)


def test_the_pages_of_the_app_may_send_events():
    text = f"{PRODUCTION}  web: {{roles: [app/web], size: c6i.large, cores: 2, memory_mb: 4096, min: 1, max: 3}}\n"
    text += "app: {name: page, source: page, names: [play.example.org]}\n"
    text += "settings: {collector_certificate: given, collector_origins: ['https://www.example.org']}"
    topology, both = parse(text, "t.yml"), ("https://www.example.org", "https://play.example.org")
    assert collector_settings(topology).origins == declared_by(topology).origins == both


@pytest.mark.parametrize(
    ("keys", "warning"),
    [
        ({"connections": 36_000, "memory_mb": 1024}, r"36,000, but a collector has 1024 of the \d+ MiB"),
        ({"connections": 55_001}, "AWS's balancer holds about 55,000"),
    ],
)
def test_plan_and_show_ready_name_the_limit(keys, warning):
    topology = production(**keys)
    for text in (capacity_line(topology), "\n".join(plan_warnings(topology))):
        assert re.search(f"warning: .*{warning}", text)


def test_numbers_at_the_limits_get_no_warning():
    for topology in (production(55_000), production(36_000, 2048), production(memory_mb=512)):
        assert connection_limits.warnings(topology) == []


@pytest.mark.parametrize(("role", "warning"), [("zookeeper", "JVMs take the memory"), ("balancer", "holds 24,000")])
def test_other_roles_limit_the_connections(role, warning):
    text = "{name: t, provider: nspawn, image: trixie, shows: [quiz], partial: true, "
    text += f"groups: {{edge: {{roles: [collector, {role}], count: 1, memory_mb: 4096}}}}, "
    [line] = connection_limits.warnings(parse(text + "settings: {collector_connections: 36000}}", "t.yml"))
    assert warning in line


def test_processes_are_limited_by_the_users_open_files():
    topology = as_processes(replace(load("demo"), settings={"collector_connections": 10**12}))
    [line] = unapplied_settings.as_processes(topology)
    assert "collector_connections needs" in line


@pytest.mark.parametrize("written", ["-1", "36,000", "36.000", "36k", "yes"])
def test_anything_but_a_whole_number_is_refused_with_an_example(written):
    with pytest.raises(UsageError, match=r"t.yml:\d+:\d+: collector_connections: .* for example 36000"):
        parse(f"{PRODUCTION}settings:\n  collector_connections: {written}\n", "t.yml")


@pytest.mark.parametrize(
    ("settings", "limits"),
    [
        ({}, (16_384, 65_536)),
        ({"worker_connections": 512, "open_files": 600}, (512, 600)),
        ({"connections": 36_000}, (19_880, 65_536)),  # within the 20,000 open files of a container
        ({"connections": 36_000, "worker_connections": 30_000}, (30_000, 65_536)),
        ({"connections": 90_000, "workers": 0}, (97_387, 97_487)),
    ],
)
def test_the_limits_of_nginx_are_raised_and_never_lowered(settings, limits):
    collector = Collector(**settings)
    assert (collector.worker_connections, collector.open_files) == limits


@pytest.mark.parametrize("connections", [HELD_CONNECTIONS, HELD_CONNECTIONS + 1])
def test_plan_and_show_capacity_warn_of_an_untested_number(connections, capsys):
    assert _run(["show", "capacity", "--collector-connections", str(connections)], Console()) == 0
    for text in (capsys.readouterr().out, "\n".join(plan_warnings(production(connections)))):
        assert ("has been tested with 36,000" in text) == (connections > HELD_CONNECTIONS)
