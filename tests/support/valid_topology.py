"""A valid local topology, as text."""

GOOD = """\
name: small
provider: nspawn
image: bookworm
shows: [quiz-20261121]
groups:
  cache: {roles: [redis], count: 2, memory_mb: 256}
  store:
    roles: [zookeeper, hdfs/namenode]
    count: 1
    memory_mb: 1024
settings:
  redis_maxmemory_mb: 64
"""
