"""Operations that report a change in every converge."""

from lib.trial import TOP
from pyinfra.operations import files, server, systemd

files.file(name="Touch", path=f"{TOP}/stamp", touch=True)
logged = server.shell(name="Log", commands=f"echo done >>{TOP}/log")
server.shell(name="Follow", commands="true", _if=logged.did_change)
systemd.service(name="Restart", service="systemd-journald", restarted=True)
