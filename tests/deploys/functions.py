"""Python on the control machine: output, fresh facts, nested operations and a new connection."""

import subprocess
import sys
from io import StringIO

from lib.trial import TOP
from pyinfra import host, inventory, logger
from pyinfra.api.exceptions import NestedOperationError
from pyinfra.facts.server import Command
from pyinfra.operations import files, python, server


def speak():
    print("says print", host.name)
    print("says error", host.name, file=sys.stderr)
    logger.info("says info")
    logger.warning("says warning")
    subprocess.run(["echo", "says child"], check=True)
    host.run_shell_command("echo says remote", print_output=True)


def read():
    values = {host.get_fact(Command, "cat /proc/sys/kernel/random/uuid") for _ in range(3)}
    print("says", len(values), sorted(each.get_fact(Command, "hostname") for each in inventory))


def nest():
    files.directory(name="Nested folder", path=f"{TOP}/folder")
    print("says", server.shell(name="Nested command", commands="hostname").stdout)
    try:
        server.shell(name="Nested failure", commands="false")
    except NestedOperationError:
        print("says caught")


def reconnect():
    host.disconnect()
    host.connect()


print("says loading", host.name)
python.call(name="Speak", function=speak, _serial=True)
python.call(name="Read", function=read)
python.call(name="Nest", function=nest)
python.call(name="Reconnect", function=reconnect)
files.put(name="Go on", src=StringIO("a"), dest=f"{TOP}/went-on")
