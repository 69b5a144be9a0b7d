"""A fact fails its host."""

from lib.trial import FAILS_ON_FIRST, step
from pyinfra import host
from pyinfra.facts.server import Command
from pyinfra.operations import python, server

server.shell(name="Before", commands=step("before"))
python.call(name="Read", function=lambda: host.get_fact(Command, FAILS_ON_FIRST))
server.shell(name="After", commands=step("after"), _serial=True)
