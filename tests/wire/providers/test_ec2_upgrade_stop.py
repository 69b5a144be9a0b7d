"""`up` on EC2 reads from the cluster's bucket which release has converged its hosts, and stops before 0.12.0."""

import pytest

from primetime.core.errors import PrimetimeError
from primetime.inventory.records import converge_record, upgrade_stop
from primetime.providers.base import UpOptions
from primetime.providers.ec2.resources.lookup import find
from primetime.workflows.lifecycle.up import up
from tests.support.aws.account import OPERATOR, TEXT

pytestmark = pytest.mark.release


def test_up_changes_a_cluster_only_after_the_stop_has_converged_it(account):
    account.up()
    changed = account.declare(TEXT.replace("max: 4", "max: 5"))

    def up_after(version):
        converge_record.note_converged(changed, {"master-1": {f"{converge_record.PROGRAM} primetime": version}})
        up(changed, UpOptions(yes=True, wait=False))

    def most_collectors():
        return find(account.as_user(OPERATOR), changed.name)["group", "collector"].values["max"]

    with pytest.raises(PrimetimeError, match=rf"(?s)master-1 .* primetime 0\.11\.0.*revision {upgrade_stop.REVISION}"):
        up_after("0.11.0")
    assert most_collectors() == 4
    up_after(upgrade_stop.VERSION)
    assert most_collectors() == 5
