"""Creates and revokes the tokens with which graphics read secret counts."""

from __future__ import annotations

from primetime.inventory.model import Inventory
from primetime.shows.polls import cluster_stores, read_tokens
from primetime.shows.polls.cluster_stores import LONG_TIMEOUT_S
from primetime.topology.shows import series
from primetime.workflows.guards.changing import changing


def create_token(inventory: Inventory, show: str) -> str:
    """A token that reads the polls of a show, or of all broadcasts of a series."""
    series.require_show(inventory.topology, show)
    with changing(inventory.topology, "poll token"), cluster_stores.loaded(inventory, show, LONG_TIMEOUT_S) as stores:
        return read_tokens.create(stores)


def revoke_tokens(inventory: Inventory, show: str) -> int:
    """Revoke the read tokens that were created for this name, and return their number."""
    with changing(inventory.topology, "poll token"), cluster_stores.loaded(inventory, show, LONG_TIMEOUT_S) as stores:
        if not stores.records:
            series.require_show(inventory.topology, show)
        try:
            return read_tokens.revoke_all(stores)
        finally:  # also while HBase is lost, which a restore will follow
            read_tokens.keep_out_of_restores(inventory.topology, stores)
