"""Boots members as processes: `python -m ... FOLDER USER_DATA INSTANCE...`. Exits 0 when all guards report health.

Each runs the group's real user-data and a real guard, with a metadata service of its own on loopback. Only the converge
is left out.
"""

import json
import os
import sys
import time
from multiprocessing import get_context
from pathlib import Path

from primetime.agents.guard.agent import Agent, HostPaths
from primetime.agents.guard.member import Member
from primetime.data.storage.spool.adoption import Folders
from primetime.drivers.aws.autoscaling import AutoScalingDriver
from primetime.drivers.aws.ebs_volumes import VolumesDriver
from primetime.drivers.aws.load_balancer import BalancingDriver
from primetime.drivers.aws.metadata import Metadata
from tests.support.aws.metadata_server import metadata_server

KEY = json.dumps({"AccessKeyId": "test", "SecretAccessKey": "test", "Token": "test"})
WITHIN_S = 600


def boot(folder, user_data, instance, together):
    folder.mkdir()
    (folder / "HOST_KEY").write_text("ssh-ed25519 AAAA")
    program = {"__name__": "user_data"}
    exec(user_data, program)
    program |= {name: folder / name for name in ("LOG", "HOME", "CACHE", "HOST_KEY", "AUTHORIZED", "LAUNCHING")}
    program |= {"configure": lambda *_: together.wait(WITHIN_S), "unpack": lambda *_: None}
    with metadata_server(poll_s=1) as server:
        server.paths |= {"instance-id": instance, "iam/security-credentials/": "a", "iam/security-credentials/a": KEY}
        endpoint = {"AWS_EC2_METADATA_SERVICE_ENDPOINT": server.url}
        os.environ.update(endpoint)
        assert program["main"]() == 0
        region, metrics = program["SETTINGS"]["region"], folder / "guard.prom"
        member = Member(Metadata(endpoint), AutoScalingDriver(region=region), BalancingDriver(region=region))
        channel = Folders(folder / "wanted", folder / "results")
        paths = HostPaths(folder / "spool", folder / "draining", folder / "status", channel, metrics=metrics)
        guard = Agent(paths, member, lambda: VolumesDriver(region=region).volumes)
        for _ in range(WITHIN_S // 2):
            guard.step()
            if int(metrics.read_text().split()[1]):
                return
            time.sleep(2)
        sys.exit(f"{instance} is not healthy")


if __name__ == "__main__":
    _, top, file, *instances = sys.argv
    context = get_context("fork")
    barrier, text = context.Barrier(len(instances)), Path(file).read_text()
    members = [context.Process(target=boot, args=(Path(top, id), text, id, barrier), daemon=True) for id in instances]
    for process in members:
        process.start()
    for process in members:
        process.join()
    sys.exit(any(process.exitcode for process in members))
