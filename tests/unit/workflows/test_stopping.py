"""`down --keep-data` is for clusters on this machine, and leads on elsewhere."""

import pytest

from primetime.core.errors import UsageError
from primetime.topology import load
from primetime.workflows.guards.policy import Overrides
from primetime.workflows.lifecycle import stopping


def test_on_ec2_the_refusal_leads_to_parking():
    with pytest.raises(UsageError, match="park it instead: add parked: true to production"):
        stopping.plan_stop(load("production"), take_over=False, overrides=Overrides())
