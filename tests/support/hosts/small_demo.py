"""A demo without a JVM, for control machines that are emulated or nested, and the cache that it needs."""

import json
import shlex
import subprocess
from collections.abc import Sequence
from pathlib import Path

from primetime.artifacts import bundle, debs
from primetime.core.paths import REPO, cache
from primetime.drivers.nspawn import images, prepared
from primetime.rolespec.settings import packages
from primetime.topology import parse
from roles.balancer.settings import Balancer
from tests.support import conda_forge
from tests.support.servers.collector_server import SHOW, event

NAME = "small"
NETWORK = "10.47.190.0/24"
COLLECTOR = "10.47.190.21"
REDIS = "10.47.190.22"
TOPOLOGY = f"""\
name: {NAME}
provider: nspawn
image: bookworm
network: {NETWORK}
shows: [{SHOW}]
partial: true
groups:
  edge: {{roles: [collector], count: 1, memory_mb: 384, addresses: [{COLLECTOR}]}}
  cache: {{roles: [redis, balancer], count: 1, memory_mb: 384, addresses: [{REDIS}]}}
"""
CACHE = "/root/.cache/primetime"
LOCK = REPO / "requirements" / "run.lock"
VERSION = (REPO / ".python-version").read_text().strip()
PREFIX = f"{CACHE}/python/{VERSION}"
PYTHON = f"{PREFIX}/bin/python{VERSION}"
# The environment that bin/primetime would make, from the Python and the packages in the tar.
# That Python stays in the cache, which some tests move into a container.
MAKE_ENVIRONMENT = f"""
name=$({{ {PYTHON} -V && cat {CACHE}/run.lock; }} | sha256sum | cut -c1-12)
{PYTHON} -m venv {CACHE}/venv/$name
site=$(echo {CACHE}/venv/$name/lib/python3*/site-packages)
cp -a {CACHE}/site/. $site && rm -r {CACHE}/site && touch {CACHE}/venv/$name/ready {PREFIX}/ready
mkdir -p /root/.local/share/primetime && ln -sfn {CACHE}/python /root/.local/share/primetime/python
"""
COMPILE = f"PYTHONPYCACHEPREFIX={CACHE}/pycache {PYTHON} -m compileall -qq -j0 $site {PREFIX}/lib/python3.* || true"
# Like a phone, it sends again after a 503, which a collector answers when its disk is slow.
_SEND = """import sys, time, urllib.request as u
for attempt in range(60):
    try:
        sys.exit(u.urlopen(sys.argv[1], sys.argv[2].encode()).status != 204)
    except u.HTTPError as error:
        if error.code != 503:
            raise
    time.sleep(1)
sys.exit("503")"""


def project(folder: Path, more: str = "") -> Path:
    """Write a project folder with this topology. `more` are further keys."""
    (folder / "inventories").mkdir(parents=True, exist_ok=True)
    (folder / "primetime.toml").write_text(f'topology = "{NAME}"\n')
    (folder / "inventories" / f"{NAME}.yml").write_text(TOPOLOGY + more)
    return folder


def pack_cache(tar: Path, more: Sequence[Path] = ()) -> Path:
    """Write the cache for a control machine to a tar, with paths from the root."""
    image, paths = images.ensure("bookworm").folder, [bundle.COLLECTOR.ensure(), *more]
    for node in parse(TOPOLOGY, f"{NAME}.yml").nodes:
        wanted = packages(node.groups, "bookworm")
        paths += [Path(layer).parent for layer in prepared.ensure(image, wanted, (), (), print)]
        debs.ensure(debset := debs.DebSet.of(wanted, image / "root"), print, check=True)
        paths += debset.tar.parent.glob(f"{debset.tar.stem}*")
    wheels = bundle.wheels(LOCK, VERSION).relative_to(cache())
    python = conda_forge.python(VERSION, PREFIX).relative_to(cache())
    names = [str(path.relative_to(cache())) for path in dict.fromkeys([image, *paths])]
    moves = {wheels: "site", python: f"python/{VERSION}", "": f"{CACHE[1:]}/"}
    renames = [f"--transform=flags=rh;s,^{source},{target}," for source, target in moves.items()]
    words = ["tar", "--format=posix", "--numeric-owner", "--xattrs", *renames, "-cf", tar]
    subprocess.run([*words, "-C", cache(), *names, wheels, python, "-C", LOCK.parent, LOCK.name], check=True)
    return tar


def sending_an_event() -> str:
    """A command for the control machine. It fails unless the collector acknowledges an event through the other host."""
    return shlex.join(["python3", "-c", _SEND, f"http://{REDIS}:{Balancer.port}/events", json.dumps([event()])])


def connecting(address: str, port: int) -> list[str]:
    """Words after `primetime`: the collector's host sends a line to a port, and prints the first line of the answer."""
    script = f"exec 3<>/dev/tcp/{address}/{port} && echo PING >&3 && head -1 <&3"
    return ["ssh", "edge-1", "--", f"timeout 120 bash -c {shlex.quote(script)}"]
