"""The real exporter, with its unit's options and its user's permissions, has the metrics that Redis' alerts read."""

import json
import re
import subprocess
from contextlib import closing, suppress

import jinja2
import pytest

from bench.ports import free_port
from primetime.core.paths import REPO
from primetime.verify.prometheus_text import samples
from roles.redis.settings import RedisExporter
from tests.support.servers.redis_sentinels import PASSWORDS, Replicated
from tests.support.waiting import wait_for

pytestmark = pytest.mark.release


def test_it_counts_the_gaps(tmp_path):
    with closing(Replicated(tmp_path)) as cluster:
        host, exporter, passwords = cluster.primary(), RedisExporter(port=free_port()), tmp_path / "passwords.json"
        urls = [f"redis://{user}{host.address}:{cluster.redis.port}" for user in ("", "monitoring@")]
        passwords.write_text(json.dumps(dict.fromkeys(urls, PASSWORDS["monitoring"])))
        values = {"exporter": exporter, "redis": cluster.redis, "address": host.address, "passwords": passwords}
        unit = (REPO / "templates/redis/primetime-redis-exporter.service.j2").read_text().replace("\\\n", "")
        command = jinja2.Template(re.findall("ExecStart=(.*)", unit)[0]).render(values)

        def has(gaps):
            with suppress(OSError):
                found = samples(host.address, exporter.port)
                return found.get('redis_keys_count{db="db0",key="gap:*"}') == gaps and found

        with subprocess.Popen(command.split()) as process:
            try:
                assert wait_for(lambda: has(0), "no gap")["redis_aof_last_write_status"] == 1
                host.client("shipper").hset("gap:spool-w00", "1:0", "3:0")
                wait_for(lambda: has(1), "the gap")
            finally:
                process.kill()
