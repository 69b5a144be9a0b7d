"""The steps of a trial. One that fails raises PrimetimeError. One that lacks evidence returns a sentence about that."""

import hashlib
import json
import re
from collections import Counter
from collections.abc import Callable
from datetime import timedelta
from typing import Any, NamedTuple

from primetime.core.errors import PrimetimeError
from primetime.drivers.aws.autoscaling_types import ScheduledAction
from primetime.drivers.aws.tags import OWNER
from primetime.project.aws_trial import declaration, operator_role
from primetime.project.aws_trial.declaration import SHOW, Crowd
from primetime.project.aws_trial.trial import Trial
from primetime.providers.ec2.hosts import health, live
from primetime.providers.ec2.hosts.ssh import Machine
from primetime.providers.ec2.resources.lookup import find
from primetime.providers.ec2.scaling import change_freeze, launch_times
from primetime.rolespec.settings import value
from primetime.topology.ec2 import names as ec2_names

SETTLED_S = 900.0
LEAD_BEGINS_IN = timedelta(minutes=3)  # `up` itself carries out an action that is nearly due
_FETCH = """
import contextlib, sys, urllib.request
for url in sys.argv[1:]:
    with contextlib.suppress(OSError):
        print(urllib.request.build_opener(urllib.request.ProxyHandler({})).open(url, timeout=30).read().decode())
"""
_COMMITS = "primetime_collector_commit_seconds"
_METRIC = re.compile(rf"^({_COMMITS}_(?:sum|count)|node_ethtool_\w+_allowance_exceeded)(?:{{.*}})? (\S+)$", re.M)


def _require(condition: object, problem: str) -> None:
    if not condition:
        raise PrimetimeError(problem)


def grant_policy(trial: Trial) -> None:
    trial.declare()
    code, text = trial.execute(["export", "iam-policy", "--account", trial.services.account.number], {})
    _require(code == 0, "export iam-policy failed")
    operator_role.create(trial.services, trial.name, json.loads(text), trial.expires, trial.progress)
    # Without the resources: a digest with the account's twelve digits would give them away.
    actions = [[statement.get("Sid", ""), statement["Action"]] for statement in json.loads(text)["Statement"]]
    trial.measured["policy_sha256"] = hashlib.sha256(json.dumps(actions).encode()).hexdigest()
    trial.run("plan")


def store_certificate(trial: Trial) -> None:
    if "dns" in trial.data:
        trial.run("certificate", "renew")
    else:
        (trial.project / "chain.pem").write_text("".join(declaration.long_certificate(declaration.HOST_NAME)))
        trial.run("certificate", "set", "chain.pem")


def create_cluster(trial: Trial) -> None:
    """This machine cannot change its address, so the hosts boot with somebody else's."""
    trial.declare(controllers=[declaration.NOBODY])
    trial.run("up", "--yes", "--no-wait")
    trial.services.scaling.ex_put_scheduled_action(
        trial.group, ScheduledAction(ec2_names.EXPIRY_ACTION, 0, 0, 0, trial.expires)
    )
    health.wait_until_healthy(trial.services, trial.topology, trial.progress)


def change_controllers(trial: Trial) -> None:
    trial.declare()
    _require(trial.run("up", "--yes")["probes"], "up has sent no probe event")
    trial.run("verify")
    trial.run("exec", "--node", "all", "--", "systemctl", "is-active", declaration.TIMER)
    remaining = trial.run("plan")["steps"]
    _require(not remaining, f"plan still has steps after up: {'; '.join(remaining)}")


def send_crowd(trial: Trial, crowd: Crowd | None = None) -> str:
    crowd = crowd or trial.scale.crowd
    before = _counters(trial)
    certificate = _rehearse(
        trial,
        *("--show", SHOW, "--updates", crowd.phones, "--connections", crowd.phones, "--batch", 1, "--wait", "10m"),
        *("--generators", crowd.generators, "--ahead", f"{crowd.ahead_s}s", "--in", f"{crowd.within_s}s"),
    )
    grown = {name: number - before.get(name, 0) for name, number in _counters(trial).items()}
    seconds, commits = (grown.pop(f"{_COMMITS}_{part}", 0) for part in ("sum", "count"))
    dropped = {name.removeprefix("node_ethtool_"): int(number) for name, number in grown.items()}
    trial.measured |= {"sync_ms": round(1000 * seconds / commits, 2) if commits else None, "allowances": dropped}
    reasons = certificate["verdict"]["reasons"]
    _require(certificate["verdict"]["outcome"] != "failed", f"rehearse: {', '.join(reasons)}")
    _require(not any(dropped.values()), f"EC2 has dropped or delayed packets: {dropped}")
    return "; ".join([*reasons, *([] if dropped else ["the collectors have no counters of EC2's allowances"])])


def _rehearse(trial: Trial, *words: object) -> dict[str, Any]:
    certificate = trial.run("rehearse", *words, accept=(0, 3))
    trial.rehearsals[certificate["run"]] = certificate
    return certificate


def _counters(trial: Trial) -> dict[str, float]:
    """The sums of all collectors' counters of syncs and exceeded allowances."""
    ports = value("collector", "metrics_port", {}), value("base_exporter", "port", {})
    urls = " ".join(f"http://$1:{port}/metrics" for port in ports)
    script = f"set -- $(hostname -I); python3 -c '{_FETCH}' {urls} | grep -e {_COMMITS} -e allowance"
    sums: dict[str, float] = {}
    for result in trial.run("exec", "--role", "collector", "--", script)["results"]:
        for name, number in _METRIC.findall(result["stdout"]):
            sums[name] = sums.get(name, 0) + float(number) * len(result["nodes"])
    return sums


def begin_show(trial: Trial) -> str:
    trial.data["shows"][-1] |= declaration.show_times(LEAD_BEGINS_IN)
    trial.declare()
    trial.run("up", "--yes", "--no-wait", "--during-show")
    actions = trial.services.scaling.ex_list_scheduled_actions(trial.group).values()
    _await_collectors(trial)
    unknown = send_crowd(trial, trial.scale.crowd_on_air) if trial.scale.crowd_on_air else ""
    is_scheduled = any(action.min_size == trial.scale.collectors for action in actions)
    return unknown if is_scheduled else "up took so long that it may have started the collectors itself"


def _await_collectors(trial: Trial, lost: str = "") -> None:
    services = trial.services
    topology = trial.topology
    wanted = trial.scale.collectors
    group = find(services, trial.name)["group", "collector"]

    def lacking() -> str:
        healthy = len((health.healthy_targets(services, group) or set()) - {lost})
        return "" if healthy >= wanted else f"the balancer has {healthy} of {wanted} healthy collectors"

    try:
        trial.wait_while(lacking, health.healthy_s(topology))
    finally:
        trial.measured["launch_seconds"] = sorted(map(round, launch_times.of_collectors(services, topology).seconds))


def _machines(trial: Trial, group: str) -> list[Machine]:
    return [machine for machine in live.machines(trial.services, trial.topology) if machine.group == group]


def lose_member(trial: Trial) -> None:
    members = _machines(trial, "collector")
    in_zone = Counter(member.zone for member in members)
    lost = max(members, key=lambda member: in_zone[member.zone])  # a volume can only be adopted in its zone
    trial.run("exec", "--node", lost.name, "--", "systemctl", "stop", "primetime-shipper")
    connections = 20 * len(members)  # so that the balancer gives some to each
    sent = _rehearse(
        trial, "--show", SHOW, "--updates", 100 * connections, "--connections", connections, "--wait", "30s"
    )
    trial.services.ec2.connection.invoke("TerminateInstances", InstanceIds=[lost.id])
    _require(sent["missing"], "the terminated member had no unshipped events")
    _await_collectors(trial, lost.id)

    def reason_to_wait() -> str:
        volumes = {volume.id for volume in trial.services.volumes.list_volumes({OWNER: trial.name})}
        return "the spool of the terminated member is not adopted and deleted" if lost.spool in volumes else ""

    trial.wait_while(reason_to_wait, SETTLED_S)
    verdict = _rehearse(trial, "--check", sent["run"])["verdict"]
    _require(verdict["outcome"] != "failed", f"rehearse --check: {', '.join(verdict['reasons'])}")


def park_and_wake(trial: Trial) -> None:
    """Parking is refused on air, so the show is cancelled first."""
    show = trial.data["shows"][-1]
    show["skip"] = [show["start"].split()[0]]
    trial.declare()
    trial.run("up", "--yes", "--during-show")

    def reason_to_wait() -> str:
        members = trial.services.scaling.list_auto_scale_group_members(trial.group)
        if any(member.state != "InService" for member in members):
            return "the show's collectors are still leaving"
        return "the guards keep their freeze" if change_freeze.frozen_groups(trial.services, trial.topology) else ""

    trial.wait_while(reason_to_wait, SETTLED_S)
    trial.declare(parked=True)
    try:
        trial.run("up", "--yes")
    finally:
        trial.declare()
    running = ", ".join(machine.name for machine in live.machines(trial.services, trial.topology))
    _require(not running, f"the parked cluster still runs {running}")
    _require(trial.run("up", "--yes")["probes"], "waking has sent no probe event")


def restart_store(trial: Trial) -> None:
    park_and_wake(trial)
    services = trial.services
    store = _machines(trial, "store")[-1]

    def failing() -> str:
        try:
            trial.run("verify", "--node", store.name)
        except PrimetimeError as error:
            return error.message
        return ""

    trial.wait_while(failing, SETTLED_S)
    region = services.ec2.region_name
    place = f"s3://{ec2_names.bucket(trial.name, region, services.account)}/backup"
    saved = trial.run("backup", "--to", place, "--region", region)["events"]
    stored = sum(certificate["acked"] + certificate["unacked_stored"] for certificate in trial.rehearsals.values())
    _require(stored and saved == stored, f"the backup has {saved:,} of {stored:,} events")
    verdict = trial.run("ledger", "--every-id")["verdict"]
    _require(verdict["outcome"] == "proved", f"ledger: {', '.join(verdict['reasons'])}")


def delete_cluster(trial: Trial) -> None:
    def reason_to_wait() -> str:
        members = trial.services.scaling.list_auto_scale_group_members(trial.group)
        return "a guard protects its collector" if any(member.protected for member in members) else ""

    trial.wait_while(reason_to_wait, SETTLED_S)
    trial.run("down", "--yes", "--purge", "--during-show")


class TrialStep(NamedTuple):
    """`needs` names the step that must not have failed."""

    name: str
    claim: str
    run: Callable[[Trial], str | None]
    needs: str = ""


STEPS = (
    TrialStep("plan", "the quotas fit, and a role with the printed policy can plan", grant_policy),
    TrialStep("certificate", "a chain of realistic size is stored", store_certificate, "plan"),
    TrialStep("up", "all hosts configure themselves", create_cluster, "certificate"),
    TrialStep(
        "address", "from a new address, the probe arrives, verify passes and no step remains", change_controllers, "up"
    ),
    TrialStep("crowd", "idle connections each carry an event, and EC2 drops no packet", send_crowd, "address"),
    TrialStep("show", "the calendar starts the show's collectors, and all are healthy", begin_show, "address"),
    TrialStep(
        "member", "a member is lost on air and replaced, and its unshipped events are stored", lose_member, "show"
    ),
    TrialStep(
        "store",
        "the cluster parks and wakes, a store passes verify, and backup and ledger have all events",
        restart_store,
        "address",
    ),
    TrialStep("down", "down leaves nothing with the topology's tag", delete_cluster, "up"),
)
