"""An exception in an operation stops all hosts."""

from lib.trial import TOP, is_first, step
from pyinfra.operations import files, server

server.shell(name="Before", commands=step("before"))
if is_first():
    files.put(name="Upload", src="absent", dest=f"{TOP}/file")  # the mistake
server.shell(name="After", commands=step("after"), _serial=True)
