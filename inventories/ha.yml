# A store on local hosts that tolerates the loss of any one host: `up -t ha`, then `converge -t ha`. Needs 4 GB.
name: ha
provider: nspawn
image: bookworm
shows: [quiz-20261121]
groups:
  collector: {roles: [collector, shipper], count: 2, memory_mb: 384, cpu_weight: 1600}
  # Together, both groups have three of each role that needs a majority.
  store:
    roles:
      - zookeeper
      - hdfs/journalnode
      - hdfs/namenode
      - hdfs/datanode
      - hbase/master
      - hbase/regionserver
      - hbase/thrift
    count: 2
    memory_mb: 2304
    cpu_weight: 100
  third:
    roles: [zookeeper, hdfs/journalnode, hdfs/datanode, hbase/regionserver, hbase/thrift, redis/sentinel]
    count: 1
    memory_mb: 1792
    cpu_weight: 100
  # With the Sentinel in group third, there is still a majority to choose a primary if one of these hosts fails.
  # With less CPU than the store, a busy machine could make Sentinel take a healthy primary for dead.
  redis: {roles: [redis, redis/sentinel], count: 2, memory_mb: 256, cpu_weight: 100}
