"""The properties that `hdfs_properties`, `hbase_properties` and `zookeeper_properties` refuse, by reason or setting.

The patterns include the former names that Hadoop and HBase still accept. A test compares them with the templates.
"""

from primetime.rolespec.java_settings import ACCESS, DURABILITY, FOLDER, TOPOLOGY, properties

_HDFS = {
    "hdfs_replication": "dfs.replication",
    "hdfs_min_replication": "dfs.namenode.replication.min dfs.replication.min",
    "hdfs_namenode_rpc_port": "dfs.namenode.rpc-address*",
    "hdfs_namenode_http_port": "dfs.namenode.http-address* dfs.http.address",
    "hdfs_namenode_handlers": "dfs.namenode.handler.count",
    "hdfs_namenode_safemode_extension_ms": "dfs*.safemode.extension",
    "hdfs_namenode_merge_edits": "dfs.namenode.checkpoint.txns",
    "hdfs_namenode_copy_again_s": "dfs.*.pending.timeout?sec",
    "hdfs_namenode_dead_datanode_recheck_ms": "*heartbeat.recheck?interval",
    "hdfs_journalnode_rpc_port": "dfs.journalnode.rpc-address",
    "hdfs_journalnode_http_port": "dfs.journalnode.http-address",
    "hdfs_zkfc_port": "dfs.ha.zkfc.port",
    "hdfs_zkfc_silent_ms": "ha.health-monitor.rpc-timeout.ms",
    "hdfs_zkfc_session_timeout_ms": "ha.zookeeper.session-timeout.ms",
    "hdfs_datanode_data_port": "dfs.datanode.address",
    "hdfs_datanode_ipc_port": "dfs.datanode.ipc.address",
    "hdfs_datanode_http_port": "dfs.datanode.http.address",
    "hdfs_datanode_reserved_disk_mb": "dfs.datanode.du.reserved",
    "hdfs_datanode_heartbeat_s": "dfs.heartbeat.interval",
    "hdfs_datanode_block_report_s": "dfs.blockreport.intervalMsec",
    DURABILITY: "dfs.datanode.synconclose dfs.namenode.edits.noeditlogchannelflush dfs.datanode.fsdataset.factory "
    "dfs.namenode.file.close.num-committed-allowed",
    ACCESS: "dfs.client.local.interfaces",
    TOPOLOGY: "fs.defaultFS fs.default.name dfs*.nameservices dfs.ha.namenodes.* dfs.client.failover.proxy.provider.* "
    "dfs.namenode.shared.edits.dir* dfs.namenode.safemode.min.datanodes dfs.namenode.secondary.http-address "
    "dfs.hosts dfs.hosts.exclude dfs.datanode.hostname ha.zookeeper.quorum dfs.ha.automatic-failover.enabled",
    FOLDER: "dfs*.data.dir dfs*.name.dir dfs*.name.dir.primetime* *.edits.dir *.edits.dir.primetime* *.checkpoint.dir",
}
_HBASE = {
    "hbase_session_timeout_ms": "zookeeper.session.timeout",
    "hbase_region_mb": "hbase.hregion.max.filesize",
    "hbase_message_interval_ms": "hbase.regionserver.msginterval",
    "hbase_master_port": "hbase.master.port",
    "hbase_master_http_port": "hbase.master.info.port",
    "hbase_master_balancer_period_ms": "hbase.balancer.period",
    "hbase_regionserver_port": "hbase.regionserver.port",
    "hbase_regionserver_http_port": "hbase.regionserver.info.port",
    "hbase_regionserver_handlers": "hbase.regionserver.handler.count",
    "hbase_regionserver_memstore_share": "*.global.memstore.size *.global.memstore.upperLimit",
    "hbase_regionserver_block_cache_share": "hfile.block.cache.size",
    "hbase_regionserver_flush_after_s": "hbase.regionserver.optionalcacheflushinterval",
    "hbase_regionserver_flush_spread_s": "*.periodicmemstoreflusher.rangeofdelayseconds",
    "hbase_regionserver_log_wait_s": "*.logroll.retries *.logroll.wait.timeout.ms",
    "hbase_regionserver_compaction_files": "*.compactionThreshold hbase.hstore.compaction.min *.blockingStoreFiles",
    "hbase_regionserver_compaction_mb_per_s": "hbase.hstore.compaction.throughput.lower.bound",
    "hbase_thrift_port": "hbase.regionserver.thrift.port",
    "hbase_thrift_http_port": "hbase.thrift.info.port",
    "hbase_thrift_idle_timeout_ms": "hbase.thrift.server.socket.read.timeout",
    "zookeeper_client_port": "hbase.zookeeper.property.clientPort",
    DURABILITY: "hbase.wal.hsync hbase.wal.dir hbase.rootdir hbase.regionserver.hlog.enabled *.hlog.replication "
    "hbase.unsafe.stream.capability.enforce *.skip.errors hbase.hstore.defaultengine.compactionpolicy.class",
    ACCESS: "hbase.coprocessor.enabled hbase.coprocessor.user.enabled hbase.coprocessor.region.* "
    "hbase.coprocessor.master.classes",
    TOPOLOGY: "hbase.zookeeper.quorum hbase.cluster.distributed hbase.*.hostname hbase.*.ipc.address "
    "*.info.bindAddress *.thrift.ipaddress *.wait.on.regionservers.maxtostart",
    "the shippers speak Thrift's binary protocol without frames": "*.thrift.framed *.thrift.compact *.thrift.http",
}
_ZOOKEEPER = {
    "zookeeper_client_port": "clientPort",
    "zookeeper_tick_ms": "tickTime",
    "zookeeper_init_ticks": "initLimit",
    "zookeeper_sync_ticks": "syncLimit",
    DURABILITY: "forceSync db.autocreate snapshot.trust.empty",
    TOPOLOGY: "server.* group.* weight.* peerType clientPortAddress standaloneEnabled dynamicConfigFile",
    FOLDER: "dataDir dataLogDir",
}

HDFS = properties(_HDFS)
HBASE = properties({reason: f"{_HDFS.get(reason, '')} {_HBASE.get(reason, '')}" for reason in _HDFS | _HBASE})
ZOOKEEPER = properties(_ZOOKEEPER)
