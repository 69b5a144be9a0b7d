"""Every limit on input, at its last good and its first bad value. A new limit gets a row in LIMITS.

The numbers are written out, and not imported: a change of a limit must fail here.
"""

from collections.abc import Iterator
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

import pytest

from primetime.artifacts.release import procfile, source
from primetime.cli.stage import parsed_scale
from primetime.core import paths
from primetime.core.event import crockford
from primetime.core.parsing import quantities
from primetime.core.parsing.text_files import read_text
from primetime.data.archive.databases import table
from primetime.data.storage import classify
from primetime.data.storage.hbase import encoding
from primetime.shows.audience import friends, rundown
from primetime.shows.drills import feature
from primetime.shows.rehearsal.plan import Plan
from primetime.shows.report.time_range import report_window
from primetime.topology.parsing import yaml_source
from primetime.topology.shows.capacity import Load
from primetime.workflows.shows import rehearse
from primetime.workflows.shows.show_calendar import end_of_period
from tests.support import limit_probes as probes
from tests.support import shipping
from tests.support.aws.topologies import topology
from tests.support.edited_topologies import LOCAL, with_value
from tests.support.limit_probes import Place, Probe, call, counted, ec2, field, file, letters, local
from tests.support.servers.collector_server import collector

KIB, DAY_MS = 1024, 86_400_000
NOW = datetime(2026, 11, 28, tzinfo=UTC)
SMALL_NETWORK = {**LOCAL, "network": "10.20.30.0/28"}
JOURNALS = with_value(LOCAL, "groups.journal", {"roles": ["hdfs/journalnode"], "count": 3, "memory_mb": 1024})
ID = "0" * 25
SERVERS = {
    **{"name": "racks", "provider": "ssh", "network": "10.0.0.0/22", "controllers": ["10.0.3.7/32"], "ssh": {}},
    "shows": ["quiz"],
    "groups": {"cache": {"roles": ["redis"], "memory_mb": 512, "hosts": [{"address": "10.0.1.5"}]}},
}
STORE = with_value(LOCAL, "groups.store", {"roles": ["hbase/master", "hbase/thrift"], "count": 1, "memory_mb": 4096})
BACKUP = with_value(STORE, "backup", {"to": "s3://safe/small", "every": "1d"})


def seconds(number: int) -> str:
    return f"{number}s"


def named(value: Any = None, letter: str = "a") -> Any:
    """Builds a mapping with one key of some length."""
    return lambda length: {letter * length: value}


def also(existing: dict[str, Any], value: Any) -> Any:
    return lambda length: {**existing, letters(length): value}


def listed(length: int) -> list[str]:
    return [letters(length)]


def numbered(count: int) -> list[str]:
    return [f"n{number}" for number in range(count)]


def zones(count: int) -> list[str]:
    return [f"eu-central-1{letter}" for letter in "abcdefghi"[:count]]


def host_name(length: int) -> str:
    return ("abcdefghi." * 30)[: length - 5].rstrip(".").ljust(length - 4, "a") + ".org"


def group(role: str, key: str) -> Any:
    return lambda value: {"roles": [role], "count": 1, "memory_mb": 4096, key: value}


def address(last: int) -> list[str]:
    return [f"10.20.30.{last}"]


def stored(value: Any, place: Place) -> str:
    """The shipper's own check of a position, on its fast and its slow path."""
    event = shipping.event(1, pos_ms=value)
    classify.select(shipping.event(1))
    found = classify.select(event)
    assert (classify.decode_row_fields([event]) is None) == isinstance(found, classify.Rejected)
    return found.reason if isinstance(found, classify.Rejected) else ""


def report(length_s: int) -> None:
    report_window("quiz", (NOW - timedelta(seconds=length_s), NOW), [], [], NOW)


def rehearsal(key: str) -> Probe:
    return call(lambda value: Plan(**{"show": "quiz", "updates": 10, "seconds": 1, key: value}))


def drill(events: int) -> None:
    feature.parse(f"Scenario: x\nGiven a burst of {events} events in 60 min\nThen no alert fires", "x.feature")


def jump_host(port: int) -> dict[str, str]:
    return {"jump": f"ops@jump.example.test:{port}"}


def generators(count: int) -> None:
    rehearse.require_generators_possible(topology(), rehearse.Plan("quiz", 100_000, 5), count)


def friend(length: int) -> None:
    friends.read(f"anna,{letters(length)}".encode(), "friends.csv")


def last_part(end: str) -> None:
    rundown.read(f"start,end,title\n00:00:00,00:10:00,Opening\n00:10:00,{end},Finale".encode(), "rundown.csv", None)


def aliases(count: int) -> None:
    yaml_source.source(f"[&list {[0] * 999}{', *list' * count}]", "t.yml")


def cell(size: int) -> None:
    encoding.validated_size(b"r", [(b"", bytes(size - 1 - encoding.CELL_OVERHEAD), 0)])


WORKER, QUEUE, SHOW = "groups.worker", "app.queues.resize", "shows.0"
COLLECTOR, CACHE, SCALE_BY = "groups.collector", "groups.cache", "groups.worker.scale_by"

# limit: (probe, last good value, first bad value, part of the refusal)
LIMITS: dict[str, tuple[Probe, Any, Any, str]] = {
    # The collector
    "bytes of a user": (field("user", letters), 256, 257, "400 event 0 has a user longer than 256 bytes"),
    "bytes of a user in UTF-8": (field("user"), "é" * 128, "é" * 128 + "a", "user longer than 256 bytes"),
    "bytes of a beacon's user": (probes.beacon_user, 256, 257, "user longer than 256 bytes"),
    "bytes of a type": (field("type", letters), 64, 65, "400 event 0 has a type longer than 64 bytes"),
    "first position": (field("pos_ms"), 0, -1, "pos_ms that is not a whole number"),
    "last position": (field("pos_ms"), DAY_MS, DAY_MS + 1, "pos_ms that is not a whole number"),
    "highest id": (field("id"), "7" + "Z" * 25, "8" + ID, "id that is not a ULID"),
    "shortest id": (field("id"), "0" + ID, ID, "id that is not a ULID"),
    "longest id": (field("id"), "1" + ID, "10" + ID, "id that is not a ULID"),
    "levels of an event": (field("data", probes.nested), 32, 33, "nested deeper than 32"),
    "fewest events of a batch": (probes.batch, 1, 0, "the array is empty"),
    "most events of a batch": (probes.batch, 100, 101, "more than 100 events"),
    "bytes of a body": (probes.body, 256 * KIB, 256 * KIB + 1, "413"),
    "bytes of an unpacked body": (probes.unpacked_body, 256 * KIB, 256 * KIB + 1, "413 the body is larger"),
    "bytes of a request line": (probes.request_line, 8 * KIB, 8 * KIB + 1, "414"),
    "bytes of a header": (probes.header_line, 8 * KIB, 8 * KIB + 1, "431"),
    "events of a viewer": (probes.events_of_a_viewer, 5, 6, "429 more than 5 events of one viewer"),
    # The shipper and HBase
    "first stored position": (stored, 0, -1, "pos_ms is missing or not an integer"),
    "last stored position": (stored, DAY_MS, DAY_MS + 1, "pos_ms is missing or not an integer"),
    "counted type": (probes.counted_type, 64, 65, "0:unknown"),
    "counted user": (counted("user"), 256, 257, "not counted"),
    "counted poll": (counted("poll"), 64, 65, "not counted"),
    "counted choice": (counted("choice"), 64, 65, "not counted"),
    "counted user, slow path": (counted("user", b"{}"), 256, 257, "not counted"),
    "counted poll, slow path": (counted("poll", b"{}"), 64, 65, "not counted"),
    "counted choice, slow path": (counted("choice", b"{}"), 64, 65, "not counted"),
    "shortest row key": (call(lambda size: encoding.validated_key(bytes(size))), 1, 0, "a row key has 1 to 32767"),
    "longest row key": (
        call(lambda size: encoding.validated_key(bytes(size))),
        32767,
        32768,
        "a row key has 1 to 32767",
    ),
    "bytes of a cell": (call(cell), 10 << 20, (10 << 20) + 1, "a cell of 10485761 bytes"),
    "time of a cell": (call(lambda ms: encoding.validated_size(b"r", [(b"", b"", ms)])), 0, -1, "before 1970"),
    "number in an id": (call(lambda number: crockford(number, 2)), 1023, 1024, "does not fit"),
    # The viewers' HTTP server
    "bytes of a request for a viewer": (probes.viewer_request, 16 * KIB, 16 * KIB + 1, "HTTP/1.1 431"),
    # Every topology
    "name of a topology": (local("name", letters), 31, 32, "at most 31"),
    "name of a group": (local("groups", also(LOCAL["groups"], group("redis", "count")(1))), 31, 32, "at most 31"),
    "name of a show": (local(f"{SHOW}.name", letters), 63, 64, "64 letters (at most 63)"),
    "shortest show": (local(f"{SHOW}.lasts", seconds), 300, 299, "at least five minutes"),
    "shortest lead": (local(f"{SHOW}.lead", seconds), 901, 900, "reserved for repairs"),
    "longest lead": (local(f"{SHOW}.lead", seconds), 43_200, 43_201, "lead of show quiz"),
    "overrun without a unit": (local(f"{SHOW}.overrun"), 300, 299, "has no unit"),
    "fewest updates of a show": (local(f"{SHOW}.updates"), 1, 0, "updates of show quiz"),
    "smallest batch of a show": (local(f"{SHOW}.batch"), 1, 0, "batch of show quiz"),
    "kept days": (local("keep_days"), 1, 0, "keep_days is"),
    "kept shows": (local("keep_shows"), 1, 0, "keep_shows is"),
    "fewest choices": (local("polls.final", numbered), 2, 1, "list 2 to 40 choices"),
    "most choices": (local("polls.final", numbered), 40, 41, "has 41 choices: list 2 to 40"),
    "fewest votes": (local("polls.final", lambda n: {"choices": [1, 2], "votes_per_viewer": n}), 1, 0, "1 to 100"),
    "most votes": (local("polls.final", lambda n: {"choices": [1, 2], "votes_per_viewer": n}), 100, 101, "1 to 100"),
    "shortest choice": (local("polls.final.0", letters), 1, 0, "1 to 64 characters"),
    "longest choice": (local("polls.final.0", letters), 64, 65, "1 to 64 characters"),
    "name of a flow": (local("flows", named(LOCAL["flows"]["partner"])), 31, 32, "at most 31"),
    "name of a stream": (local("flows.partner.sink", lambda n: f"kinesis:{letters(n)}"), 128, 129, "sink of flow"),
    "type of a flow": (local("flows.partner.types", listed), 64, 65, "at most 64 letters"),
    "name of an audience": (local("audiences", named({"did": "vote"})), 63, 64, "audience 'a"),
    "fewest shows of an audience": (local("audiences.loyal.in", "{} of the last 5".format), 1, 0, "out of range"),
    "most shows of an audience": (local("audiences.loyal.in", "{} of the last 5".format), 5, 6, "out of range"),
    "bytes of a query": (probes.query_file, 100_000, 100_001, "more than 100 KB"),
    "fewest suggestions": (local("suggestions.keep"), 1, 0, "from 1 to 50"),
    "most suggestions": (local("suggestions.keep"), 50, 51, "from 1 to 50"),
    "lowest port": (local("settings.redis_port"), 1, 0, "from 1 to 65535"),
    "highest port": (local("settings.redis_port"), 65535, 65536, "from 1 to 65535"),
    "size in a setting": (local("settings.collector_segment_filled_mb"), 0, -1, "at least 0"),
    "milliseconds in a setting": (local("settings.collector_commit_rest_ms"), 0, -1, "at least 0"),
    "seconds in a setting": (local("settings.collector_acme_wait_s"), 0, -1, "at least 0"),
    "hosts of a single daemon": (local("groups.other", group("monitoring", "count")), 1, 2, "only one is allowed"),
    "NameNodes": (local("groups.other", group("hdfs/namenode", "count"), JOURNALS), 2, 3, "at most 2"),
    "memory of a JVM": (local("groups.other", group("zookeeper", "memory_mb")), 302, 301, "not enough for zookeeper"),
    "shortest time between backups": (local("backup.every", base=BACKUP), "15m", "14m", "from 15m to 7d"),
    "longest time between backups": (local("backup.every", base=BACKUP), "7d", "10081m", "from 15m to 7d"),
    "kept backups": (local("backup.keep", base=BACKUP), 1, 0, "keep of backup"),
    "days of kept backups": (local("backup.keep_days", base=BACKUP), 0, -1, "keep_days of backup"),
    # The app
    "name of an app": (local("app.name", letters), 31, 32, "at most 31"),
    "name of a variable": (local("app.env", named("x", "A")), 64, 65, "a variable in env"),
    "name of a bucket": (local("app.buckets", listed), 40, 41, "buckets of the app"),
    "name of a queue": (local("app.queues", named()), 40, 41, "at most 40"),
    "name of a queue's process": (local(f"{QUEUE}.run", letters), 40, 41, "run of queue resize"),
    **{
        f"shortest {key}": (local(f"app.{key}"), "1s", "0.99s", key)
        for key in ("healthy_within", "drain_within", "watch")
    },
    **{
        f"longest {key}": (local(f"app.{key}"), "1h", "3601s", key)
        for key in ("healthy_within", "drain_within", "watch")
    },
    "fewest tries": (local(f"{QUEUE}.tries"), 1, 0, "from 1 to 1000"),
    "most tries": (local(f"{QUEUE}.tries"), 1000, 1001, "from 1 to 1000"),
    "shortest visible_after": (local(f"{QUEUE}.visible_after"), "1s", "0.99s", "from 1s to 1h"),
    "longest visible_after": (local(f"{QUEUE}.visible_after"), "1h", "3601s", "from 1s to 1h"),
    "shortest every": (local(f"{QUEUE}.every"), "1s", "0.99s", "from 1s to 24h"),
    "longest every": (local(f"{QUEUE}.every"), "24h", "86401s", "from 1s to 24h"),
    "name of a process": (
        file("Procfile", lambda length: f"{letters(length)}: run", lambda path: procfile.read(path.parent)),
        *(40, 41, "is not a process"),
    ),
    "bytes of a release": (file("big", int, lambda path: source.files(path.parent)), 2 << 30, (2 << 30) + 1, "2048"),
    # Local hosts
    "fewest hosts of a group": (local(f"{WORKER}.count"), 1, 0, "from 1 to 245"),
    "most hosts of a group": (local(f"{WORKER}.count"), 245, 246, "from 1 to 245"),
    "hosts of a network": (local(f"{WORKER}.count", base=SMALL_NETWORK), 5, 6, "only 5 addresses"),
    "first address": (local(f"{WORKER}.addresses", address, SMALL_NETWORK), 10, 9, "is reserved"),
    "last address": (local(f"{WORKER}.addresses", address, SMALL_NETWORK), 14, 15, "is reserved"),
    "largest local network": (local("network", "10.20.30.0/{}".format), 24, 23, "from /24 to /28"),
    "smallest local network": (local("network", "10.20.30.0/{}".format), 28, 29, "from /24 to /28"),
    "least local memory": (local(f"{WORKER}.memory_mb"), 64, 63, "from 64 to 1048576"),
    "most local memory": (local(f"{WORKER}.memory_mb"), 1 << 20, (1 << 20) + 1, "from 64 to 1048576"),
    "fewest CPUs": (local(f"{WORKER}.cpus"), 0.01, 0.009, "from 0.01 to 1024"),
    "most CPUs": (local(f"{WORKER}.cpus"), 1024, 1024.01, "from 0.01 to 1024"),
    "lowest CPU weight": (local(f"{WORKER}.cpu_weight"), 1, 0, "from 1 to 10000"),
    "highest CPU weight": (local(f"{WORKER}.cpu_weight"), 10_000, 10_001, "from 1 to 10000"),
    "memory for Spark": (
        local("groups.other", group("warehouse", "memory_mb"), with_value(LOCAL, "settings.warehouse_engine", "spark")),
        *(2048, 2047, "too little for warehouse/spark"),
    ),
    # Existing servers
    "lowest port of ssh": (local("ssh.port", base=SERVERS), 1, 0, "from 1 to 65535"),
    "highest port of ssh": (local("ssh.port", base=SERVERS), 65535, 65536, "from 1 to 65535"),
    "lowest number of a server": (local(f"{CACHE}.hosts.0.number", base=SERVERS), 1, 0, "from 1 to 9999"),
    "highest number of a server": (local(f"{CACHE}.hosts.0.number", base=SERVERS), 9999, 10_000, "from 1 to 9999"),
    # Brand
    "shortest title": (local("brand", lambda length: {"title": letters(length)}), 1, 0, "1 to 40 characters"),
    "longest title": (local("brand", lambda length: {"title": letters(length)}), 40, 41, "1 to 40 characters"),
    # EC2
    "fewest zones": (ec2("zones", zones), 2, 1, "list 2 to 8"),
    "most zones": (ec2("zones", zones), 8, 9, "list 2 to 8"),
    "largest VPC": (ec2("network", "10.40.0.0/{}".format), 16, 15, "from /16 to /24"),
    "smallest VPC": (ec2("network", "10.40.0.0/{}".format), 24, 25, "from /16 to /24"),
    "shortest image id": (ec2("image", lambda length: f"ami-{letters(length)}"), 8, 7, "image is"),
    "longest image id": (ec2("image", lambda length: f"ami-{letters(length)}"), 17, 18, "image is"),
    "DNS name": (ec2("dns", host_name), 242, 243, "dns is"),
    "label of a DNS name": (ec2("dns", lambda length: f"{letters(length)}.org"), 63, 64, "dns is"),
    "last label of a DNS name": (ec2("dns", lambda length: f"vote.{letters(length)}"), 63, 64, "dns is"),
    "fewest instances": (ec2(f"{CACHE}.count"), 1, 0, "count of group cache"),
    "lowest min": (ec2(f"{COLLECTOR}.min"), 1, 0, "min of group collector"),
    "lowest min of workers": (ec2(f"{WORKER}.min"), 0, -1, "min of group worker"),
    "highest min": (ec2(f"{COLLECTOR}.min"), 6, 7, "but min is 7"),
    "lowest max": (ec2(f"{WORKER}.max"), 1, 0, "max of group worker"),
    "highest max": (ec2(f"{WORKER}.max"), 1 << 20, (1 << 20) + 1, "max of group worker"),
    "least memory on EC2": (ec2(f"{WORKER}.memory_mb"), 64, 63, "memory_mb of group worker"),
    "fewest cores": (ec2(f"{CACHE}.cores"), 1, 0, "cores of group cache"),
    "smallest spool": (ec2(f"{COLLECTOR}.spool_gb"), 1, 0, "spool_gb of group collector"),
    "smallest disk": (ec2(f"{CACHE}.disk_gb"), 1, 0, "disk_gb of group cache"),
    "lowest spot share": (ec2(f"{COLLECTOR}.spot_share"), 0, -0.01, "from 0 to 1"),
    "highest spot share": (ec2(f"{COLLECTOR}.spot_share"), 1, 1.01, "from 0 to 1"),
    "shortest configured_within": (ec2(f"{COLLECTOR}.configured_within", seconds), 60, 59, "from 1m to 115m"),
    "longest configured_within": (ec2(f"{COLLECTOR}.configured_within", seconds), 6900, 6901, "from 1m to 115m"),
    "messages for each worker": (ec2(f"{SCALE_BY}.each"), 1, 0, "each of scale_by of group worker"),
    "workers during shows": (ec2(f"{SCALE_BY}.shows"), 0, -1, "shows of scale_by of group worker"),
    "shortest idle": (ec2(f"{SCALE_BY}.idle", seconds), 60, 59, "from 1m to 24h"),
    "longest idle": (ec2(f"{SCALE_BY}.idle", seconds), 86_400, 86_401, "from 1m to 24h"),
    "most tags": (ec2("tags", lambda count: dict.fromkeys(numbered(count), "v")), 30, 31, "at most 30"),
    "shortest key of a tag": (ec2("tags", named("v")), 1, 0, "a tag's key is"),
    "longest key of a tag": (ec2("tags", named("v")), 128, 129, "at most 128"),
    "value of a tag": (ec2("tags", lambda length: {"team": letters(length)}), 256, 257, "at most 256"),
    "lowest port of a jump host": (ec2("access", jump_host), 1, 0, "jump of access is"),
    "highest port of a jump host": (ec2("access", jump_host), 65535, 65536, "jump of access is"),
    # Commands and their files
    "fewest generators": (call(generators), 1, 0, "choose 1 to 50"),
    "most generators": (call(generators), 50, 51, "choose 1 to 50"),
    "bytes of a friend's name": (call(friend), 256, 257, "more than 256 bytes"),
    "characters of a row": (
        call(lambda size: friends.read(b"a," + b"b".rjust(size - 2), "f")),
        10**6,
        10**6 + 1,
        "a row has",
    ),
    "values that aliases repeat": (call(aliases), 1000, 1001, "more than 1,000,000 values"),
    "end of a rundown": (call(last_part), "24:00:00", "24:00:01", "more than 24 hours"),
    "smallest count": (call(quantities.count), "1", "0", "not a whole number from 1"),
    "largest count": (call(quantities.count), "9" * 19, "1e19", "not a whole number from 1"),
    "bytes of a text file": (file("text", int, lambda path: read_text(path, "text")), 10**7, 10**7 + 1, "10 MB"),
    "smallest batch of a crowd": (call(lambda batch: Load(1, 1, batch)), 1, 0, "1 to 100 updates"),
    "largest batch of a crowd": (call(lambda batch: Load(1, 1, batch)), 100, 101, "1 to 100 updates"),
    "zones of a crowd": (call(lambda count: Load(1, 1, zones=count)), 2, 1, "at least 2"),
    "most events of a drill": (call(drill), 10**9, 10**9 + 1, "one machine cannot send"),
    "fewest updates of a rehearsal": (rehearsal("updates"), 1, 0, "0 updates"),
    "most updates of a rehearsal": (rehearsal("updates"), 32**8, 32**8 + 1, "1099511627777 updates"),
    "smallest batch of a rehearsal": (rehearsal("batch"), 1, 0, "a batch of 0"),
    "largest batch of a rehearsal": (rehearsal("batch"), 100, 101, "a batch of 101"),
    "poll of a rehearsal": (rehearsal("poll"), letters(32), letters(33), "not a valid name of a poll"),
    "start of a rehearsal": (rehearsal("start_pos_ms"), 0, -1, "exceeds the 24 h"),
    "end of a rehearsal": (rehearsal("start_pos_ms"), DAY_MS - 1000, DAY_MS - 999, "exceeds the 24 h"),
    "shortest report": (call(report), 1, 0, "is empty"),
    "longest report": (call(report), 172_800, 172_801, "more than 2 days"),
    "days of a calendar": (call(lambda days: end_of_period(NOW, days)), 2_911_746, 2_911_747, "ends after 9998-12-31"),
    "smallest scale": (call(parsed_scale), "1:1", "1:0", "--scale 1:0"),
    "largest scale": (call(parsed_scale), "1:999999", "1:1000000", "--scale 1:1000000"),
    "name of a table": (call(lambda length: table.names(letters(length))), 63, 64, letters(20)),
}


@pytest.fixture(scope="module")
def collectors() -> Iterator[Any]:
    with (
        collector(segment_mb=4, segment_filled_mb=0) as server,
        collector(tokens="required", token_events=5) as guarded,
    ):
        yield server, guarded


@pytest.mark.parametrize("limit", LIMITS)
def test_the_last_good_value_is_accepted_and_the_first_bad_one_refused(
    limit: str, request: pytest.FixtureRequest, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    probe, good, bad, cause = LIMITS[limit]
    if probe is probes.query_file:
        monkeypatch.setenv(paths.PROJECT_VARIABLE, str(tmp_path))
    place = Place(lambda: request.getfixturevalue("collectors"), tmp_path)
    assert probe(good, place) == ""
    assert cause in probe(bad, place)
