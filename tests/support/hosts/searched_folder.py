"""Runs the search for only copies on this machine, with a folder in the place of a host's root."""

import json
import subprocess
import sys
from pathlib import Path

from primetime.converge.put_back import kept_files
from primetime.converge.removal import item_states, items_on_host
from primetime.maintenance import filled_folders_on_host

_ROOT = 'ROOT = Path("/")'


def is_search(stdin: str | bytes) -> bool:
    return isinstance(stdin, str) and filled_folders_on_host.__doc__.partition("\n")[0] in stdin


def arguments_of(source: str) -> dict:
    text = source.rpartition("json.loads(")[2].removesuffix("))))\n")
    return json.loads(text[1:-1])


def search(source: str, root: Path) -> subprocess.CompletedProcess[bytes]:
    """The file `items.json` in `root` is the record of the items that roles have declared."""
    assert _ROOT in source
    source = source.replace(_ROOT, f'ROOT = Path("{root}")').replace(items_on_host.PATH, str(root / "items.json"))
    return subprocess.run([sys.executable, "-IS", "-"], input=source.encode(), capture_output=True, check=True)


def note_as_written(root: Path, file: Path, group: str) -> None:
    """Record the file's present content, as the end of a converge does."""
    record = root / "items.json"
    items = json.loads(record.read_text()) if record.exists() else {}
    proof = kept_files.fingerprint(str(file))
    items[f"file {file}"] = {"kind": item_states.FILE, "place": str(file), "group": group, "proof": proof}
    record.write_text(json.dumps(items))
