"""ZooKeeper: tracks live daemons and elects leaders for HBase."""

BUILT_IN = "zookeeper"
