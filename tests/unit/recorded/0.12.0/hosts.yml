name: test-released
provider: nspawn
image: bookworm
shows: [quiz, film]
groups:
  collector: {roles: [collector, shipper], count: 1, memory_mb: 384}
  store:
    roles: [zookeeper, hdfs/namenode, hdfs/datanode, hbase/master, hbase/regionserver, hbase/thrift]
    count: 1
    memory_mb: 2816
  data: {roles: [redis, warehouse], count: 1, memory_mb: 1024}
settings:
  hbase_message_interval_ms: 250
  hdfs_replication: 1
