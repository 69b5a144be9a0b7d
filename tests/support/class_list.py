"""Regenerates jars/classes.xz, the list of classes for the JVM archives. Run it after the jars have changed:

    python -m tests.support.class_list TOPOLOGY

The local topology must have no hosts yet. Its daemons record the classes that they load during a first demo, and during
a second one after a restart. The hosts are removed at the end.
"""

from __future__ import annotations

import lzma
import subprocess
import sys

from primetime.artifacts import jvm_class_archive
from primetime.artifacts.jvm_class_archive import FOLDER, LIST
from primetime.core import ssh
from primetime.inventory.live import live
from primetime.providers.local import hosts
from primetime.topology import Topology, load

_RECORD = 'for unit in {units}; do echo "CLASSES=-XX:DumpLoadedClassList=/dev/shm/%p.classes" >{folder}/$unit.env; done'
_RESTART = "systemctl restart {units}"
_READ = "systemctl stop {units}; cat /dev/shm/*.classes"
# Classes with the old instruction `jsr`, which `javap -p -c` shows. Java 17 rewrites it when it links the class, and
# crashes in `Rewriter` if that is in an archive, which is read-only.
LEFT_OUT = ("com/google/protobuf/DescriptorProtos",)


def main(name: str) -> None:
    topology = load(name)
    if hosts.existing_states(topology):
        sys.exit(f"{name} has hosts: remove them first, with {topology.command('down')}")

    def primetime(*arguments: str) -> None:
        subprocess.run([sys.executable, "-m", "primetime", *arguments, "-t", name], check=True)

    try:
        primetime("up", "--yes")
        for script in (_RECORD, _RESTART):
            _on_hosts(topology, script)
            primetime("demo", "--no-stage")
        classes = {line for line in _on_hosts(topology, _READ).splitlines() if line and not line.startswith("#")}
    finally:
        primetime("down", "--yes")
    kept = sorted(line for line in classes if not line.startswith(LEFT_OUT))
    LIST.write_bytes(lzma.compress("".join(f"{line}\n" for line in kept).encode(), preset=9))


def _on_hosts(topology: Topology, script: str) -> str:
    """Run a script on each host with JVM daemons, and return the output of all."""
    located = live(topology).located
    outputs = []
    for node in topology.nodes:
        units = jvm_class_archive.units(node.groups)
        if units:
            host = ssh.Host(located[node.name].ssh_config, node.name)
            outputs.append(host.run(script.format(folder=FOLDER, units=" ".join(units)), 600))
    return "\n".join(outputs)


if __name__ == "__main__":
    main(sys.argv[1])
