"""`up` keeps new instances from outvoting the only ZooKeeper, with the policies of the operator and the instances."""

import pytest

from primetime.core import notices
from primetime.core.messages.progress import SILENT
from primetime.inventory.records import cluster_record
from primetime.providers.base import UpOptions
from primetime.providers.ec2 import up_down
from primetime.providers.ec2.hosts import health
from primetime.providers.ec2.hosts.node_checks import PASSED
from primetime.providers.ec2.provider import Ec2Provider
from primetime.providers.ec2.resources.lookup import find
from primetime.topology.ec2 import names as ec2_names
from tests.support.aws.account import ADMINISTRATOR, OPERATOR, TEXT
from tests.support.aws.answers import Answers

pytestmark = pytest.mark.release

ONE = TEXT + "  quorum: {roles: [zookeeper], size: m6i.large, cores: 2, memory_mb: 8192, count: 1, disk_gb: 20}\n"
THREE = TEXT + ONE.removeprefix(TEXT).replace("count: 1", "count: 3")


class Change:
    lacks_commit = ""
    renew = recheck = record_commit = staticmethod(lambda: None)


def report_success(account, topology):
    services = account.as_user(ADMINISTRATOR)
    (log := account.folder / "log").write_text(PASSED)
    services.keep(topology.name, ec2_names.log("quorum", find(services, topology.name)["node", "quorum-1"].id), log)


def test_up_records_the_data_before_it_launches_the_majority_and_does_not_wait_for_it(account, monkeypatch):
    report_success(account, account.up(ONE))
    topology, sent_notices = account.declare(THREE), []
    monkeypatch.setattr(health, "_find_problems", Answers(AssertionError("it waits for what needs a converge")))
    monkeypatch.setattr(health, "BEFORE_S", 0)
    with notices.copied_to(sent_notices.append):
        created = Ec2Provider(topology).up(UpOptions(yes=True), Change(), SILENT)
    assert created.changed and created.serving is None
    assert [text for text in sent_notices if "quorum-2, quorum-3" in text and topology.command("converge") in text]
    account.as_instance(topology, "quorum")
    assert cluster_record.read(topology, cluster_record.ZOOKEEPER)
    assert account.authority.refused == []


def test_only_a_member_that_may_have_served_counts_also_for_a_stack(account):
    account.up(ONE)
    topology = account.declare(THREE)
    for is_recorded in (False, True):
        up_down.prepare(account.as_user(OPERATOR), topology, lambda _: None)
        assert bool(cluster_record.read(topology, cluster_record.ZOOKEEPER)) == is_recorded
        report_success(account, topology)
