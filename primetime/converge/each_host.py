"""Works on all hosts at once. One after the other, their round trips would add up."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from typing import TypeVar

import gevent
from pyinfra.api.host import Host
from pyinfra.context import ctx_config, ctx_host

R = TypeVar("R")


def on_each(hosts: Iterable[Host], work: Callable[[Host], R]) -> dict[Host, R]:
    """Run `work` on all hosts in parallel, and return the results in their order.

    When all have ended, raises the error of the first host that failed.
    """
    config = ctx_config.get()

    def attempt(host: Host) -> R | Exception:
        try:
            with ctx_config.use(config), ctx_host.use(host):
                return work(host)
        except Exception as error:  # gevent would print it
            return error

    runs = {host: gevent.spawn(attempt, host) for host in hosts}
    results = {host: run.get() for host, run in runs.items()}
    for result in results.values():
        if isinstance(result, Exception):
            raise result
    return results
