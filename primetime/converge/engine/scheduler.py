"""Runs each built-in operation as soon as its dependencies are done, so that different roles work in parallel.

pyinfra itself makes all hosts wait for each operation: Prometheus would wait for HBase's tables. Here an operation
waits for the previous one on each of its hosts, and for earlier operations of parts that its own part needs, on any
host. A part is a service, or a step after a role's services have started (`hbase_tables`).

Between two operations of a part that only prepare a host, such as writes of files, no host waits for another. So one
host's round trip passes while another host is served.
"""

from __future__ import annotations

from collections.abc import Collection, Container, Mapping, Sequence
from contextlib import nullcontext
from itertools import pairwise
from typing import Any

import gevent
import pyinfra
from gevent.event import AsyncResult
from gevent.pool import Pool
from pyinfra.api.host import Host
from pyinfra.api.operations import run_host_op
from pyinfra.api.state import State
from pyinfra.context import ctx_host, ctx_state

from primetime.converge import pyinfra_patches
from primetime.converge.engine.joined_commands import joined
from primetime.converge.facts.fast_ssh import FastSSH
from primetime.rolespec.dependencies import needing

# They neither start nor ask a service, so no other host can notice them.
_PREPARING_OPERATIONS = {
    *(f"pyinfra.operations.files.{name}" for name in ("put", "template", "sync", "directory", "link")),
    *(f"primetime.converge.operations.{name}" for name in ("system_user", "system_group", "unpack_tar")),
    *(f"primetime.converge.operations.{name}" for name in ("note_version", "finish_packages", "kernel_settings")),
    "pyinfra.operations.systemd.daemon_reload",
}


def run_ops(state: State, parts: Mapping[str, str], only: Mapping[Host, Collection[str]] | None = None) -> bool:
    """Run operations, and return whether all have succeeded. `parts` maps each to its part, in order.

    With `only`, a host runs just the operations that it has there. A later call runs them on the other hosts.
    Raises PyinfraError if all hosts have failed.
    """
    order = list(parts)
    hosts = {name: _hosts_to_run(state, name, only) for name in order}
    chains = {host.name: chain_of(host, parts) for host in state.inventory}
    state.is_executing = True
    failed_before = len(state.failed_hosts)
    waits = waits_for(chains, order, parts)
    _run_all(state, hosts, waits, _find_leaders(state, parts, hosts, waits))
    return len(state.failed_hosts) == failed_before


def chain_of(host: Host, operations: Container[str]) -> list[str]:
    """Those of the operations that a host has, in its own order."""
    return [name for name in host.op_hash_order if name in operations]


def _hosts_to_run(state: State, name: str, only: Mapping[Host, Collection[str]] | None) -> list[Host]:
    hosts = [host for host in state.inventory if name in state.ops[host]]
    if only is not None:
        hosts = [host for host in hosts if name in only.get(host, ())]
    return [host for host in hosts if not state.ops[host][name].operation_meta.is_complete()]


def _run_all(
    state: State, hosts: Mapping[str, list[Host]], waits: Mapping[str, set[str]], leaders: Mapping[str, str]
) -> None:
    pending = dict.fromkeys(hosts)
    begun: dict[str, _Operation] = {}
    done: set[str] = set()
    with ctx_state.use(state):
        running: dict[Any, str] = {}
        try:
            while pending or running:
                for name in list(pending):
                    leader = begun.get(leaders.get(name, ""))
                    if leader or waits[name] <= done:
                        del pending[name]
                        begun[name] = _Operation(state, name, hosts[name], leader)
                        running[begun[name].greenlet] = name
                for ended in gevent.joinall(list(running), count=1):
                    done.add(running.pop(ended))
                    ended.get()
        finally:
            gevent.joinall(list(running))


def _find_leaders(
    state: State, parts: Mapping[str, str], hosts: Mapping[str, list[Host]], waits: Mapping[str, set[str]]
) -> dict[str, str]:
    """Operation → the one before it, where each host may go from one to the other without waiting for any other."""
    preparing = {name for name in parts if _only_prepares(state, name, hosts[name])}
    leaders = {}
    for name in preparing:
        for before in waits[name] & preparing:
            has_no_other_wait = waits[name] - {before} <= waits[before]
            if has_no_other_wait and hosts[name] == hosts[before] and parts[name] == parts[before]:
                leaders[name] = before
    return leaders


def _only_prepares(state: State, op_hash: str, hosts: Collection[Host]) -> bool:
    functions = {pyinfra_patches.full_name(state.ops[host][op_hash]) for host in hosts}
    return functions <= _PREPARING_OPERATIONS and _hosts_at_once(state, op_hash) is None


def _hosts_at_once(state: State, op_hash: str) -> int | None:
    """None if there is no limit. The default of `_parallel` is for pyinfra's slower connector."""
    given = state.get_op_meta(op_hash).global_arguments
    if given["_serial"]:
        return 1
    is_limited = given["_parallel"] != state.config.PARALLEL
    return (is_limited and given["_parallel"]) or None


def waits_for(
    chains: Mapping[str, Sequence[str]], order: Sequence[str], parts: Mapping[str, str]
) -> dict[str, set[str]]:
    """Operation → operations that it waits for. `chains` has the order on each host, `order` the order of all."""
    waits: dict[str, set[str]] = {name: set() for name in order}
    for chain in chains.values():
        for before, after in pairwise(chain):
            waits[after].add(before)
    every = set(parts.values())
    dependents = {part: needing(part, every) for part in every}
    earlier: dict[str, set[str]] = {part: set() for part in every}  # part → earlier operations that it needs
    for name in order:
        part = parts[name]
        waits[name] |= earlier[part]
        for dependent in dependents[part]:
            earlier[dependent].add(name)
    return waits


class _Operation:
    """An operation that has begun. With a `leader`, each host joins in as soon as it has passed that one."""

    def __init__(self, state: State, op_hash: str, hosts: Collection[Host], leader: _Operation | None) -> None:
        self._state = state
        self._op_hash = op_hash
        self._leader = leader
        self._has_passed = {host: AsyncResult() for host in hosts}
        self.greenlet: gevent.Greenlet[[], None] = gevent.spawn(self._run)

    def _run(self) -> None:
        try:
            self._run_on_all()
        finally:  # after an exception, the following operation must not wait for ever
            for result in self._has_passed.values():
                if not result.ready():
                    result.set(False)

    def _run_on_all(self) -> None:
        state = self._state
        if self._leader:
            gevent.wait(list(self._leader._has_passed.values()), count=1)
        state.trigger_callbacks("operation_start", self._op_hash)
        pool = Pool(_hosts_at_once(state, self._op_hash))
        runs = {host: pool.spawn(self._fails_on, host) for host in self._has_passed}
        failed = {host for host, run in runs.items() if run.get()}
        if self._leader:
            self._leader.greenlet.join()
        state.fail_hosts(failed)
        state.trigger_callbacks("operation_end", self._op_hash)

    def _fails_on(self, host: Host) -> bool:
        """Run it on a host, unless that has failed earlier."""
        has_passed_leader = self._leader._has_passed[host].get() if self._leader else True
        is_due = has_passed_leader and host in self._state.active_hosts
        has_passed = is_due and _run_on(self._state, host, self._op_hash)
        self._has_passed[host].set(has_passed)
        return is_due and not has_passed


def _run_on(state: State, host: Host, op_hash: str) -> bool:
    """Run an operation on a host. An exception counts as a failure on that host."""
    with ctx_host.use(host):
        try:
            data = state.ops[host].get(op_hash)  # none if it is skipped after a failure
            if data and isinstance(host.connector, FastSSH):
                host.connector.later_operations = host.op_hash_order[host.op_hash_order.index(op_hash) + 1 :]
            with joined(host, data) if data else nullcontext():
                done = run_host_op(state, host, op_hash)
            if op_hash == host.op_hash_order[-1] and isinstance(host.connector, FastSSH):
                host.connector.finish()  # while other hosts are still at work
            return done
        except Exception as error:
            host.log(f"{type(error).__name__}: {error}", log_func=pyinfra.logger.error)
            state.trigger_callbacks("operation_host_error", host, op_hash)
            return False
