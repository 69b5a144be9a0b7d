"""Conditions and operations are evaluated once, in their turn. Ignored errors stop nothing."""

from lib.trial import FAILS_ON_FIRST, TOP, step
from pyinfra import host
from pyinfra.api import operation
from pyinfra.facts.files import File
from pyinfra.operations import files, server


@operation()
def counted():
    print("says evaluated on", host.name)
    yield "true"


asked = server.shell(name="Ask", commands=f"touch {TOP}/asked; hostname")
counted(name="By output", _if=lambda: asked.stdout == "box-2")
counted(name="By fact", _if=lambda: bool(host.get_fact(File, f"{TOP}/asked")))
tried = server.shell(name="Try", commands=[FAILS_ON_FIRST, step("on")], _ignore_errors=True, _continue_on_error=True)
server.shell(name="Repair", commands=step("repair"), _if=tried.did_error)
server.shell(name="In turn", commands=step("turn"), _serial=True)
made = files.file(name="Make", path=f"{TOP}/made")
with host.when(made.did_change):
    files.file(name="Follow", path=f"{TOP}/followed")
if made.will_change:
    files.file(name="Foresee", path=f"{TOP}/foreseen")
