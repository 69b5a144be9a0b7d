"""On EC2, new instances apply the checkout by themselves, so `up` records their settings for `plan`."""

import pytest

from primetime.providers.base import UpOptions
from primetime.workflows.lifecycle.plan import plan
from primetime.workflows.lifecycle.up import up
from tests.support.aws.account import TEXT, StrictAccount, account

__all__ = ["account"]
pytestmark = pytest.mark.release


def test_a_setting_differs_also_after_an_up_that_has_replaced_no_instance(account: StrictAccount) -> None:
    topology = account.declare(TEXT)
    up(topology, UpOptions(yes=True, wait=False))
    assert plan(topology).lines[-1] == "no changes"
    edited = account.declare(TEXT + "settings: {base_journal_burst: 7}\n")
    up(edited, UpOptions(yes=True, wait=False))
    [difference] = plan(edited).details["unapplied"]["differences"]
    assert (difference["name"], difference["change"]) == ("base_journal_burst", "default -> 7")
    assert {node.name for node in edited.nodes} <= set(difference["hosts"])
