"""From `init --ec2` to the topology of docs/run/first-show.md by changes to the running cluster, a show, and `down`.

The tests type the commands of that page and of docs/hosts/ec2.md, with exactly the exported policy, and depend on their
order. Instead of waiting, they start the timers' jobs. A collector dies while it drains, and another one is rolled. At
the end, the show is moved and overruns, and the cluster parks and wakes.
"""

import json
import re
import sys
from collections import Counter
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime, timedelta

import pytest

from primetime.core.paths import REPO
from primetime.drivers.aws.drain_hook import DRAIN
from tests.support import counter_role
from tests.support.checkouts import requirement_of_checkout
from tests.support.docs.documented import block_with
from tests.support.docs.first_show_page import APPLY, PAGE
from tests.support.first_show.ec2_team import AUDIENCE, DOMAIN, Team, ec2_team, run_with_mirrors, shrink
from tests.support.first_show.steps import CLOSE, OPEN, POLLS, PROJECT, RESULT, SHOW, SITE, editing, move_show
from tests.support.simulated_ec2.account import FILL_CACHE
from tests.support.simulated_ec2.network import BALANCER
from tests.support.waiting import CLUSTER_S, LostEvent, wait_for

pytestmark = [pytest.mark.release, pytest.mark.needs("node"), pytest.mark.random_order(disabled=True)]

REHEARSED = 10_000
SPOOL = "/var/spool/primetime"
REACHES = "timeout 3 bash -c '</dev/tcp/{}/{}' 2>/dev/null && echo open || echo closed"
ON_AIR = "primetime up --yes --during-show"
STARTS = "systemctl show -P InvocationID primetime-{collector,shipper,guard,redis,hbase-regionserver,prometheus}"
FETCH = """python3 -c 'import urllib.request as r; print(r.urlopen("{}").read().decode())'"""
AGENT = """from pyinfra.operations import files

files.put(name="Configure the agent", src="files/agent.conf", dest="/etc/agent.conf")
"""


@pytest.fixture(scope="module")
def team(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Team]:
    with ec2_team(tmp_path_factory.mktemp("t")) as made:
        yield made


def ports(team: Team, *ways: tuple[str, int]) -> list[str]:
    return team.first.run(*(REACHES.format(*way) for way in ways)).split()


def run_job(team: Team, node: str, job: str) -> str:
    """Start a job as its timer does, and return its log."""
    log = f"journalctl --sync; journalctl -q -o cat -u primetime-{job}"
    output = team.aws.shell(team.aws.node(node).id, f"systemctl start primetime-{job} && echo done; {log}")
    assert output.startswith("done"), output
    return output


def fill_cache(team: Team) -> None:
    run_with_mirrors(team.first, f"PYTHONPATH={REPO} {sys.executable} -BPc '{FILL_CACHE}'")


def test_the_topology_of_init_runs_with_a_role_of_the_team(team: Team) -> None:
    team.type("init")
    assert team.line("cd") == f"cd {PROJECT}"
    team.first.exported.update([team.line("export PRIMETIME").removeprefix("export ").split("=")])
    counter_role.add(team.first.project)
    team.first.run("git init --quiet -b main", "primetime init --ci github")
    (team.first.project / "ci" / "requirements.txt").write_text(f"{requirement_of_checkout()}\n")
    with editing(team.first) as topology:
        shrink(topology)
        topology["groups"]["collector"]["roles"].append("counter")
    fill_cache(team)
    team.grant_policy()
    assert "AWS will refuse" not in team.type("plan")
    assert re.search(r"sent to http://\S+ was read back from HBase", team.type("up"))
    assert team.first.json("primetime up --yes")["changed"] == 0
    team.type("status")
    assert team.result("converge")["changes"] == []
    assert team.result("verify")["failed"] == []
    store = team.aws.node("store-1")
    assert ports(team, (store.public_ip, 22), (store.public_ip, 9090), (store.private_ip, 22)) == [
        "open",
        "closed",
        "closed",
    ]
    sent = team.first.json(f"{team.line('rehearse')} --show {SHOW}")
    assert (sent["acked"], sent["stored"], sent["missing"]) == (REHEARSED, REHEARSED, 0)


def test_the_commands_of_the_page_harden_the_running_cluster(team: Team) -> None:
    instances = set(team.aws.hosts)
    with editing(team.first) as topology:
        topology |= team.topology()
        topology["groups"]["collector"]["roles"].append("counter")
    fill_cache(team)
    team.grant_policy()
    assert team.line("certificate set") in APPLY
    output = team.type_with_secrets(APPLY)
    assert "to install it on the collectors, run primetime up" in output
    assert "the collectors still have the earlier configuration" in output
    assert f"phones connect to https://{SITE}\n" in output
    team.publish_site()
    [member] = team.aws.members()
    plain = [(SITE, 80), (SITE, 8080), (team.aws.ec2.get_instance(member).public_ip, 8080)]
    assert ports(team, (SITE, 443), *plain) == ["open", "closed", "closed", "closed"]
    assert set(team.aws.hosts) == instances


def test_the_generated_pipeline_applies_a_setting_and_a_further_role(team: Team) -> None:
    for name, text in {"roles/agent/deploy.py": AGENT, "files/agent.conf": "studio = 7\n"}.items():
        (team.first.project / name).parent.mkdir()
        (team.first.project / name).write_text(text)
    with editing(team.first) as topology:
        topology["settings"]["collector_origins"].append(f"https://play.{DOMAIN}")
        topology["groups"]["collector"]["roles"].append("agent")
    assert "Configure the agent" in team.run_github_job("plan")
    assert re.search(r"sent to https://\S+ was read back from HBase", team.run_github_job("apply"))
    planned = team.first.run("primetime plan")
    assert "no changes" in planned and "still lacks" not in planned


def test_the_checks_of_the_page_end_with_a_go(team: Team) -> None:
    run_job(team, "store-1", "backup")
    *checks, restore, ready = (
        line.partition("#")[0].replace("4e4", str(AUDIENCE)) for line in block_with(PAGE, "show ready")
    )
    for line in checks:
        team.first.run(line)
    run_with_mirrors(team.first, restore)
    run_job(team, "store-1", "backup")  # the monitoring learns of the restore test from its next run
    team.type("show calendar")
    result = team.first.json(ready)
    assert [line["check"] for line in result["checks"] if not line["applies"]] == ["web", "app"]
    [launch] = [line for line in result["checks"] if line["applies"] and line["state"] != "passed"]
    assert result["go"] and launch["check"] == "launch" and "scale collector 2" in launch["next_step"]
    assert team.channels.texts("pagerduty", "This is a trial by first@")


def test_the_timer_sends_a_go_through_the_public_name(team: Team) -> None:
    watch, config = team.aws.node("watch-1").id, "/etc/primetime/ready/config.json"
    changes = {"/etc/hosts": f"$a {BALANCER} {SITE}", config: r's/"before_s": *[0-9]*/"before_s": 400000/'}
    team.aws.shell(watch, "; ".join(f"sed -i.before '{edit}' {file}" for file, edit in changes.items()))
    try:
        log = run_job(team, "watch-1", "ready")
    finally:
        team.aws.shell(watch, "; ".join(f"mv {file}.before {file}" for file in changes))
    assert re.search(f"passed: burst: .*https://{SITE}", log) and "failed: " not in log, log
    wait_for(lambda: team.channels.texts("slack", f"Go for {SHOW}"), "the go at Slack", CLUSTER_S)
    assert team.channels.got["heartbeat"] and team.channels.refused == []


def test_a_second_collector_configures_itself(team: Team) -> None:
    [old] = team.aws.members()
    team.first.run(team.line("scale collector 3").replace("3", "2"))
    assert len(team.aws.members().keys() - {old}) == 1


def test_the_new_member_equals_the_changed_one(team: Team) -> None:
    assert [team.aws.shell(member, "cat /etc/agent.conf").strip() for member in team.aws.members()] == [
        "studio = 7"
    ] * 2
    checks = team.first.json(f"primetime show ready {SHOW} --no-trial")["checks"]  # with drift and launch
    assert [line["check"] for line in checks if line["state"] != "passed"] == ["alert", "web", "app"]


def test_the_guards_keep_both_collectors_for_an_open_poll(team: Team) -> None:
    team.first.run(f"{OPEN} --keep-votes")  # the show is days away
    team.vote(100)
    for member in team.aws.members():
        team.aws.shell(member, f"""grep -rqa '"poll":"final"' {SPOOL}""")
    wait_for(lambda: team.vote(10) or all(team.aws.members().values()), "both collectors are protected", CLUSTER_S)
    with ThreadPoolExecutor(1) as pool:
        scaling = pool.submit(team.first.run, team.line("scale collector 2").replace("2", "1 --during-show"))
        wait_for(lambda: team.vote(10) or scaling.done(), "scale has ended", CLUSTER_S)
    assert "1 further host stays" in scaling.result()


def test_a_collector_dies_while_it_drains_and_the_other_adopts_its_spool(team: Team) -> None:
    """The account's administrator lets the newer one go. Its shipper is stopped, so that its drain has a middle."""
    aws = team.aws
    staying, dying = aws.members()
    aws.shell(dying, "systemctl stop primetime-shipper")
    first = len(team.votes)
    team.vote(100)
    spool = aws.shell(dying, f"cd {SPOOL}; cat $(cat spool.ulid)* | tr -cd '[:print:]'")
    assert any(vote["user"] in spool for vote in team.votes[first:]), "no vote waits in its spool"
    team.lift_protection(dying)
    wait_for(lambda: dying in aws.hooks.heartbeats, "it asks for time", CLUSTER_S)
    wait_for(lambda: "draining" in aws.shell(dying, "ls /run/primetime-collector").split(), "it drains", CLUSTER_S)
    team.vote(50)
    assert team.count_spools() == 2 and (dying, DRAIN.name, "CONTINUE") not in aws.hooks.completed
    aws.driver.ex_kill(aws.hosts[dying])
    aws.hooks.die(team.group()["AutoScalingGroupName"], dying)
    team.vote(50)
    wait_for(lambda: team.count_spools() == 1, "its spool is shipped and deleted", 2 * CLUSTER_S, LostEvent)
    assert aws.shell(staying, f"ls {SPOOL}-adopted") == ""


def test_the_final_result_has_every_vote(team: Team) -> None:
    team.first.run(CLOSE)
    result = team.first.json(RESULT)
    counted = Counter(vote["choice"] for vote in team.votes if vote["has_token"])
    assert (result["final"], result["votes"], result["unverified"]) == (True, counted, len(team.votes) // 10)
    recount = team.first.run("cd notary", *block_with(POLLS, "recount.sql"))
    assert recount.splitlines()[-2:] == [f"{choice}|{votes}" for choice, votes in counted.most_common()]


def test_the_morning_after_has_the_events_from_before_and_after_the_changes(team: Team) -> None:
    assert team.result("ledger")["problems"] == []
    team.type("show report")
    assert "Nothing is missing" in (team.first.project / "quiz.html").read_text()
    events = REHEARSED + len(team.votes)
    assert (team.result("archive")["events"], team.result("backup")["events"]) == (events, events + AUDIENCE)


def test_a_roll_under_traffic_drains_the_old_member_and_refuses_no_event(team: Team) -> None:
    [old] = team.aws.members()
    team.aws.wait_for_guards()
    _, answers = team.run_under_traffic("primetime roll collector --yes")
    assert all(answers) and (old, DRAIN.name, "CONTINUE") in team.aws.hooks.completed
    wait_for(lambda: len(team.aws.members()) == team.count_spools() == 1, "its spool is deleted", CLUSTER_S)
    wait_for(lambda: team.ids <= team.stored_ids(), "every acknowledged id is stored", CLUSTER_S, error=LostEvent)


def test_a_show_that_is_moved_forward_gets_its_collectors_without_a_restart(team: Team) -> None:
    team.ids |= team.stored_ids()
    started = {host: team.aws.shell(host, STARTS) for host in team.aws.hosts}
    with editing(team.first) as topology:
        move_show(topology, timedelta(minutes=10))
    [show] = team.first.json("primetime show calendar")["shows"]
    output, answers = team.run_under_traffic(ON_AIR)
    assert "follow the new schedule" in output and "untried bundle" not in output
    assert all(answers) and len(team.aws.members()) == show["collectors"] > 1
    assert {host: team.aws.shell(host, STARTS) for host in started} == started
    assert (
        team.first.json("primetime plan")["steps"] == team.first.json("primetime converge --dry-run")["changes"] == []
    )


def test_parking_is_refused_on_air(team: Team) -> None:
    with editing(team.first) as topology:
        topology["parked"] = True
    assert team.first.json(ON_AIR, code=1)["error"]["code"] == "on_air"
    with editing(team.first) as topology:
        del topology["parked"]
    assert team.send()


def test_a_frozen_show_keeps_its_collectors_beyond_its_overrun(team: Team) -> None:
    """Only AWS's clock can be advanced. For the commands, the show moves into the past instead."""
    members = set(team.aws.members())
    team.first.run("primetime show freeze")
    team.aws.hooks.time_is(datetime.now(UTC) + timedelta(hours=3))
    with editing(team.first) as topology:
        move_show(topology, -timedelta(hours=3))
    _, answers = team.run_under_traffic(ON_AIR)
    assert all(answers) and (set(team.aws.members()), team.group()["DesiredCapacity"]) == (members, len(members))
    team.first.run("primetime show freeze --end")
    wait_for(lambda: team.send() and len(team.aws.members()) == 1, "the show's collectors have left", 2 * CLUSTER_S)
    for member in members - team.aws.members().keys():
        assert (member, DRAIN.name, "CONTINUE") in team.aws.hooks.completed
    wait_for(lambda: team.count_spools() == 1, "their spools are deleted", CLUSTER_S)


def test_parking_is_refused_while_an_event_is_not_stored(team: Team) -> None:
    [member] = team.aws.members()
    with editing(team.first) as topology:
        move_show(topology, timedelta(days=60))
        topology["parked"] = True
    team.aws.shell(member, "systemctl stop primetime-shipper")
    try:
        assert team.send()
        wait_for(lambda: team.aws.members()[member], "its guard finds the events late", CLUSTER_S)
        assert "events are not stored yet" in team.first.run("primetime up --yes", code=3)
        assert team.send()
    finally:
        team.aws.shell(member, "systemctl start primetime-shipper")
    wait_for(lambda: team.ids <= team.stored_ids(), "the events are stored", CLUSTER_S, error=LostEvent)


def test_the_cluster_parks_under_traffic_with_its_data_protected(team: Team) -> None:
    backups = len(team.first.json("primetime backup list", code=None)["backups"])
    team.first.run("primetime plan --save ../parking.json")
    output, answers = team.run_under_traffic("primetime up --plan ../parking.json --yes")
    assert answers[0] and not answers[-1] and "warning: the" not in output
    assert f"the next show is {SHOW}" in output and "nothing wakes" in output and "the heartbeat" in output
    wait_for(lambda: set(team.aws.hosts) == team.aws.stopped, "no host runs", CLUSTER_S)
    assert (team.aws.members(), len(team.aws.stopped)) == ({}, 2)
    assert len(team.first.json("primetime backup list")["backups"]) > backups and "took a backup" in output
    assert "is parked" in team.first.run("primetime status", code=3)
    assert "no changes" in team.first.run("primetime plan")


def test_the_cluster_wakes_at_new_addresses_with_every_id(team: Team) -> None:
    [config] = team.first.home.glob("**/ec2/tv-production/ssh_config")
    old_addresses = config.read_text().split()
    with editing(team.first) as topology:
        del topology["parked"]
    output = team.first.run("primetime up --yes")
    assert "is awake" in output and "was read back from HBase" in output and "warning: the" not in output
    assert team.send() and team.aws.node("store-1").public_ip not in old_addresses
    wait_for(lambda: team.ids <= team.stored_ids(), "every acknowledged id is stored", CLUSTER_S, error=LostEvent)
    assert team.first.json("primetime ledger --every-id")["verdict"]["outcome"] == "proved"
    assert team.first.json("primetime plan")["steps"] == []
    assert team.first.json("primetime verify")["failed"] == []
    watch = team.aws.node("watch-1")
    silences = team.aws.shell(watch.id, FETCH.format(f"http://{watch.private_ip}:9093/api/v2/silences"))
    assert {silence["status"]["state"] for silence in json.loads(silences)} == {"expired"}


def test_down_needs_the_protection_lifted_and_leaves_only_the_backups(team: Team) -> None:
    down = team.line("down")
    assert "has protect_data" in team.first.run(down, code=1)
    with editing(team.first) as topology:
        del topology["protect_data"]
    assert "protect_data" in team.first.run(down, code=1)
    team.first.run("primetime up --yes")
    team.aws.wait_for_guards()
    output = team.first.run(f"{down} --purge")  # of the secrets that the team has set
    assert "destroys disk vol-" in output and "0 resources left, 0.00/h" in output
    wait_for(lambda: not team.aws.hosts, "all hosts have ended", CLUSTER_S)
    team.first.run("primetime backup check")
    assert team.aws.authority.refused == []


def test_every_command_of_the_pages_was_typed(team: Team) -> None:
    assert team.untyped == []
