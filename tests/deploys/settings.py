"""Defaults from config.py, group_data, the deploy itself and a function with data."""

from pathlib import Path

from lib.trial import step
from pyinfra import config, host
from pyinfra.api import deploy
from pyinfra.operations import server


@deploy("Part", data_defaults={"colour": "red", "shape": "round"})
def part():
    server.shell(name="Data", commands=f"echo {host.data.colour} {host.data.shape} $B >data")


server.shell(name="Defaults", commands=[step("begin"), "echo $0 $A >defaults; sleep 0.5", step("end")])
print("says", Path(host.get_temp_filename()).parent)
config.SHELL = "sh"
server.shell(name="Changed", commands="echo $0 >changed")
part(_env={"B": "of the part"})
