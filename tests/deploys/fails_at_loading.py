"""A wrong argument stops the deploy before any change."""

from lib.trial import step
from pyinfra.operations import server

server.shell(name="Before", commands=step("before"))
server.shell(name="Wrong", commands="true", _timeout="soon")  # the mistake
