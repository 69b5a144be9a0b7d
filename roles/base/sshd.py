"""Base: sshd on the hosts that primetime creates. A server's sshd belongs to its owner."""

from pyinfra import host
from pyinfra.facts.files import File
from pyinfra.facts.server import Command
from pyinfra.operations import files, systemd

from primetime.converge.restart import restart_due
from primetime.core.errors import NotAsDeclared

FOLDER = "/etc/ssh/sshd_config.d"
DROP_IN = f"{FOLDER}/00-primetime.conf"  # sshd keeps the first value that it reads


def keep() -> None:
    """Keep sshd running, with the restrictions of `hardened` if the topology has that key."""
    change = None
    if host.data.get("is_hardened"):
        if not host.get_fact(Command, command="grep -i '^ *include.*sshd_config.d/' /etc/ssh/sshd_config || true"):
            problem = f"{host.name}: sshd does not read {FOLDER}, so hardened cannot restrict it"
            raise NotAsDeclared(problem, hint=f"begin the image's sshd_config with Include {FOLDER}/*.conf")
        change = files.put(name="Restrict sshd", src="templates/base/sshd.conf", dest=DROP_IN, mode="644")
    elif host.get_fact(File, path=DROP_IN):
        change = files.file(name="Remove the restrictions of sshd", path=DROP_IN, present=False)
    if change is not None:  # open sessions survive
        systemd.service(
            name="Restart sshd", service="ssh", restarted=True, _if=restart_due("ssh", change, reads=DROP_IN)
        )
    systemd.service(name="Keep sshd running", service="ssh", running=True, enabled=True)
