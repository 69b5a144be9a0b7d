"""The commands with AWS's documented behaviours that moto lacks: each one alone, then all at random."""

import contextlib
import random
from datetime import UTC, datetime, timedelta
from typing import Any

import pytest

from primetime.core import notices
from primetime.core.errors import PrimetimeError
from primetime.drivers.aws.parameters import tagged
from primetime.providers.ec2 import up_down
from primetime.providers.ec2.boot import golden_images
from primetime.providers.ec2.losses import find_losses
from primetime.providers.ec2.resources.apply import Builder
from primetime.providers.ec2.resources.existing import Aws
from primetime.providers.ec2.resources.lookup import find
from primetime.providers.ec2.resources.resource import Resource, Step, owner_tags
from primetime.topology import parse
from tests.support import seeds
from tests.support.aws.behaviours import Behaviours, Rule, behaving, names
from tests.support.aws.moto_server import Moto
from tests.support.aws.proxy import Proxy
from tests.support.aws.realistic import RARE
from tests.support.aws.retrying import all_resources, until_done
from tests.support.aws.show_day import EVENING, Crash, crashing, lose, quiet
from tests.support.aws.topologies import QUIET

pytestmark = pytest.mark.release


def services() -> Aws:
    return up_down.services(EVENING)


def up(**more: Any) -> int:
    return up_down.up(services(), EVENING, quiet, **more)


def test_up_and_down_tolerate_every_delay_and_leave_nothing_behind(aws: Proxy, moto: Moto) -> None:
    """Of what was just made, of names that are not free yet, of machines that do not run yet; beside others' things."""
    empty = all_resources(moto.url)
    chosen = set(names()) - RARE
    aws.behaviours = behaving(*chosen)
    for _ in range(2):  # the second time names were in use before
        up()
        assert up_down.make_plan(services(), EVENING).clear
        up_down.down(services(), EVENING.name, quiet)
        assert up_down.remaining(services(), EVENING.name)[0] == []
    assert all_resources(moto.url) == empty
    assert aws.behaviours.met == chosen - {"token-of-terminated"}


def test_an_account_that_may_not_create_balancers_starts_no_host(aws: Proxy, moto: Moto) -> None:
    message = "This AWS account currently does not support creating load balancers."
    aws.behaviours = Behaviours([Rule("new account", ("CreateLoadBalancer",), "OperationNotPermitted", message)])
    with pytest.raises(PrimetimeError, match="open a case with AWS Support to have load balancers allowed"):
        up()
    assert all_resources(moto.url)["instances"] == 0


def test_a_failed_first_up_says_that_its_hosts_cost_money(aws: Proxy) -> None:
    aws.behaviours = Behaviours([Rule("quota", ("CreateLoadBalancer",), "TooManyLoadBalancers")])
    sent: list[str] = []
    notices.listen(sent.append)
    with pytest.raises(PrimetimeError, match="Service Quotas"):
        up()
    assert sent[-1].startswith("the hosts that were started cost money")


def test_a_lost_node_is_replaced_although_ec2_still_knows_its_client_token(aws: Proxy) -> None:
    up()
    before = find(services(), EVENING.name)
    lose(services(), before["node", "cache-1"].id)
    aws.behaviours = behaving("token-of-terminated", "forgotten-machines")
    up()
    aws.behaviours = behaving()
    after = find(services(), EVENING.name)
    assert after["node", "cache-1"].id != before["node", "cache-1"].id
    assert after["disk", "cache-1"].id == before["disk", "cache-1"].id  # with what it stored
    assert after["attachment", "cache-1"].extra.instance == after["node", "cache-1"].id


def test_a_node_that_terminated_after_its_launch_is_reported_with_ec2_s_reason(aws: Proxy) -> None:
    up()
    lose(services(), find(services(), EVENING.name)["node", "cache-2"].id)
    with pytest.raises(PrimetimeError, match=r"node cache-2 \(i-\w+\) was terminated: .*Client.UserInitiatedShutdown"):
        up_down.wait_until_healthy(services(), EVENING, quiet)


def test_a_scheduled_time_that_passes_while_up_works_is_carried_out_at_once(aws: Proxy) -> None:
    up()
    found = find(services(), EVENING.name)
    for late in (timedelta(seconds=-5), timedelta(minutes=5)):  # by this clock, and by AWS's alone
        aws.behaviours = behaving("past-start")
        size = 4 if late.total_seconds() < 0 else 5
        values = {"min": size, "desired": size, "start": datetime.now(UTC) + late}
        builder = Builder(services(), EVENING, found, quiet)
        builder.take(Step("make", Resource("action", f"collector/show-{size}", values)))
        [group] = services().scaling.list_auto_scale_groups(["evening-collector"])
        assert (group.min_size, group.desired) == (size, size)


def test_a_network_that_was_created_twice_exists_once_in_the_end(
    aws: Proxy,
    moto: Moto,
) -> None:
    others = all_resources(moto.url)["networks"]
    marks = tagged("vpc", owner_tags(EVENING, "evening"))
    services().ec2.connection.invoke("CreateVpc", CidrBlock="10.40.0.0/20", **marks)  # by an `up` that died then
    aws.behaviours = behaving("new-resource-unseen")
    for rule in aws.behaviours.rules:
        rule.after = ""
    up()
    assert all_resources(moto.url)["networks"] == others + 2
    assert [step.verb for step in up_down.make_plan(services(), EVENING).plan.steps] == ["remove"]
    up()
    assert all_resources(moto.url)["networks"] == others + 1


def test_down_waits_for_a_snapshot_that_its_image_still_uses(aws: Proxy) -> None:
    ec2 = services().ec2.connection
    zone = "eu-central-1a"
    volume = ec2.invoke("CreateVolume", AvailabilityZone=zone, Size=1)["VolumeId"]
    marks = [{"ResourceType": "snapshot", "Tags": [{"Key": "primetime:topology", "Value": "evening"}]}]
    ec2.invoke("CreateSnapshot", VolumeId=volume, TagSpecifications=marks)
    aws.behaviours = behaving("snapshot-in-use")
    golden_images.remove_snapshots(services(), "evening")
    assert golden_images.list_snapshots(services(), "evening") == []


def test_down_first_names_stored_data(aws: Proxy) -> None:
    up()
    found = find(services(), EVENING.name)
    losses = find_losses(EVENING, found)
    assert [each.rpartition(": ")[2] for each in losses.stored] == ["everything that redis stored"] * 2
    assert "2 nodes" in losses.others and "2 members" in losses.others
    without = parse(QUIET.replace(", disk_gb: 20", ""), "t.yml")
    bare = {key: thing for key, thing in found.items() if thing.kind not in ("disk", "attachment")}
    assert "on its root disk" in find_losses(without, bare).stored[0]


@pytest.mark.parametrize("seed", seeds.fixed_and_new([1], 1))
def test_with_all_behaviours_and_interruptions_at_random_the_result_matches_the_declaration(
    seed: int,
    aws: Proxy,
    moto: Moto,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    chance = random.Random(seed)
    empty = all_resources(moto.url)
    chosen = set(names()) - RARE
    for verb in (lambda services: up_down.up(services, EVENING, quiet), lambda services: down(services)):
        for _ in range(3):
            aws.behaviours = behaving(*chosen, chance=chance, share=0.5)
            with monkeypatch.context() as patched, contextlib.suppress(Crash, PrimetimeError):
                crashing(patched, chance.randrange(20, 120), chance.random() < 0.5)
                verb(services())
        aws.behaviours = behaving(*chosen, chance=chance, share=0.5)
        until_done(verb)
    assert all_resources(moto.url) == empty


def down(aws: Aws) -> None:
    up_down.down(aws, EVENING.name, quiet)
