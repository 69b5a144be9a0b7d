"""FAIL_PERCENT stops the other host."""

from lib.trial import FAILS_ON_FIRST, step
from pyinfra.operations import server

server.shell(name="Before", commands=step("before"))
server.shell(name="Fail", commands=FAILS_ON_FIRST)
server.shell(name="After", commands=step("after"), _serial=True)
