"""Brings the cluster's state to servers that are new or were down, so that no single server or laptop is needed."""

from __future__ import annotations

from primetime.core.hosts import host_knowledge
from primetime.drivers.ssh import history
from primetime.drivers.ssh.site import share_records
from primetime.inventory.records import app_release
from primetime.topology import Topology
from primetime.topology.secrets import topology as secrets
from primetime.topology.secrets.on_servers import ServerStore


def share(topology: Topology) -> None:
    """Copy records, secrets, history and releases. Call it under the lock."""
    store = secrets.store(topology)
    assert isinstance(store, ServerStore)
    host_knowledge.forget()  # some records are written without the lock
    servers = store.site.survey()
    share_records(servers)
    store.share()
    history.share([each for each in servers if each.keeps_state])
    if topology.app:
        app_release.share(topology)
