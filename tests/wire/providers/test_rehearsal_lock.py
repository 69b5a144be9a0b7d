"""A rehearsal on EC2 has a lock of its own, with an operator who has only the exported policy."""

import socket
import time

import pytest

from primetime.core.errors import PrimetimeError
from primetime.providers.ec2 import lock, up_down
from primetime.workflows.ec2.scaling_groups import scale
from tests.support.aws import guarded
from tests.support.aws.account import OPERATOR, StrictAccount


def test_a_rehearsal_admits_scale_but_neither_down_nor_another_rehearsal(
    account: StrictAccount,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    topology = account.up()
    services = account.as_user(OPERATOR)
    with lock.locked(services.ec2, topology.name, "rehearse", kind=lock.REHEARSAL), monkeypatch.context() as elsewhere:
        elsewhere.setattr(socket, "gethostname", lambda: "another-laptop")
        scale(guarded.provider(services, topology), "collector", 3, wait=False)
        with pytest.raises(PrimetimeError, match=r"down cannot start: `rehearse` .* by "):
            up_down.down(services, topology.name, lambda _: None)
        with pytest.raises(PrimetimeError, match=r"rehearse cannot start: `rehearse` .* by "):
            lock.locked(services.ec2, topology.name, "rehearse", kind=lock.REHEARSAL).__enter__()
    assert len(services.scaling.list_auto_scale_group_members("evening-collector")) == 3


def test_down_removes_the_lock_of_a_killed_rehearsal(account: StrictAccount) -> None:
    topology = account.up()
    services = account.as_user(OPERATOR)
    lock._acquire(services.ec2, topology.name, "rehearse", time.time, lock.REHEARSAL)
    up_down.down(services, topology.name, lambda _: None, leave_spools=True)
    assert services.ec2.ex_list_launch_templates() == []
