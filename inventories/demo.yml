# A complete cluster on four local hosts, which `bin/primetime demo` starts.
name: demo
provider: nspawn
image: bookworm
shows: [quiz-20261121, quiz-20261114]
seeded: [quiz-20261114]  # last week's show; `demo` creates the same events for it each time, to look at and to reset to
suggestions: {type: open, item: data.item}  # computed by the warehouse: docs/data/audiences.md
groups:
  # Everything fits into 4 GB, including this machine's processes.
  # With the CPU weights, a busy machine first accepts events, then stores them, then counts them,
  # and monitors last.
  collector: {roles: [collector, shipper], count: 1, memory_mb: 384, cpu_weight: 1600}
  store:
    roles: [zookeeper, hdfs/namenode, hdfs/datanode, hbase/master, hbase/regionserver, hbase/thrift]
    count: 1
    memory_mb: 2816
    cpu_weight: 100
  redis: {roles: [redis], count: 1, memory_mb: 384, cpu_weight: 20}  # for the live tally of a million votes
  watch: {roles: [monitoring], count: 1, memory_mb: 256, cpu_weight: 10}
  warehouse: {roles: [warehouse], count: 1, memory_mb: 512, cpu_weight: 10, optional: true}  # demo --with warehouse
settings:
  collector_certificate: own  # also HTTPS, with a certificate of this machine's own CA: docs/run/https.md
  hbase_message_interval_ms: 250  # the first start waits for two of these messages
  monitoring_resend_s: 9  # Prometheus sends its first alert before it knows Alertmanager; a check waits for the next
  shipper_redis_max_ids: 1200000  # the ids of a whole burst; those of seven would fill this small Redis
