"""The other host goes on."""

from lib.trial import FAILS_ON_FIRST, step
from pyinfra.operations import server

server.shell(name="Before", commands=step("before"))
server.shell(name="Fail", commands=[FAILS_ON_FIRST, step("passed")], _serial=True)
server.shell(name="After", commands=step("after"), _serial=True)
