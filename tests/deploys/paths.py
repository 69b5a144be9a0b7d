"""Relative paths, binary files, templates, and files that an earlier operation makes."""

from io import BytesIO, StringIO
from pathlib import Path

from lib.trial import TOP
from pyinfra import host, local
from pyinfra.operations import files

files.put(name="Image", src=BytesIO(b"\x89PNG\xff1"), dest=f"{TOP}/image")
files.put(name="New image", src=BytesIO(b"\x89PNG\xff2"), dest=f"{TOP}/image")
files.get(name="Fetch", src="/etc/hostname", dest=f"fetched/{host.name}", create_local_dir=True)
files.put(name="Hand on", src="fetched/box-1", dest=f"{TOP}/first")
files.sync(name="Sync", src="fetched", dest=f"{TOP}/all")
Path(".hidden").write_text("{{ 1 }} [[ 2 ]]\n")
local.shell("echo built >built")
files.put(name="Hidden", src=".hidden", dest=f"{TOP}/hidden")
files.put(name="From above", src=f"../{Path.cwd().name}/built", dest=f"{TOP}/built")
for start, end in host.loop([("{{", "}}"), ("[[", "]]")]):
    marks = {"variable_start_string": start, "variable_end_string": end}
    source = StringIO("{% include '.hidden' %}")
    files.template(name=f"Render {start}", src=source, dest=f"{TOP}/text{ord(end[0])}", jinja_env_kwargs=marks)
local.include("tasks/word.py", data={"word": "given"})
