"""The process of a job. It gets its function, arguments and keys from its command, and writes none to a file."""

from __future__ import annotations

import gc

if __name__ == "__main__":
    gc.disable()  # during imports, which leave nothing to collect, and would take an eighth longer

import inspect
import os
import pickle
import resource
import signal
import sys
import traceback
from contextlib import suppress
from pkgutil import resolve_name

from primetime.core import error_text, notices, program, waiting
from primetime.core.errors import PrimetimeError
from primetime.core.processes import job_calls
from primetime.jobs import messages
from primetime.jobs.command_link import CommandLink
from primetime.jobs.host_inventory import HostInventory, UnfitHost
from primetime.jobs.messages import Answer, Failure, Obstacle, Outcome

_AWS = "primetime.drivers.aws"  # its errors concern the host's credentials or network


def main() -> None:
    sys.modules["roles"] = None  # type: ignore[assignment]  # a node of processes has them, but a host does not
    signal.signal(signal.SIGINT, _interrupt)
    with suppress(KeyboardInterrupt):
        job_calls.command = link = CommandLink()
        os.environ.update(link.request.environment)
        notices.listen(link.notice)
        link.start()
        link.deliver(_find_outcome(link))
    os._exit(0)  # without waiting for threads


def _find_outcome(link: CommandLink) -> Outcome:
    # This limit also holds where a unit's does not, as in a container.
    limits = resource.getrlimit(resource.RLIMIT_DATA)
    try:
        try:
            resource.setrlimit(resource.RLIMIT_DATA, (link.request.memory_mb << 20, limits[1]))
            return Answer(messages.encode(_run(link)))
        finally:
            resource.setrlimit(resource.RLIMIT_DATA, limits)
    except UnfitHost as error:
        return Obstacle(str(error))
    except PrimetimeError as error:
        return _outcome_of(error)
    except MemoryError:
        return Obstacle(f"the job needs more than the {link.request.memory_mb:,} MiB of hbase_jobs_memory_mb")
    except Exception as error:
        traceback.print_tb(error.__traceback__)  # without the error's text, which may name a viewer
        return Obstacle(f"{type(error).__name__}: {error_text.describe(error)}")


def _outcome_of(error: PrimetimeError) -> Outcome:
    if not type(error).__module__.startswith(_AWS):
        return Failure.from_error(error)
    if permission := getattr(error, "permission", ""):  # its message would advise a change of the operator's policy
        return Obstacle(f"the host's credentials lack the permission {permission} for the bucket")
    return Obstacle(error.message)


def _run(link: CommandLink) -> object:
    inventory: HostInventory = pickle.loads(link.request.inventory)
    program.select_topology(inventory.topology.given or inventory.topology.name)
    inventory.require_open_ports(link.request.groups)
    function = resolve_name(link.request.function)
    gc.freeze()  # collections can skip the imported objects
    gc.enable()
    own = {"inventory": inventory, "reporter": link, "progress": link.progress}
    supplied = {name: own[name] for name in inspect.signature(function).parameters if name in own}
    return function(**supplied, **pickle.loads(link.request.arguments))


def _interrupt(*_: object) -> None:
    waiting.interrupt_threads()
    raise KeyboardInterrupt


if __name__ == "__main__":
    main()
