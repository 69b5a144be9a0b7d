"""Passes a loaded topology to roles, checks and child processes, so that none of them reads its file again."""

from __future__ import annotations

import base64
import pickle
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from functools import wraps
from typing import TypeVar, cast

from primetime.core.paths import project, using_project
from primetime.topology import Topology, on_first_load, pinned_topologies

Workflow = TypeVar("Workflow", bound=Callable[..., object])

EXPECTED_CLUSTER = "PRIMETIME_EXPECTED_CLUSTER"  # a ClusterIdentity: the child command refuses any other cluster


def encode(topology: Topology) -> str:
    """One line of ASCII for `decode`. Send it through a pipe or a private file: settings may be confidential."""
    return base64.b64encode(pickle.dumps(topology)).decode()


def decode(text: str) -> Topology:
    """The topology that the parent process has encoded. The text must be trusted, because it is a pickle."""
    return cast("Topology", pickle.loads(base64.b64decode(text)))


@contextmanager
def pinned(topology: Topology) -> Iterator[Topology]:
    """Use the topology's project during the block, and make `load(topology.file)` return this value, in all threads."""
    key = object()
    with using_project(topology.project or project()):
        pinned_topologies[key] = topology
        try:
            yield topology
        finally:
            del pinned_topologies[key]


def pinning(workflow: Workflow) -> Workflow:
    """Decorate a function whose first parameter is `topology`, so that it runs within `pinned`."""

    @wraps(workflow)
    def run(topology: Topology, *arguments: object, **options: object) -> object:
        with pinned(topology):
            return workflow(topology, *arguments, **options)

    return cast("Workflow", run)


@contextmanager
def reading_once(given: str, on_load: Callable[[Topology], None]) -> Iterator[None]:
    """Pin the result of the first `load(given)` until the block ends, and pass it to `on_load`."""
    with ExitStack() as stack:
        on_first_load[given] = lambda topology: on_load(stack.enter_context(pinned(topology)))
        stack.callback(on_first_load.pop, given, None)
        yield
