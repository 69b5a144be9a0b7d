"""Runs one of primetime's modules from a systemd timer on a host, with a configuration and secrets.

The module runs as `python -m MODULE FOLDER`. FOLDER has `config.json` and a file for each secret. A job may write
metrics to `metrics.prom` in its working folder; they are passed to the host's exporter after each run.
"""

from __future__ import annotations

import io
import json
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from pyinfra.operations import files, systemd

from primetime.converge import proxy, systemd_unit, this_host
from primetime.converge.firewall import allow_user
from primetime.converge.operations import remove_other_versions, secret_file, system_user, unpack_tar
from primetime.converge.restart import UNITS, restart_due
from primetime.topology.secrets.value import Value

EXPORTED = "/etc/primetime/base/exporter"  # the host's exporter reads the metrics in this folder


def folder_of(name: str) -> str:
    """The folder with a job's configuration and secrets."""
    return f"/etc/primetime/{name}"


def install(
    name: str,
    *,
    module: str,
    every_s: int,
    config: Mapping[str, Any],
    secrets: Mapping[str, Value],
    environment: Mapping[str, str],
    uses_proxy: bool = False,
    afterwards: str = "",
) -> None:
    """Install the user, service and timer `primetime-NAME`. A run starts `every_s` after the last one has ended.

    `secrets` maps file names to values. The host needs Python, and a group that gets the artifact `jobs`.
    `afterwards` is a command line of systemd, which runs as root after each successful run, and may fail.
    """
    unit = f"primetime-{name}"
    folder = folder_of(name)
    tar = this_host.artifacts("jobs")
    bundle = f"/opt/primetime/{Path(tar).stem}"
    unpack_tar(name=f"Unpack the programs of the {name} job", tar=tar, into=bundle)
    system_user(name=f"Create the user of the {name} job", user=unit)
    allow_user(name=f"Let the {name} job through the firewall", user=unit)
    files.directory(name=f"Create the folder of the {name} job", path=folder, mode="755")
    for file, value in secrets.items():
        secret_file(
            name=f"Write the secret {file} of the {name} job",
            content=value,
            dest=f"{folder}/{file}",
            user=unit,
            group=unit,
            mode="400",
        )
    if uses_proxy:
        environment = {**environment, **proxy.install(unit, folder)}
    files.put(
        name=f"Write the configuration of the {name} job",
        src=io.StringIO(json.dumps(config, indent=1, sort_keys=True) + "\n"),
        dest=f"{folder}/config.json",
        mode="644",
    )
    service = files.template(
        name=f"Write the unit of the {name} job",
        src="templates/base/job.service.j2",
        dest=f"{UNITS}/{unit}.service",
        mode="644",
        job=name,
        module=module,
        folder=folder,
        bundle=bundle,
        python=this_host.python(),
        environment=environment,
        afterwards=afterwards,
        exported=EXPORTED,
    )
    timer = systemd_unit.timer(
        unit, f"the {name} job", service, src="templates/base/job.timer.j2", job=name, every_s=every_s
    )
    systemd.service(
        name=f"Restart the timer of the {name} job",
        service=f"{unit}.timer",
        restarted=True,
        _if=restart_due(f"{unit}.timer", timer),
    )
    remove_other_versions(name=f"Remove earlier programs of the {name} job", current=bundle)
