"""Deletes a local demo whose time has passed: `python -m primetime.workflows.demo.expiry IDENTITY`."""

from __future__ import annotations

import sys

from primetime.core import notices
from primetime.core.errors import PrimetimeError
from primetime.core.guards.refusals import DataProtected, OtherCluster
from primetime.inventory.cluster_identity import ClusterIdentity
from primetime.inventory.only_copies import OnlyCopyAtRisk
from primetime.workflows.lifecycle.cluster_lookup import find_by_identity
from primetime.workflows.lifecycle.down import delete_identified

RETRY, GIVE_UP = 1, 3


def expire(identity: ClusterIdentity) -> int:
    """Run `down` for exactly this cluster, and return an exit code."""
    try:
        deleted = delete_identified(find_by_identity(identity), identity)
    except PrimetimeError as error:
        notices.send(f"{identity.name} was not deleted: {error}")
        return GIVE_UP if isinstance(error, DataProtected | OnlyCopyAtRisk | OtherCluster) else RETRY
    notices.send("\n".join(deleted.lines))
    return GIVE_UP if deleted.left else 0


if __name__ == "__main__":
    notices.listen(lambda text: print(text, file=sys.stderr))
    sys.exit(expire(ClusterIdentity.decode(sys.argv[1])))
