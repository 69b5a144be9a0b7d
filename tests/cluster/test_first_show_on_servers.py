"""The topology of docs/hosts/servers-production.md, from `init` to its removal, as a team would run it.

The tests type the commands of the manual and of primetime's messages, and depend on their order. Instead of waiting,
they move the show's start and start the timers' jobs.
"""

import gzip
import json
import re
import shlex
from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import replace
from datetime import timedelta
from functools import partial
from itertools import chain

import pytest

from primetime.drivers.ssh.on_server import STATE
from tests.support.docs.documented import block_with, typed
from tests.support.docs.first_show_page import APPLY, PAGE, SERVERS_PAGE
from tests.support.first_show.data_centre import BALANCER
from tests.support.first_show.servers_team import (
    ADDRESSES,
    MASTERS,
    MEMORY_MB,
    NAME,
    Team,
    can_log_in,
    own_commands,
    servers_team,
    shrink,
    workstation,
)
from tests.support.first_show.steps import (
    CLOSE,
    OPEN,
    POLL,
    POLLS,
    PROJECT,
    RESULT,
    SHOW,
    SITE,
    editing,
    move_show,
    remove_log_settings,
)
from tests.support.hbase.tools import type_tools
from tests.support.monitoring.incidents import SILENT, has_replica, primary
from tests.support.monitoring.on_call import Incident, handle, require_every_vote
from tests.support.waiting import CLUSTER_S, LostEvent, wait_for, wait_for_recovery
from tests.support.workstation import Workstation

pytestmark = [pytest.mark.release, pytest.mark.random_order(disabled=True)]

SERVERS, SECURITY = "docs/hosts/servers.md", "docs/run/security.md"
DOCTOR, PLAN, BUCKET_KEYS, LOG_KEYS = own_commands(SERVERS_PAGE, "primetime doctor")
KEEP, SET_KEPT, *RECOVERY = (block.commands for block in typed("docs/repair/total-loss.md"))
STOPPED, ABANDONED, REPLACED = "master-1", "collector-3", "store-1"
REMAINING = [node for node in ADDRESSES if node != ABANDONED]
KEYS = "~ops/.ssh/authorized_keys"
PACKAGE_USER = re.compile(
    "^(prometheus|systemd-journal-remote):| /etc/(passwd|group|g?shadow)$"
)  # Debian keeps them after a purge


@pytest.fixture(scope="module")
def team(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Team]:
    with servers_team(tmp_path_factory.mktemp("t")) as made:
        yield made


def stored_voters(operator: Workstation) -> list[str]:
    lines = operator.run(f"primetime events {SHOW}", code=None).splitlines()
    return sorted(json.loads(line)["user"] for line in lines if line.startswith("{"))


def wait_until_stored(team: Team) -> None:
    voters = sorted(vote["user"] for vote in team.votes)
    wait_for(
        lambda: stored_voters(team.second) == voters, "every acknowledged vote is stored", 2 * CLUSTER_S, LostEvent
    )


def wait_until_exact(team: Team) -> None:
    """The ledger finds each id, and Redis has counted each event once."""
    for line in ("ledger --every-id", "ledger reconcile"):

        def is_proved(line: str = line) -> bool:
            return team.second.json(f"primetime {line}", code=None).get("verdict", {}).get("outcome") == "proved"

        wait_for(is_proved, f"the verdict of {line} is proved", CLUSTER_S, LostEvent)


def hosts_that_admit(operator: Workstation) -> list[str]:
    return [node for node in REMAINING if can_log_in(operator, node)]


def run_job(team: Team, node: str, job: str) -> str:
    """Start a job as its timer does, and return its log."""
    log = f"journalctl --sync; journalctl -q -o cat -u primetime-{job}"
    return team.console(node, f"systemctl start primetime-{job} || failed=1; {log}; exit ${{failed:-0}}")


def type_with_safe(team: Team, operator: Workstation, lines: Sequence[str]) -> None:
    operator.run(*(line.replace("/media/safe", str(team.safe)) for line in lines))


def test_a_new_project_with_the_topology_passes_the_checks(team: Team) -> None:
    team.first.run(f"primetime init {PROJECT}", f"git init --quiet {PROJECT}")
    with editing(team.first) as topology:
        topology |= team.topology()
    team.first.run("primetime check")
    assert "still lacks" not in team.first.run(DOCTOR, PLAN)


def test_the_commands_of_the_page_create_the_cluster(team: Team) -> None:
    team.type_with_secrets(team.first, [BUCKET_KEYS, LOG_KEYS, *APPLY])


def test_a_host_takes_the_first_backup_with_the_keys_of_the_topology(team: Team) -> None:
    run_job(team, "master-2", "backup")
    assert team.first.json("primetime backup list")["backups"]


def test_a_log_file_of_a_collector_reaches_the_archive(team: Team) -> None:
    record, file = "2027-03-06 failed\n  at checkout", "/var/log/shop/web.log"
    team.console("collector-1", f"mkdir -m 755 /var/log/shop; install -m 640 -g adm /dev/null {file}")
    team.console("collector-1", f"echo '{record}' >>{file}; mv {file} {file}.1")
    wait_for(lambda: "at checkout" in team.first.run("primetime logs --unit shop"), "the log store has the record")
    team.console("collector-1", "rm -r /var/log/shop")
    run_job(team, "watch-1", "logs-archive")
    s3, bucket = team.centre.s3.client(), {"Bucket": "company-backups"}
    files = s3.list_objects_v2(**bucket, Prefix="archive/logs/host=collector-1/")["Contents"]
    lines = b"".join(gzip.decompress(s3.get_object(**bucket, Key=each["Key"])["Body"].read()) for each in files)
    assert [entry["MESSAGE"] for entry in map(json.loads, lines.splitlines()) if "PRIMETIME_FILE" in entry] == [record]


def test_the_checks_of_the_page_end_with_a_go(team: Team) -> None:
    *checks, ready = own_commands(PAGE, "show ready")
    for line in checks:
        team.first.run(line)
    assert list((team.first.home / ".primetime" / "drill").glob(f"{NAME}*")) == []
    run_job(team, "master-2", "backup")  # from its next run, the hosts know of the restore test
    result = team.first.json(ready)
    assert (
        result["go"]
        and {line["check"] for line in result["checks"] if line["applies"] and line["state"] != "passed"} == set()
    )
    assert team.centre.channels.texts("pagerduty", "This is a trial by first@")


def test_the_usual_tools_work_on_the_hosts_of_the_store(team: Team) -> None:
    def on(node: str, line: str) -> str:
        return team.first.run(f"primetime ssh {node} -- {line}")

    type_tools(partial(on, "store-2"), partial(on, "master-2"))


def test_it_is_no_go_while_the_public_port_is_closed(team: Team) -> None:
    team.centre.console(BALANCER, "systemctl stop haproxy")
    try:
        result = team.first.json(f"primetime show ready {SHOW} --no-trial", code=3)
    finally:
        team.centre.console(BALANCER, "systemctl start haproxy")
    failed = {line["check"]: line["detail"] for line in result["checks"] if line["state"] == "failed"}
    assert SITE in failed["burst"] and set(failed) <= {"burst", "certificate", "name", "origins"}


def test_a_second_operator_needs_only_a_clone_and_a_listed_key(team: Team) -> None:
    assert not can_log_in(team.second, STOPPED)
    with editing(team.first) as topology:
        topology["operators"]["second"] = team.second.key
        move_show(topology, timedelta(minutes=29))
    assert "is on air" in team.first.run("primetime roll --yes", code=1)
    team.first.run("primetime converge")
    team.second.run(f"git clone --quiet {team.first.project}")
    assert team.second.json("primetime converge")["changes"] == []
    team.second.run("primetime backup check")


def test_the_timer_sends_a_go_through_the_public_address(team: Team) -> None:
    log = run_job(team, "watch-1", "ready")
    assert re.search(f"passed: burst: .*{SITE}", log) and "failed: " not in log, log
    wait_for(lambda: team.centre.channels.texts("slack", f"Go for {SHOW}"), "the go at Slack", CLUSTER_S)
    assert team.centre.channels.texts("pagerduty", "Go for") == []
    assert team.centre.channels.got["heartbeat"] and team.centre.channels.refused == []


@pytest.mark.parametrize("incident", SILENT, ids=lambda incident: incident.name)
def test_the_message_and_the_manual_end_an_incident_on_air(team: Team, incident: Incident) -> None:
    with team.voting() as site:
        if "VotesNotAccepted" in incident.alerts:
            site.phones.pause_s = 0.05  # no poll is open yet, and in a break only many refusals page
        handle(site, incident)


def test_votes_are_stored_while_a_host_is_lost_on_air(team: Team) -> None:
    team.second.run(f"{OPEN} --keep-votes")  # the show is in its lead time
    team.vote(60)
    team.centre.cut_power(ADDRESSES[STOPPED])
    team.vote(60)
    wait_until_stored(team)
    team.second.run("primetime backup")


def test_the_runbook_of_the_alert_brings_the_host_back(team: Team) -> None:
    def is_paged() -> bool:
        return any(STOPPED in text for text in team.centre.channels.texts("pagerduty", "runbooks/TargetDown.md"))

    wait_for(is_paged, "the alert", CLUSTER_S)
    status, verify = block_with("docs/runbooks/TargetDown.md", "primetime verify")
    for line in (status, "primetime plan"):
        advice = team.second.run(line, code=3)
        assert (
            f"switch on or restart {STOPPED}" in advice
            and "primetime up" not in advice
            and "ssh needs a key" not in advice
        )
    team.centre.switch_on(ADDRESSES[STOPPED])
    team.vote(60)

    def is_repaired() -> bool:
        return not team.second.json(f"{verify} --node {STOPPED}", code=None).get("failed", True)

    wait_for(is_repaired, "its services are back", 2 * CLUSTER_S)
    team.second.run(status)


def test_the_result_is_exact_and_becomes_final_when_a_lost_collector_is_given_up(team: Team) -> None:
    wait_until_stored(team)
    team.centre.cut_power(ADDRESSES[ABANDONED])
    team.vote(60)
    team.second.run(CLOSE)
    wait_until_stored(team)
    provisional = team.second.json(f"primetime poll result {SHOW} {POLL}", code=None)
    assert not provisional["final"] and ABANDONED in str(provisional["verdict"])

    with editing(team.second) as topology:
        topology["groups"]["collector"]["hosts"].pop()
    assert ABANDONED in team.second.run("primetime ledger accept --yes")
    assert not team.second.json(RESULT, code=3)["final"]
    result = team.second.json(f"{RESULT} --as-counted", code=3)  # the collector's votes may be missing
    counted = Counter(vote["choice"] for vote in team.votes if vote["has_token"])
    assert (result["final"], result["votes"], result["unverified"]) == (True, counted, len(team.votes) // 10)
    team.result = result
    recount = team.second.run("cd notary", *block_with(POLLS, "recount.sql"))
    assert recount.splitlines()[-2:] == [f"{choice}|{votes}" for choice, votes in counted.most_common()]


def test_the_advised_command_abandons_the_collector_with_the_protection_on(team: Team) -> None:
    refusal = team.second.run("primetime converge --during-show", code=3)
    [advised] = re.findall(r"primetime down .*--purge[ a-z-]*$", refusal, re.MULTILINE)
    assert advised in team.second.run(advised.replace(ABANDONED, "collector-2") + " --yes", code=3)
    team.second.run(f"{advised} --yes")
    with editing(team.second) as topology:
        move_show(topology, timedelta(hours=-3))
    team.second.run("primetime up --during-show")


def test_the_active_namenode_the_primary_redis_and_a_regionserver_fail_over_in_one_burst(team: Team) -> None:
    """The first two are cut off, and so go on running. They have shared a host since the other one lost its power."""
    [cut] = set(MASTERS) - {STOPPED}
    regions, killed = max((team.count_regions(node), node) for node in ADDRESSES if node.startswith("store-"))
    with team.voting() as site:
        if primary(site) != cut:
            team.console(STOPPED, "systemctl stop primetime-redis")
            primary(replace(site, redis_hosts=[cut]))
            team.console(STOPPED, "systemctl start primetime-redis")
        wait_for(lambda: has_replica(site), "the replica follows", CLUSTER_S)
        assert regions and primary(site) == cut
        assert team.namenodes(*MASTERS) == {cut: "active", STOPPED: "standby"}
        with team.burst(), team.centre.cut_cable(ADDRESSES[cut]):
            team.console(killed, "systemctl kill --kill-whom=all -s KILL primetime-hbase-regionserver")
            wait_for_recovery(lambda: team.namenodes(STOPPED)[STOPPED] == "active", "the other NameNode is active", 60)
            primary(replace(site, redis_hosts=[STOPPED]))  # waits until it has taken over
            require_every_vote(site)
        swapped = {cut: "standby", STOPPED: "active"}
        wait_for(lambda: team.namenodes(*MASTERS) == swapped, "one active NameNode", CLUSTER_S)
        assert primary(site) == STOPPED
        wait_for(lambda: has_replica(site), "the old primary follows the new one", CLUSTER_S)
    wait_until_exact(team)


def test_a_revoked_operator_can_log_in_nowhere(team: Team) -> None:
    assert can_log_in(team.first, REPLACED)
    with editing(team.second) as topology:
        del topology["operators"]["first"]
    assert "first can still log in" in team.second.run(f"primetime converge --node {REPLACED} --role base", code=1)
    for node in REMAINING:
        team.console(node, f"sed -i '\\|^{team.first.key}$|d' {KEYS}")
    rotate, converge = block_with(SECURITY, "secret rotate --all")
    team.second.run(rotate, "primetime secret rotate --key")
    assert team.second.json("primetime ledger reconcile")["different"] == 0
    with team.voting():
        team.second.run(converge)
    assert hosts_that_admit(team.first) == []


def test_a_server_from_the_old_image_joins_only_without_the_revoked_key(team: Team) -> None:
    with team.burst():
        team.centre.destroy(ADDRESSES[REPLACED])
    team.centre.add(ADDRESSES[REPLACED], MEMORY_MB["store"])
    team.bare[REPLACED] = team.centre.state(ADDRESSES[REPLACED])
    team.console(REPLACED, f"echo '{team.second.key}' >>{KEYS}")
    for operator in (team.first, team.second):
        team.trust(operator, REPLACED)
    assert can_log_in(team.first, REPLACED)
    up, *others = block_with(SERVERS, "primetime ledger")
    assert "revoked" in team.second.run(up, code=3)
    team.console(REPLACED, f"test ! -e {STATE}/secrets")

    team.console(REPLACED, f"sed -i '\\|^{team.first.key}$|d' {KEYS}")
    with team.voting():
        for line in (up, *others):
            team.second.run(line)
    assert hosts_that_admit(team.first) == []
    wait_until_stored(team)
    wait_until_exact(team)


def test_the_servers_are_given_back_only_without_the_protection(team: Team) -> None:
    team.second.run("primetime backup", f"primetime forget {shlex.quote(team.votes.pop(0)['user'])} --yes")
    type_with_safe(team, team.second, KEEP)
    [purge] = own_commands(SERVERS, "racks --purge")
    assert "has protect_data" in team.second.run(purge, code=1)
    with editing(team.second) as topology:
        del topology["protect_data"]
    team.second.run("primetime up --yes")
    team.second.run(purge)
    for node in REMAINING:
        differences = team.centre.state(ADDRESSES[node]) ^ team.bare[node]
        assert [line for line in differences if not PACKAGE_USER.search(line)] == [], node
    assert hosts_that_admit(team.first) == []
    assert hosts_that_admit(team.second) == REMAINING  # an added key stays if it is the last


def test_a_new_laptop_restores_the_votes_and_their_result_into_an_empty_store(team: Team) -> None:
    """The new cluster has four of the purged servers, and a warehouse as in the manual."""
    laptop = workstation(team.centre.folder / "third")
    laptop.run(f"git clone --quiet {team.second.project}")
    for node in (nodes := ("collector-1", "master-1", "store-1", "watch-1")):
        team.console(node, f"echo '{laptop.key}' >>{KEYS}")
    team.trust(laptop, *nodes)
    with editing(laptop) as topology:
        topology |= {"operators": {"third": laptop.key}, "protect_data": True}
        shrink(topology["groups"])
        remove_log_settings(topology)
    assert "secret set backup_aws_keys" in laptop.run("primetime backup key", code=None)
    team.type_with_secrets(laptop, [BUCKET_KEYS])
    assert "copy it to" in laptop.run("primetime backup key", code=None)
    type_with_safe(team, laptop, SET_KEPT)
    laptop.exported["PRIMETIME_BACKUP_KEY"] = (team.safe / "backup.key").read_text().strip()  # the block has set it
    for line in chain.from_iterable(RECOVERY):
        laptop.run(line)

    assert stored_voters(laptop) == sorted(vote["user"] for vote in team.votes)
    laptop.run(f"primetime warehouse check {SHOW}")
    assert "1 spool was given up" in laptop.run("primetime ledger")
    result = laptop.json(f"primetime poll result {SHOW} {POLL}", code=3)
    assert all(result[key] == team.result[key] for key in ("final", "votes", "ballots_sha256"))
