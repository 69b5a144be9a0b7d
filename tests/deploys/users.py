"""Other users. Scripts note the options for sudo, doas and dzdo, and do not exist when the deploy is loaded."""

from io import StringIO

from lib.trial import TOP
from pyinfra.operations import files, server

SCRIPT = f"""#!/bin/sh
printf %s "$0 $PYINFRA_SUDO_PASSWORD ${{SUDO_ASKPASS%/*}}" >>{TOP}/options
while [ "$1" != sh ]; do printf ' %s' "$1" >>{TOP}/options; shift; done
exec "$@"
"""
for name in ("sudo", "doas", "dzdo"):
    files.put(name=f"Install {name}", src=StringIO(SCRIPT), dest=f"/usr/local/sbin/{name}", mode="755")
files.put(name="Upload", src=StringIO("a"), dest=f"{TOP}/uploaded", _sudo=True)
server.shell(name="Login", commands="true", _sudo=True, _sudo_user="daemon", _use_sudo_login=True)
server.shell(name="Ask", commands="true", _sudo=True, _sudo_password="word", _preserve_sudo_env=True, _temp_dir="/run")
server.shell(name="doas", commands="true", _doas=True, _doas_user="daemon")
server.shell(name="dzdo", commands="true", _dzdo=True, _dzdo_user="daemon")
who = f"echo $(id -un) $HOME $PWD $(cat) >>{TOP}/who"
server.shell(name="su", commands=who, _su_user="daemon", _su_shell="sh", _use_su_login=True)
server.shell(name="su -m", commands=who, _su_user="daemon", _su_shell="sh", _preserve_su_env=True, _su_password="word")
server.shell(name="Uninstall", commands="cd /usr/local/sbin && rm sudo doas dzdo")
