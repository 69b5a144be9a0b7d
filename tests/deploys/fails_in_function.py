"""An exception in a function fails its host."""

from lib.trial import is_first, step
from pyinfra.operations import python, server

server.shell(name="Before", commands=step("before"))
python.call(name="Divide", function=lambda: 1 / is_first())  # the mistake
server.shell(name="After", commands=step("after"), _serial=True)
