"""The entry point of the process that runs pyinfra. Prepares Python, and only then imports runner.py."""

import gc
import sys
from functools import cache


def main() -> None:
    gc.disable()  # imports leave no garbage
    from gevent import events, monkey

    # pyinfra serves all hosts at once with greenlets, so sockets and threads must be gevent's before it or paramiko
    # is imported. gevent would search the installed packages for plugins 28 times meanwhile.
    events.notify_and_call_entry_points = events.notify
    monkey.patch_all()
    from primetime.converge.engine import spawning

    spawning.install()

    # paramiko can do without `invoke`, whose import takes 0.05 s. A role may still import it afterwards.
    sys.modules["invoke"] = None  # type: ignore[assignment]
    from pyinfra.api import facts

    del sys.modules["invoke"]

    # Each class of a fact computes this list at its import, which is before pyinfra_patches.py can cache it.
    vars(facts)["all_global_arguments"] = cache(vars(facts)["all_global_arguments"])
    from primetime.converge.engine import runner

    # A converge creates many objects that stay, so frequent searches for garbage only take time.
    gc.freeze()
    gc.set_threshold(500_000, 20, 100)
    gc.enable()
    runner.main()

    # Python would search all objects for garbage before it exits.
    gc.freeze()


if __name__ == "__main__":
    main()
