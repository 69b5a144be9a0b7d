"""`up`, `status` and `show ready` when EC2 refuses or retires fixed hosts, or a volume was deleted."""

from datetime import UTC, datetime
from types import SimpleNamespace

import pytest

from primetime.core import notices
from primetime.core.messages.progress import SILENT
from primetime.drivers.aws.errors import NoCapacity
from primetime.providers.base import UpOptions
from primetime.providers.ec2 import up_down
from primetime.providers.ec2.provider import Ec2Provider
from primetime.providers.ec2.resources.lookup import find
from primetime.shows.ready import from_outside
from primetime.shows.ready.result import Warned
from primetime.topology import parse
from primetime.workflows.guards.changing import changing
from tests.support.aws import guarded
from tests.support.aws.answers import Answers
from tests.support.aws.behaviours import behaving
from tests.support.aws.model import answer_problems
from tests.support.aws.show_day import EVENING, lose, quiet
from tests.support.aws.topologies import QUIET
from tests.support.aws.wire import ec2_error

pytestmark = pytest.mark.release


@pytest.fixture
def services(aws):
    up_down.up(services := up_down.services(EVENING), EVENING, quiet, wait=False)
    return services


def test_a_show_is_moved_and_status_lists_the_survivors(aws, services):
    found, sent_notices = find(services, "evening"), []
    aws.behaviours = behaving("token-of-terminated")
    lose(services, found["node", "cache-1"].id)
    services.ec2.connection.invoke("StopInstances", InstanceIds=[found["node", "cache-2"].id])
    aws.answers["RunInstances"] = lambda _: (500, ec2_error("InsufficientInstanceCapacity").encode())
    services.ec2.connection.budget_s = 0.1
    moved = parse(QUIET.replace("20:35", "18:35"), "t.yml")
    provider = guarded.provider(services, moved)
    with (
        notices.copied_to(sent_notices.append),
        pytest.raises(NoCapacity),
        changing(provider, "up") as change,
        change.applying(),
    ):
        change.record_commit = (record := Answers(None))
        provider.up(UpOptions(yes=True), change, SILENT)
    assert len(record.calls) == 1
    assert {step.resource.name for step in up_down.make_plan(services, moved).plan.steps} == {"cache-1"}
    assert "skipped, because they depend on a failed step: attachment cache-1, protection cache-1" in sent_notices

    status = Ec2Provider(moved).status(lambda _: None)
    assert (list(status.inventory.down), len(status.inventory.located), status.is_complete) == (["cache-1"], 3, False)
    assert any(line.startswith("node cache-1 does not exist") for line in status.lines)
    del aws.answers["RunInstances"]
    assert up_down.up(services, moved, quiet, wait=False) == 3


def test_a_deleted_volume_is_created_again(aws, services):
    aws.behaviours = behaving("token-of-deleted-volume")
    for _ in range(2):
        volume = find(services, "evening")["disk", "cache-1"].extra
        services.volumes.detach_volume(volume.id, volume.instance)
        services.volumes.destroy_volume(volume.id)
        assert (
            "the data disk of cache-1 is not attached"
            in Ec2Provider(EVENING).status(lambda _: None).details["lacking"][0]
        )
        assert up_down.up(services, EVENING, quiet, wait=False) == 2
    assert aws.behaviours.met and up_down.make_plan(services, EVENING).clear


def test_only_open_events_of_own_hosts_before_the_shows_end_are_named(aws, services):
    own = find(services, "evening")["node", "cache-1"].id
    items = "".join(
        f"<item><instanceId>{instance}</instanceId><eventsSet><item><code>instance-stop</code><description>{text}"
        f"</description><notBefore>2030-01-0{day}T10:00:00.000Z</notBefore></item></eventsSet></item>"
        for instance, text, day in ((own, "x", 1), (own, "[Completed] x", 2), ("i-other", "x", 3), (own, "x", 9))
    )
    answer = "<{0}><instanceStatusSet>{1}</instanceStatusSet></{0}>".format("DescribeInstanceStatusResponse", items)
    assert answer_problems("ec2", "DescribeInstanceStatus", answer) == []
    assert Ec2Provider(EVENING).account.announced_outages(None) == []
    aws.answers["DescribeInstanceStatus"] = lambda _: (200, answer.encode())
    [outage] = Ec2Provider(EVENING).account.announced_outages(datetime(2030, 1, 5, tzinfo=UTC))
    assert outage.message == "AWS has announced instance-stop for cache-1 from 2030-01-01 10:00 UTC"
    occasion = SimpleNamespace(broadcast=None, require_shippers=lambda: None)
    run = from_outside._Run(EVENING, occasion, quiet, 0, "quiz")
    run._inventory_or_error = SimpleNamespace(down={}, fixed=EVENING.nodes)
    with pytest.raises(Warned, match="2 hosts answer; warning: AWS has announced instance-stop"):
        run._hosts(SimpleNamespace(prometheus=None))
