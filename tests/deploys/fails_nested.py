"""A nested operation fails its host."""

from lib.trial import FAILS_ON_FIRST, step
from pyinfra.operations import python, server

server.shell(name="Before", commands=step("before"))
python.call(name="Outer", function=lambda: server.shell(name="Inner", commands=FAILS_ON_FIRST))
server.shell(name="After", commands=step("after"), _serial=True)
