"""How to make the checks of ZooKeeper fail."""

from roles.zookeeper.settings import Zookeeper
from tests.checks.breaking import CONVERGED, Break, as_root, changed, closed, configured, halted, heap, mode

HOME = "/var/lib/zookeeper"
PROGRAM = "/opt/primetime/zookeeper-exporter/exporter"
INSTALLED = (
    f"zookeeper/exporter: {CONVERGED}Install ZooKeeper's exporter",
    f"zookeeper/exporter: {CONVERGED}Restart ZooKeeper's exporter on its new program or unit",
)
WRITTEN = (f"zookeeper: {CONVERGED}Write zoo.cfg", f"zookeeper: {CONVERGED}Restart it on its new configuration")


def words(allowed: str) -> str:
    return f"s/^4lw.commands.whitelist=.*/4lw.commands.whitelist={allowed}/"


def deaf(port: int) -> Break:
    """Close a port for good: halted first, for a listener binds again a second after its socket is gone."""
    return halted("zookeeper", closed(port), "systemctl restart primetime-zookeeper")


BREAKS = {
    f"peer has exactly one listener on port {Zookeeper.peer_port}": deaf(Zookeeper.peer_port),
    "answers ruok": configured("zookeeper", "zoo.cfg", words("srvr,mntr")),
    "is leader or follower": halted("zookeeper"),  # no setting keeps it from answering this command
    "refuses commands outside the allowlist": configured("zookeeper", "zoo.cfg", words("*")),
    "the ensemble includes every host of the group": changed(
        "/etc/primetime/zookeeper/zoo.cfg", "s/^server.1=[^:]*/server.1=stranger/", *WRITTEN
    ),
    "heap has the declared size": heap("zookeeper"),
    "runs as its own user": as_root("zookeeper", HOME, "zookeeper"),
    "data is private": mode(HOME, "755", "750", f"zookeeper: {CONVERGED}Create the data folder"),
    "matches the declaration": changed("/etc/primetime/zookeeper/zoo.cfg", "$ a # by hand", *WRITTEN),
}

EXPORTER = {
    "exports zookeeper metrics": changed(
        PROGRAM, "s/zk_server_state/zk_stranger/", *INSTALLED, reload="systemctl restart primetime-zookeeper-exporter"
    ),
    "matches the declaration": changed(PROGRAM, "$ a # by hand", *INSTALLED),
}
