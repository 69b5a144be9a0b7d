"""A NameNode's lists of DataNodes, with an address on each line. `converge` and `down --node` write them."""

FOLDER = "/etc/primetime/hdfs/hosts"  # apart from the NameNode's configuration, so that a change restarts nothing
INCLUDE, EXCLUDE = f"{FOLDER}/include", f"{FOLDER}/exclude"
ADMIN = "org.apache.hadoop.hdfs.tools.DFSAdmin"


def refresh_command(address: str, port: int) -> str:
    """The command for a NameNode's host that lets this NameNode read its lists again."""
    return f"/opt/primetime/bin/java-tool hdfs-namenode {ADMIN} -fs hdfs://{address}:{port} -refreshNodes"
