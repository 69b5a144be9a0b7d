"""Hosts wait for each other, and take turns."""

from lib.trial import is_first, step
from pyinfra import host
from pyinfra.operations import server

if is_first():
    server.shell(name="Slow", commands=["sleep 1", step("first 1")])
    server.shell(name="After it", commands=step("first 2"))
else:
    server.shell(name="Quick", commands=step("second 1"))
turn = [step("begin"), "sleep 0.5", step("end")]
server.shell(name="In batches", commands=turn, _parallel=1)
server.shell(name="In turn", commands=turn, _serial=True)
server.shell(name="On any host", commands=step("once"), _run_once=True)
for word in host.loop(["a", "b"]):
    if is_first() == (word == "b"):
        server.shell(name=f"Above {word}", commands=step(f"above {word}"))
    server.shell(name=f"Below {word}", commands=step(f"below {word}"))
