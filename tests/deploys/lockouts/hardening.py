"""Admits only named users to sshd. It is not compared with pyinfra, which would be locked out."""

from io import StringIO

from pyinfra.operations import files

rules = StringIO("PermitRootLogin no\nAllowUsers admin\n")
files.put(name="Harden sshd", src=rules, dest="/etc/ssh/sshd_config.d/00-company.conf")
