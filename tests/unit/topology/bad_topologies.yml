# Bad topologies and every line that is said about each. `replace` and `append` edit the good one of test_topology.py.
- claim: an empty file
  text: ""
  says:
    - 't.yml:1:1: the file is empty: write name, provider, image, network, shows, seeded, keep_shows, keep_days, protect_shows, protect_data, hardened, polls, flows, partial, app, backup, notify, operators, audiences, suggestions, brand, roles, groups, settings, extends, as in inventories/demo.yml'
- claim: a file of comments
  text: "# nothing\n"
  says:
    - 't.yml:1:1: the file is empty: write name, provider, image, network, shows, seeded, keep_shows, keep_days, protect_shows, protect_data, hardened, polls, flows, partial, app, backup, notify, operators, audiences, suggestions, brand, roles, groups, settings, extends, as in inventories/demo.yml'
- claim: a list
  text: "- demo\n"
  says:
    - 't.yml:1:1: the file contains a list: a topology is a mapping with name, provider, image, network, shows, seeded, keep_shows, keep_days, protect_shows, protect_data, hardened, polls, flows, partial, app, backup, notify, operators, audiences, suggestions, brand, roles, groups, settings, extends'
- claim: a sentence
  text: "demo\n"
  says:
    - 't.yml:1:1: the file contains ''demo'': a topology is a mapping with name, provider, image, network, shows, seeded, keep_shows, keep_days, protect_shows, protect_data, hardened, polls, flows, partial, app, backup, notify, operators, audiences, suggestions, brand, roles, groups, settings, extends'
- claim: an open bracket
  text: "name: [a\nb: c\n"
  says:
    - 't.yml:2:2: not YAML: expected '','' or '']'', but got '':'': close the bracket of line 1, and separate its items with commas'
- claim: a tab
  text: "groups:\n\tcache: {}\n"
  says:
    - 't.yml:2:1: not YAML: a tab: indent with spaces'
- claim: two documents
  text: "name: a\n---\nname: b\n"
  says:
    - 't.yml:2:1: not YAML: but found another document'
- claim: a Python object
  text: "name: !!python/object:os.system a\n"
  says:
    - 't.yml:1:7: not YAML: could not determine a constructor for the tag ''tag:yaml.org,2002:python/object:os.system'''
- claim: a date that no calendar has
  text: "shows: [2026-13-41]\n"
  says:
    - 't.yml:1:9: not YAML: no calendar has this date: write year-month-day, or put it in quotes if it is a name'
- claim: a list that holds itself
  text: "shows: &s [*s]\n"
  says:
    - 't.yml:1:1: name is missing: write at most 31 lower-case letters, digits and dashes, beginning with a letter, for example demo'
    - 't.yml:1:1: provider is missing: write one of nspawn, vagrant:lxc, vagrant:virtualbox, vagrant:vmware_desktop, vagrant:libvirt, ec2, ssh, processes'
    - 't.yml:1:1: image is missing: write one of bookworm, trixie'
    - 't.yml:1:1: groups is missing: declare at least one, with roles, count and memory_mb'
    - 't.yml:1:8: a show is a list: write lower-case letters, digits and dashes, for example quiz-20261121'
- claim: nothing that a topology needs
  text: "shows: [a]\n"
  says:
    - 't.yml:1:1: name is missing: write at most 31 lower-case letters, digits and dashes, beginning with a letter, for example demo'
    - 't.yml:1:1: provider is missing: write one of nspawn, vagrant:lxc, vagrant:virtualbox, vagrant:vmware_desktop, vagrant:libvirt, ec2, ssh, processes'
    - 't.yml:1:1: image is missing: write one of bookworm, trixie'
    - 't.yml:1:1: groups is missing: declare at least one, with roles, count and memory_mb'
- claim: a misspelt key at the top
  replace: ["image: bookworm", "imgae: bookworm"]
  says:
    - 't.yml:3:1: unknown key imgae: did you mean image?'
- claim: a key that is like none
  append: "colour: blue\n"
  says:
    - 't.yml:13:1: unknown key colour: the keys of a topology are name, provider, image, network, shows, seeded, keep_shows, keep_days, protect_shows, protect_data, hardened, polls, flows, partial, app, backup, notify, operators, audiences, suggestions, brand, roles, groups, settings, extends'
- claim: a key that stands twice
  append: "image: trixie\n"
  says:
    - 't.yml:13:1: image is already defined in line 3: keep one of them'
- claim: a group that stands twice
  replace: ["  store:", "  cache: {roles: [redis], count: 1, memory_mb: 256}\n  store:"]
  says:
    - 't.yml:7:3: cache is already defined in line 6: keep one of them'
- claim: a key that YAML takes for true
  append: "yes: 1\n"
  says:
    - 't.yml:13:1: key yes is not a string in YAML: write a name, or put it in quotes'
- claim: a number as name
  replace: ["name: small", "name: 7"]
  says:
    - 't.yml:1:7: name is the number 7: write at most 31 lower-case letters, digits and dashes, beginning with a letter, for example demo'
- claim: a name that YAML takes for false
  replace: ["name: small", "name: no"]
  says:
    - 't.yml:1:7: name is false (YAML reads yes, no, on and off as true or false): write at most 31 lower-case letters, digits and dashes, beginning with a letter, for example demo'
- claim: a name in capitals
  replace: ["name: small", "name: Small"]
  says:
    - 't.yml:1:7: name is ''Small'': write at most 31 lower-case letters, digits and dashes, beginning with a letter, for example demo'
- claim: an unknown provider
  replace: ["provider: nspawn", "provider: docker"]
  says:
    - 't.yml:2:11: provider is ''docker'': write one of nspawn, vagrant:lxc, vagrant:virtualbox, vagrant:vmware_desktop, vagrant:libvirt, ec2, ssh, processes'
- claim: a misspelt provider
  replace: ["provider: nspawn", "provider: nspwan"]
  says:
    - 't.yml:2:11: provider is ''nspwan'': did you mean nspawn?'
- claim: an image that there is not
  replace: ["image: bookworm", "image: buster"]
  says:
    - 't.yml:3:8: image is ''buster'': write one of bookworm, trixie'
- claim: a misspelt image
  replace: ["image: bookworm", "image: bookwrom"]
  says:
    - 't.yml:3:8: image is ''bookwrom'': did you mean bookworm?'
- claim: a number as image
  replace: ["image: bookworm", "image: 12"]
  says:
    - 't.yml:3:8: image is the number 12: write one of bookworm, trixie'
- claim: no shows
  replace: ["[quiz-20261121]", "[]"]
  says:
    - 't.yml:4:8: shows is a list without entries: list at least one, for example [quiz-20261121]'
- claim: one show that is no list
  replace: ["[quiz-20261121]", "quiz-20261121"]
  says:
    - 't.yml:4:8: shows is ''quiz-20261121'': list at least one, for example [quiz-20261121]'
- claim: shows in capitals, dates and twice
  replace: ["[quiz-20261121]", "[Quiz, 2026-11-21, a, b, a]"]
  says:
    - 't.yml:4:9: a show is ''Quiz'': write lower-case letters, digits and dashes, for example quiz-20261121'
    - 't.yml:4:15: a show is the date 2026-11-21: write lower-case letters, digits and dashes, for example quiz-20261121'
    - 't.yml:4:33: show a is listed twice: keep one of them'
- claim: groups as a list
  text: "name: a\nprovider: nspawn\nimage: bookworm\nshows: [a]\ngroups: [redis]\n"
  says:
    - 't.yml:5:9: groups is a list: declare at least one, with roles, count and memory_mb'
- claim: a group's name in capitals
  replace: ["  cache:", "  Cache:"]
  says:
    - 't.yml:6:3: group ''Cache'': write at most 31 lower-case letters, digits and dashes, beginning with a letter, for example store'
- claim: a group that is a number
  replace: ["{roles: [redis], count: 2, memory_mb: 256}", "3"]
  says:
    - 't.yml:6:10: group cache is the number 3: write roles, count and memory_mb'
- claim: a group without anything
  replace: ["{roles: [redis], count: 2, memory_mb: 256}", "{}"]
  says:
    - 't.yml:6:3: roles of group cache is missing: list at least one ([base] is a bare host), for example [redis]'
    - 't.yml:6:3: count of group cache is missing: write a whole number from 1 to 245'
    - 't.yml:6:3: memory_mb of group cache is missing: write a whole number from 64 to 1048576'
- claim: misspelt keys of a group
  replace: ["{roles: [redis], count: 2, memory_mb: 256}", "{role: [redis], cuont: 2, memory: 256}"]
  says:
    - 't.yml:6:11: unknown key role: did you mean roles?'
    - 't.yml:6:26: unknown key cuont: did you mean count?'
    - 't.yml:6:36: unknown key memory: did you mean memory_mb?'
- claim: a misspelt role
  replace: ["[redis]", "[reddis]"]
  says:
    - 't.yml:6:19: role reddis of group cache is unknown: did you mean redis?'
- claim: a role that is made of daemons
  replace: ["hdfs/namenode", "hdfs"]
  says:
    - 't.yml:8:24: role hdfs of group store is unknown: the role consists of daemons: write hdfs/journalnode, hdfs/namenode, hdfs/datanode'
- claim: a daemon written as a group
  replace: ["hdfs/namenode", "hdfs_namenode"]
  says:
    - 't.yml:8:24: role hdfs_namenode of group store is unknown: did you mean hdfs/namenode?'
- claim: a role listed twice
  replace: ["[redis]", "[redis, redis]"]
  says:
    - 't.yml:6:26: role redis of group cache is listed twice: keep one of them'
- claim: roles of wrong types
  replace: ["[redis]", "[7, [redis], null]"]
  says:
    - 't.yml:6:19: a role of group cache is the number 7: write one of app/process, app/web, app/worker, balancer, base, collectd/receiver, collector, guard, hbase/master, hbase/regionserver, hbase/thrift, hdfs/datanode, hdfs/journalnode, hdfs/namenode, jenkins, logs/store, monitoring, moto, nagios, redis, redis/sentinel, shipper, stream, warehouse, zookeeper'
    - 't.yml:6:22: a role of group cache is a list: write one of app/process, app/web, app/worker, balancer, base, collectd/receiver, collector, guard, hbase/master, hbase/regionserver, hbase/thrift, hdfs/datanode, hdfs/journalnode, hdfs/namenode, jenkins, logs/store, monitoring, moto, nagios, redis, redis/sentinel, shipper, stream, warehouse, zookeeper'
    - 't.yml:6:31: a role of group cache is nothing: write one of app/process, app/web, app/worker, balancer, base, collectd/receiver, collector, guard, hbase/master, hbase/regionserver, hbase/thrift, hdfs/datanode, hdfs/journalnode, hdfs/namenode, jenkins, logs/store, monitoring, moto, nagios, redis, redis/sentinel, shipper, stream, warehouse, zookeeper'
- claim: optional that is no truth value
  replace: ["count: 2, memory_mb: 256", "count: 2, memory_mb: 256, optional: maybe"]
  says:
    - "t.yml:6:63: optional of group cache is 'maybe': write true, or leave it out"
- claim: one role that is no list
  replace: ["[redis]", "redis"]
  says:
    - 't.yml:6:18: roles of group cache is ''redis'': list at least one ([base] is a bare host), for example [redis]'
- claim: a count in words
  replace: ["count: 2", "count: two"]
  says:
    - 't.yml:6:34: count of group cache is ''two'': write a whole number from 1 to 245'
- claim: a count that is true
  replace: ["count: 2", "count: yes"]
  says:
    - 't.yml:6:34: count of group cache is true (YAML reads yes, no, on and off as true or false): write a whole number from 1 to 245'
- claim: a count of none
  replace: ["count: 2", "count: 0"]
  says:
    - 't.yml:6:34: count of group cache is the number 0: write a whole number from 1 to 245'
- claim: a negative count
  replace: ["count: 2", "count: -1"]
  says:
    - 't.yml:6:34: count of group cache is the number -1: write a whole number from 1 to 245'
- claim: a half host
  replace: ["count: 2", "count: 1.5"]
  says:
    - 't.yml:6:34: count of group cache is the number 1.5: write a whole number from 1 to 245'
- claim: a huge count
  replace: ["count: 2", "count: 1000000000000"]
  says:
    - 't.yml:6:34: count of group cache is the number 1000000000000: write a whole number from 1 to 245'
- claim: more hosts than addresses
  replace: ["count: 2", "count: 245"]
  says:
    - 't.yml:6:3: 246 hosts in total, but the network has only 245 addresses: declare fewer'
- claim: too little memory for any host
  replace: ["memory_mb: 256", "memory_mb: 16"]
  says:
    - 't.yml:6:48: memory_mb of group cache is the number 16: write a whole number from 64 to 1048576'
- claim: a cap of no CPU, and a weight that is none
  replace: ["memory_mb: 1024", "memory_mb: 1024\n    cpus: 0\n    cpu_weight: heavy"]
  says:
    - 't.yml:11:11: cpus of group store is the number 0: write the maximum number of CPUs, from 0.01 to 1024'
    - 't.yml:12:17: cpu_weight of group store is ''heavy'': write a whole number from 1 to 10000'
- claim: too little memory for its JVMs
  replace: ["memory_mb: 1024", "memory_mb: 400"]
  says:
    - 't.yml:10:16: group store: 400 MiB are not enough for zookeeper, hdfs_namenode: set memory_mb of the group to 476'
- claim: an even quorum
  replace: ["[redis], count: 2", "[zookeeper], count: 3"]
  says:
    - 't.yml:6:52: group cache: 256 MiB are not enough for zookeeper: set memory_mb of the group to 302'
    - 't.yml:9:12: 4 zookeeper hosts (groups cache, store) tolerate no more failures than 3: use 3 or 5 in all'
- claim: three NameNodes
  replace: ["    count: 1", "    count: 3"]
  says:
    - 't.yml:9:12: hdfs/namenode is on 3 hosts, but at most 2 are allowed: give the further hosts a separate group without it'
    - 't.yml:9:12: hdfs/journalnode belongs to several hdfs/namenode hosts, and there are 3: add hdfs/journalnode to three hosts'
- claim: JournalNodes for one NameNode
  replace: ["[zookeeper, hdfs/namenode]", "[zookeeper, hdfs/namenode, hdfs/journalnode]"]
  says:
    - 't.yml:9:12: hdfs/journalnode belongs to several hdfs/namenode hosts, and there is only 1: use two, or remove hdfs/journalnode'
- claim: HBase without a file system and a quorum
  replace: ["[redis]", "[hbase/master]"]
  says:
    - 't.yml:6:19: hbase/master needs hdfs/datanode, which no group has: add this to a group''s roles, or write partial: true if these hosts need not work by themselves'
    - 't.yml:6:55: group cache: 256 MiB are not enough for hbase_master: set memory_mb of the group to 302'
- claim: a shipper without HBase
  replace: ["[redis]", "[shipper]"]
  says:
    - 't.yml:6:19: shipper needs hbase/master, hbase/regionserver, hbase/thrift, which no group has: add this to a group''s roles, or write partial: true if these hosts need not work by themselves'
- claim: partial in words
  append: "partial: maybe\n"
  says:
    - 't.yml:13:10: partial is ''maybe'': write true, or leave it out'
- claim: keep_shows that is no number
  append: "keep_shows: true\n"
  says:
    - 't.yml:13:13: keep_shows is true (YAML reads yes, no, on and off as true or false): write a whole number of at least 1'
- claim: keep_shows that is zero
  append: "keep_shows: 0\n"
  says:
    - 't.yml:13:13: keep_shows is the number 0: write a whole number of at least 1'
- claim: two roles on one port
  replace: ["[zookeeper, hdfs/namenode]", "[zookeeper, hdfs/namenode, collector]"]
  append: "  collector_port: 2181\n"
  says:
    - 't.yml:13:19: zookeeper (client) and collector (http) would open port 2181 on each host of group store: set collector_port under settings, or use different groups'
- claim: two ports of one role on one
  append: "  zookeeper_peer_port: 3888\n"
  says:
    - 't.yml:13:24: zookeeper (peer) and zookeeper (election) would open port 3888 on each host of group store: set zookeeper_peer_port or zookeeper_election_port under settings, or use different groups'
- claim: a setting of a wrong type
  replace: ["redis_maxmemory_mb: 64", "redis_maxmemory_mb: lots"]
  says:
    - 't.yml:12:23: redis_maxmemory_mb: this is ''lots'': write a whole number, for example 0'
- claim: a misspelt setting
  replace: ["redis_maxmemory_mb: 64", "redis_maxmemoy_mb: 64"]
  says:
    - 't.yml:12:22: redis_maxmemoy_mb: Redis has no such setting (did you mean redis_maxmemory_mb?)'
- claim: a setting of a misspelt role
  replace: ["redis_maxmemory_mb: 64", "rediss_port: 1"]
  says:
    - 't.yml:12:3: rediss_port: no role has such a setting: did you mean redis_port?'
- claim: a setting of no role
  replace: ["redis_maxmemory_mb: 64", "colour: blue"]
  says:
    - 't.yml:12:3: colour: no role has such a setting: settings begin with the name of a role, as in redis_maxmemory_mb'
- claim: settings out of range
  append: "  redis_port: 70000\n  collector_segment_mb: -1\n"
  says:
    - 't.yml:13:15: redis_port is the number 70000: write a number from 1 to 65535'
    - 't.yml:14:25: collector_segment_mb is the number -1: write a number of at least 0'
- claim: regions too small for HBase
  append: "  hbase_region_mb: 1\n"
  says:
    - 't.yml:13:20: hbase_region_mb is the number 1: write a number of at least 2'
- claim: settings as a list
  replace: ["  redis_maxmemory_mb: 64", "  - redis_maxmemory_mb"]
  says:
    - 't.yml:12:3: settings is a list: write flat keys, for example redis_maxmemory_mb: 64'
- claim: a public network
  append: "network: 8.8.8.0/24\n"
  says:
    - 't.yml:13:10: network is ''8.8.8.0/24'': write a private network from /24 to /28, for example 10.20.30.0/24'
- claim: a network with a host's bits
  append: "network: 10.20.30.1/24\n"
  says:
    - 't.yml:13:10: network is ''10.20.30.1/24'': write a private network from /24 to /28, for example 10.20.30.0/24'
- claim: a network that is too large
  append: "network: 10.0.0.0/8\n"
  says:
    - 't.yml:13:10: network is ''10.0.0.0/8'': write a private network from /24 to /28, for example 10.20.30.0/24'
- claim: addresses without a network
  replace: ["memory_mb: 256", "memory_mb: 256, addresses: [10.20.30.10, 10.20.30.11]"]
  says:
    - 't.yml:6:65: address 10.20.30.10 of group cache: fixed addresses need a declared network: write network: 10.20.30.0/24 at the top'
    - 't.yml:6:78: address 10.20.30.11 of group cache: fixed addresses need a declared network: write network: 10.20.30.0/24 at the top'
- claim: addresses that are outside, reserved, taken and no addresses
  replace: ["count: 2, memory_mb: 256", "count: 6, memory_mb: 256, addresses: [10.20.31.10, 10.20.30.1, 10.20.30.255, 10.20.30.20, 10.20.30.20, 10.20.30]"]
  append: "network: 10.20.30.0/24\n"
  says:
    - 't.yml:6:65: address 10.20.31.10 of group cache is outside of network 10.20.30.0/24: choose 10.20.30.10 to 10.20.30.254'
    - 't.yml:6:78: address 10.20.30.1 of group cache is reserved: choose 10.20.30.10 to 10.20.30.254'
    - 't.yml:6:90: address 10.20.30.255 of group cache is reserved: choose 10.20.30.10 to 10.20.30.254'
    - 't.yml:6:117: address 10.20.30.20 of group cache is also in group cache: give each host a different address'
    - 't.yml:6:130: address ''10.20.30'' of group cache: write four numbers, as in 10.20.30.10'
- claim: fewer addresses than hosts
  replace: ["memory_mb: 256", "memory_mb: 256, addresses: [10.20.30.10]"]
  append: "network: 10.20.30.0/24\n"
  says:
    - 't.yml:6:64: group cache has 1 address for 2 hosts: list one for each host'
- claim: an address in two groups
  replace: ["memory_mb: 256}\n  store:\n", "memory_mb: 256, addresses: [10.20.30.10, 10.20.30.11]}\n  store:\n    addresses: [10.20.30.11]\n"]
  append: "network: 10.20.30.0/24\n"
  says:
    - 't.yml:8:17: address 10.20.30.11 of group store is also in group cache: give each host a different address'
- claim: seeded shows that are no list
  append: "seeded: quiz-20261121\n"
  says:
    - 't.yml:13:9: seeded is ''quiz-20261121'': list some of shows, for example [quiz-20261114]'
- claim: seeded shows that are not declared, that stand twice, and that rehearsals are of
  append: "seeded: [quiz-20261114, quiz-20261121, quiz-20261114]\n"
  says:
    - 't.yml:13:10: seeded show is ''quiz-20261114'': list it under shows too'
    - 't.yml:13:25: seeded show quiz-20261121 is the first show, which is reserved for rehearsals: write another one'
    - 't.yml:13:40: seeded show quiz-20261114 is listed twice: keep one of them'
- claim: flows that are no mapping
  append: "flows: kinesis\n"
  says:
    - 't.yml:13:8: flows is ''kinesis'': name each flow, as in {partner: {source: spool, sink: "kinesis:quiz-events"}}'
- claim: a flow without an end, one with others than there are, and one that goes nowhere
  append: "flows:\n  a: {source: spool, region: eu-central-1}\n  b: {source: redis, sink: kinesis, region: here, show: x}\n  C: spool\n  d: {source: spool, sink: collector, region: eu-central-1}\n"
  says:
    - 't.yml:14:3: sink of flow a is missing: write collector, or a stream, as in kinesis:quiz-events'
    - 't.yml:15:15: source of flow b is ''redis'': write spool, or a stream, as in kinesis:quiz-events'
    - 't.yml:15:28: sink of flow b is ''kinesis'': write collector, or a stream, as in kinesis:quiz-events'
    - 't.yml:15:45: region of flow b is ''here'': write the region of its stream, for example region: eu-central-1'
    - 't.yml:15:51: unknown key show: did you mean shows?'
    - 't.yml:16:3: flow ''C'': write at most 31 lower-case letters, digits and dashes, beginning with a letter, for example partner'
    - 't.yml:16:6: flow C is ''spool'': write source and sink, as in {source: spool, sink: "kinesis:quiz-events"}'
    - 't.yml:17:28: flow d goes from spool to collector: write source: spool with a stream as sink, or a stream as source with sink: collector'
- claim: a stream that is read by nobody, by halves, and what it is written by
  append: "flows:\n  a: {source: 'kinesis:votes', sink: collector, types: [vote], region: eu-central-1}\n  b: {source: spool, sink: 'kinesis:votes', region: eu-central-1}\n"
  says:
    - 't.yml:14:15: flow a reads the stream that flow b writes, which is an endless loop: use different streams'
    - 't.yml:14:15: no group reads the stream of flow a: add stream to the roles of a group with a collector and count: 1'
    - 't.yml:14:49: types of flow a: not available for a stream as source: remove it'
- claim: a flow without a region, of a show that is not declared, and of no type
  append: "flows:\n  a:\n    source: spool\n    sink: kinesis:votes\n    shows: [quiz-20261122]\n    types: vote\n"
  says:
    - 't.yml:14:3: region of flow a is missing: write the region of its stream, for example region: eu-central-1'
    - 't.yml:17:13: flow a has a show ''quiz-20261122'': did you mean quiz-20261121?'
    - 't.yml:18:12: types of flow a is ''vote'': list types of events, as in [vote], or leave it out'
- claim: many mistakes at once
  text: |
    name: Many
    provider: docker
    image: 12
    shows: []
    groups:
      a: {roles: [reddis], count: 0, memory_mb: 1}
    settings: {redis_prot: 1}
  says:
    - 't.yml:1:7: name is ''Many'': write at most 31 lower-case letters, digits and dashes, beginning with a letter, for example demo'
    - 't.yml:2:11: provider is ''docker'': write one of nspawn, vagrant:lxc, vagrant:virtualbox, vagrant:vmware_desktop, vagrant:libvirt, ec2, ssh, processes'
    - 't.yml:3:8: image is the number 12: write one of bookworm, trixie'
    - 't.yml:4:8: shows is a list without entries: list at least one, for example [quiz-20261121]'
    - 't.yml:6:15: role reddis of group a is unknown: did you mean redis?'
    - 't.yml:6:31: count of group a is the number 0: write a whole number from 1 to 245'
    - 't.yml:6:45: memory_mb of group a is the number 1: write a whole number from 64 to 1048576'
    - 't.yml:7:24: redis_prot: Redis has no such setting (did you mean redis_port?)'
- claim: audiences that are a list
  append: "audiences: [loyal]\n"
  says:
    - 't.yml:13:12: audiences is a list: name each audience and its rule, as in {loyal: {did: vote, in: 3 of the last 5 shows, not_in: this one}}'
- claim: an audience with a misspelt key
  append: "audiences: {loyal: {did: vote, notin: this one}}\n"
  says:
    - 't.yml:13:32: unknown key notin: did you mean not_in?'
- claim: an audience in more shows than there are
  append: "audiences: {loyal: {did: vote, in: 6 of the last 5 shows}}\n"
  says:
    - 't.yml:13:36: in of audience loyal is ''6 of the last 5 shows'': the number is out of range: write 1 to 5 of the last 5 shows'
- claim: an audience in shows that nobody can count
  append: "audiences: {loyal: {in: most shows, not_in: 3}}\n"
  says:
    - 't.yml:13:25: in of audience loyal is ''most shows'': write 3 of the last 5 shows, this one, or a show''s name'
    - 't.yml:13:45: not_in of audience loyal is the number 3: write 3 of the last 5 shows, this one, or a show''s name'
- claim: an audience that is not in some of several shows
  append: "audiences: {loyal: {not_in: 2 of the last 5 shows}}\n"
  says:
    - 't.yml:13:29: not_in of audience loyal is ''2 of the last 5 shows'': it always excludes viewers of all these shows: remove ''2 of'''
- claim: an audience of a show that is not declared
  append: "audiences: {loyal: {in: quiz-20261112}}\n"
  says:
    - 't.yml:13:25: in of audience loyal is ''quiz-20261112'': quiz-20261112 is not among the shows: did you mean quiz-20261121?'
- claim: an audience whose query is not there
  append: "audiences: {givers: ../givers.sql, Loyal: {did: 7}}\n"
  says:
    - 't.yml:13:21: audience givers is ''../givers.sql'': write {did: vote, in: 3 of the last 5 shows, not_in: this one}, or the name of an .sql file in the folder audiences'
    - 't.yml:13:36: audience ''Loyal'': write small letters, digits and dashes, for example loyal-but-away'
    - 't.yml:13:49: did of audience Loyal is the number 7: write a type of events, or several, as in [vote, answer]'
- claim: suggestions of nothing
  append: "suggestions: {item: item, from: [enemies], keep: 0, form: 1}\n"
  says:
    - 't.yml:13:1: type of suggestions is missing: write the type of events that name an item, for example open'
    - 't.yml:13:21: item of suggestions is ''item'': write where, as in data.item'
    - 't.yml:13:34: a source is ''enemies'': write one of similar, friends'
    - 't.yml:13:50: keep of suggestions is the number 0: write how many a viewer gets, from 1 to 50'
    - 't.yml:13:53: unknown key form: did you mean from?'
