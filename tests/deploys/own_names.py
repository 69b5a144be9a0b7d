"""Variables and a package with names that primetime has too."""

from deploy.words import WORD
from lib.trial import TOP
from pyinfra import host
from pyinfra.operations import server

values = f"{host.data.release} {host.data.network} {host.data.backup_enabled} {WORD}"
assert values == "2.7.1 backstage True own"
server.shell(name="Write", commands=f"echo {values} >{TOP}/values")
