"""Finds the cluster that `down` or a demo's timer deletes, even if its topology file is gone."""

from __future__ import annotations

import os
from contextlib import suppress

from primetime.core.errors import UsageError
from primetime.core.paths import process_folder
from primetime.drivers.nspawn import leftovers
from primetime.drivers.nspawn.state import NETWORK_NAME
from primetime.drivers.vagrant import containers
from primetime.inventory.cluster_identity import ClusterIdentity
from primetime.inventory.providers import remembered
from primetime.providers.base import provider_for
from primetime.providers.doctor import fallback, host
from primetime.providers.local import ownership
from primetime.topology import Topology, load, path_of


def find_by_name(named: str) -> Topology:
    """The topology for `-t`, or else the local cluster of this name. UsageError while its file is invalid."""
    if NETWORK_NAME.fullmatch(named) and not os.path.lexists(path_of(named)) and _exists_locally(named):
        return _with_own_file(_without_file(named, remembered(named) or "nspawn"))
    return fallback.for_deletion(load(named))


def find_by_identity(identity: ClusterIdentity) -> Topology:
    """The topology of a local cluster. Its file can add protections, but cannot select another cluster."""
    topology = _without_file(identity.name, identity.provider)
    with suppress(UsageError):
        return _with_own_file(topology)
    return topology


def _exists_locally(name: str) -> bool:
    if process_folder(name).is_dir():
        return True
    return not host.why_no_hosts() and name in {*leftovers.networks(), *containers.topologies()}


def _without_file(name: str, provider: str) -> Topology:
    return Topology(name, provider, image="", shows=(), nodes=(), given=name)


def _with_own_file(cluster: Topology) -> Topology:
    """The topology in the file that created the cluster, if that file still describes it."""
    if not (file := ownership.owner_file(cluster)):
        return cluster
    declared = load(file)
    is_same_kind = type(provider_for(declared)) is type(provider_for(cluster))
    return declared if declared.name == cluster.name and is_same_kind else cluster
