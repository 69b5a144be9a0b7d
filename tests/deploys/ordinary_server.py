"""Programs and folders that published deploys take for granted."""

from lib.trial import TOP
from pyinfra.operations import files, server

files.file(name="As another user", path=f"{TOP}/own", _sudo=True, _sudo_user="daemon")
server.shell(name="Programs", commands=f"which crontab curl locale-gen logrotate lsb_release >{TOP}/programs")
server.shell(name="Folders", commands=f"ls -d /etc/modprobe.d /etc/sudoers.d /usr/share/zoneinfo >{TOP}/folders")
