"""The entry point of the process that runs pyinfra. Prepares Python, and only then imports runner.py."""

import gc
import sys

from gevent import events, monkey


def main() -> None:
    # A converge creates many objects that stay, so frequent searches for garbage only take time.
    gc.set_threshold(50_000, 20, 100)

    # pyinfra serves all hosts at once with greenlets, so sockets and threads must be gevent's before it or paramiko
    # is imported. gevent would search the installed packages for plugins 28 times meanwhile.
    events.notify_and_call_entry_points = events.notify
    monkey.patch_all()

    # paramiko can do without `invoke`, whose import takes 0.05 s. A role may still import it afterwards.
    sys.modules["invoke"] = None  # type: ignore[assignment]
    from primetime.converge.engine import runner

    del sys.modules["invoke"]

    runner.main()

    # Python would search all objects for garbage before it exits.
    gc.freeze()


if __name__ == "__main__":
    main()
