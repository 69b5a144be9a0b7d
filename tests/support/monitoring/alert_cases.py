"""Test data for each alert, in promtool's format: samples for which it must fire, and samples for which it must not.

`series` are samples at intervals of 15 seconds, in promtool's notation. `fires` has the alerts that fire at `at`: their
labels, and the sentence that the on-call person reads.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field

from tests.support.monitoring import live_show

STEP_S = 15


@dataclass(frozen=True)
class Case:
    """The expected alerts for `series` at a given time."""

    claim: str
    series: Mapping[str, str]
    at: str
    fires: Mapping[str, str] = field(default_factory=dict)  # its labels beside severity
    says: str = ""  # nothing: it stays quiet


UP = 'up{job="redis_exporter",node="redis-1",instance="10.0.0.5:1"}'
REDIS = {"job": "redis_exporter", "node": "redis-1", "instance": "10.0.0.5:1"}
LINK = 'redis_master_link_up{job="redis_exporter",node="redis-2",master_host="10.0.0.%d"}'
REDIS_GAPS = 'redis_keys_count{job="redis_exporter",node="redis-1",db="db0",key="gap:*"}'
OVERDUE = 'primetime_maintenance_overdue{node="store-1"}'
PROBED = 'probe_success{job="probe",node="redis-1",group="redis",endpoint="redis",instance="10.0.0.5:2"}'
HOST = '{job="base_exporter",node="store-1"}'
DISK = '{job="base_exporter",node="store-1",mountpoint="/",device="a",fstype="ext4"}'

MERGE = "primetime-hdfs-merge.service"
MASTER = '{job="hbase_master",node="store-1"}'
NAMENODE = '{job="hdfs_namenode",node="store-1"}'

SPOOL = '{job="collector",node="collector-1"}'
SHIPPER = '{job="shipper",node="collector-1",sink="hbase"}'
LANE = '{job="shipper",node="collector-1",sink="hbase",lane="hbase-%d"}'
LAG_OF_WAREHOUSE = 'primetime_shipper_lag_seconds{job="shipper",node="collector-1",sink="warehouse"}'
UNSETTLED = 'primetime_warehouse_unsettled_seconds{job="warehouse_exporter",node="warehouse-1"}'
GAPS = 'primetime_warehouse_gaps{job="warehouse_exporter",node="warehouse-1"}'
PERIOD = f"primetime_backup_period_seconds{HOST}"
BACKED_UP = f"primetime_backup_success_timestamp_seconds{HOST}"
SECRET = '{job="base_exporter",node="redis-1",secret="redis_shipper"}'
WAITING = (
    'primetime_security_updates_waiting_timestamp_seconds{job="base_exporter",node="redis-1",packages="libc6, openssl"}'
)
BALANCED = 'primetime_balancer_healthy_timestamp_seconds{job="base_exporter",node="collector-2"}'
UNCHECKED = f"primetime_update_check_failing_timestamp_seconds{HOST}"


MEMBER = {"job": "collector", "node": "collector-i-0123456789abcdef0", "instance": "10.0.0.9:9145"}
ASKED = {"job": "probe", "group": "collector", "endpoint": "http", "instance": "10.0.0.9:8080"}
KEEP_30_DAYS = {'primetime_keep_days{node="watch-1"}': "30x3000"}
OLDEST_EVENT = 'primetime_show_oldest_timestamp_seconds{node="watch-1",show="quiz"}'
AGES_READ = 'primetime_show_ages_read_timestamp_seconds{node="watch-1"}'
TLS = '{job="probe",node="jenkins-1",group="jenkins",endpoint="https"}'
EXPIRY = 'probe_ssl_earliest_cert_expiry{job="probe",group="collector",node="c-1"}'
SHOW = {"job": "monitoring_calendar", "node": "watch-1", "show": "quiz"}
TOO_FEW = "quiz starts within 15 minutes or is on air, and needs 2 collectors: fewer are ready."


def refused(accepted: str, invalid: str) -> dict[str, str]:
    return {live_show.START: "0x20", live_show.requests(204): accepted} | dict.fromkeys(live_show.INVALID, invalid)


def unverified(accepted: str, marked: str) -> dict[str, str]:
    return {
        f"primetime_collector_events_total{SPOOL}": accepted,
        f"primetime_collector_unverified_events_total{SPOOL}": marked,
    }


def of_member(metric: str, **labels: str) -> str:
    """A series of a member of a group that scales."""
    label_list = ",".join(f'{label}="{value}"' for label, value in {**MEMBER, **labels}.items())
    return f"{metric}{{{label_list}}}"


def before_a_show(begins_s: int, *ready: str) -> dict[str, str]:
    """A show that needs two collectors and begins then; whether each that there is takes traffic. All answer."""
    show = ",".join(f'{label}="{value}"' for label, value in SHOW.items())
    found = {
        f"primetime_show_collectors{{{show}}}": "2x60",
        f"primetime_show_begins_timestamp_seconds{{{show}}}": f"{begins_s}x60",
    }
    for number, takes in enumerate(ready, 1):
        found[f'primetime_collector_ready{{job="collector",node="collector-{number}"}}'] = takes
        found[f'probe_success{{job="probe",group="collector",node="collector-{number}"}}'] = "1x60"
    return found


def ensemble(*serving: str) -> dict[str, str]:
    """Series for members zk-1, zk-2, ... The exporter of a member that does not serve reports only that."""
    return {
        f'{name}{{job="zookeeper_exporter",node="zk-{number}"}}': values
        for number, serves in enumerate(serving, 1)
        for name, values in (("zookeeper_up", serves), ("up", "1x30"))
    }


APP = 'haproxy_backend_status{job="app_web",node="web-1",proxy="app",state="UP"}'
JOBS = 'app_jobs_total{job="app_worker",node="worker-1",outcome="%s",queue="resize"}'
ANSWERED = 'haproxy_backend_http_responses_total{job="app_web",node="web-1",proxy="app",code="%s"}'


def versions(bad: str, **pages: tuple[int, int]) -> dict[str, str]:
    """Client reports with one event each: version → (reports per step, those among them that are `bad`)."""
    found = {}
    for version, (reports, affected) in pages.items():
        labels = f'node="collector-1",lane="redis-0",version="{version}",device="phone"'
        for series, step in {
            f"reports_total{{{labels}}}": reports,
            f"failing_reports_total{{{labels}}}": affected if bad == "failing" else 0,
            f"ack_seconds_count{{{labels}}}": reports,
            f'ack_seconds_bucket{{{labels},le="1"}}': reports - affected if bad == "slow" else reports,
        }.items():
            found[f"primetime_shipper_client_{series}"] = f"0+{step}x40"
    return found


def worse_than_others(bad: str, says: str) -> tuple[Case, ...]:
    return (
        Case("one version is much worse", versions(bad, a=(100, 2), b=(20, 10)), "8m", {"version": "b"}, says),
        Case("it has most of the viewers", versions(bad, a=(10, 0), b=(1000, 500)), "8m", {"version": "b"}, says),
        Case("an outage affects all versions", versions(bad, a=(100, 40), b=(20, 10)), "8m"),
        Case("it is worse, but still good", versions(bad, a=(100, 0), b=(20, 2)), "8m"),
        Case("only a few pages have it", versions(bad, a=(100, 0), b=(3, 3)), "8m"),
        Case("only a few pages have another one", versions(bad, a=(3, 0), b=(100, 50)), "8m"),
        Case("it is the only version", versions(bad, b=(100, 50)), "8m"),
    )


def duplicates(new: str, resent: str) -> dict[str, str]:
    labels = '{node="collector-1",sink="redis",lane="redis-0"}'
    return {f"primetime_shipper_events_total{labels}": new, f"primetime_shipper_resent_total{labels}": resent}


def disk(free: str, inodes: int = 900, fstype: str = "ext4") -> dict[str, str]:
    """A disk of 1000 bytes and inodes."""
    values = {"size_bytes": "1000x200", "free_bytes": free, "avail_bytes": free}
    values |= {"files": "1000x200", "files_free": f"{inodes}x200"}
    return {f"node_filesystem_{name}{DISK.replace('ext4', fstype)}": each for name, each in values.items()}


def unit(name: str, state: str, values: str, kind: str = "exec") -> dict[str, str]:
    name = name if "." in name else f"primetime-{name}.service"
    labels = f'job="base_exporter",node="store-1",name="{name}",state="{state}",type="{kind}"'
    return {f"node_systemd_unit_state{{{labels}}}": values}


def timer(name: str) -> dict[str, str]:
    return unit(f"{name}.timer", "active", "1x540", "")


def declared(name: str, active: str, values: str = "1x540", severity: str = "page") -> dict[str, str]:
    """A unit in the `services` of the role relay, beside one that is active."""
    series = f'primetime_unit_declared{{node="store-1",name="{name}",group="relay",severity="{severity}"}}'
    return {series: values} | unit(name, "active", active) | timer("primetime-updates")


def repeated(restarts: int) -> dict[str, str]:
    counter = {
        f'node_systemd_service_restart_total{{job="base_exporter",node="store-1",name="{MERGE}"}}': f"{restarts}x540"
    }
    return counter | unit(MERGE, "activating", "1x540", "oneshot") | timer("primetime-hdfs-merge")


def namenode(**metrics: object) -> dict[str, str]:
    return {f"fs_namesystem_{name}{NAMENODE}": f"{value}x600" for name, value in metrics.items()}


def journals(first: str, answers: int = 1) -> dict[str, str]:
    """The last edits of two JournalNodes, of which store-2 is healthy."""
    up = 'up{job="hdfs_journalnode",node="store-%d"}'
    written = 'journal_node_last_written_tx_id{job="hdfs_journalnode",node="store-%d"}'
    return {up % 1: f"{answers}x600", up % 2: "1x600", written % 1: first, written % 2: "100+1x60"}


def mails(failed: str) -> dict[str, str]:
    series = 'alertmanager_notifications_%s{job="monitoring",node="store-1",integration="email"}'
    return {series % "total": "0+1x90", series % "failed_total": failed}


def copied(failed: str, sent_at: str) -> dict[str, str]:
    """A queue of remote_write that sends 100 samples in each step."""
    series = 'prometheus_remote_storage_%s{job="monitoring",node="store-1",url="http://company/write?key=1"}'
    values = {"samples_total": "0+100x60", "samples_failed_total": failed}
    values["queue_highest_sent_timestamp_seconds"] = sent_at
    return {series % name: each for name, each in values.items()}


STORE = {"node": "store-1"}
ROOT = {**STORE, "job": "base_exporter", "mountpoint": "/", "device": "a", "fstype": "ext4"}
OLD_IMAGE = namenode(last_checkpoint_time=-45.5 * 3_600_000)
SENDER = unit("logs-sender", "active", "1x1700")
LOGS_LOST = 'primetime_logs_lost_timestamp_seconds{node="store-1",what="lines of shop"}'
UNSENT = 'primetime_logs_unsent_bytes{node="store-1"}'
ARCHIVE_JOB = unit("logs-archive", "active", "0x600")
ARCHIVED = 'primetime_logs_archived_timestamp_seconds{node="store-1"}'
CAUGHT_UP = "node_textfile_mtime_seconds" + HOST.replace("}", ',file="/etc/primetime/base/exporter/logs-sender.prom"}')
BACKEND = 'haproxy_server_status{job="balancer",node="front-1",proxy="collectors%s",server="collector-2",state="DOWN"}'
REWRITE = 'redis_aof_last_bgrewrite_status{job="redis_exporter",node="store-1"}'
LAG = 'primetime_shipper_lag_seconds{node="store-1",sink="%s"}'

CASES: dict[str, tuple[Case, ...]] = {
    "AppVersionSlow": worse_than_others(
        "slow",
        "In app version b, 50% of the events wait more than a second for their acknowledgement, far more than in the "
        "other versions.",
    ),
    "AppVersionFailing": worse_than_others(
        "failing",
        "In app version b, 50% of the reports have errors or refused events, far more than in the other versions.",
    ),
    "RequestsRefused": (
        Case("a few requests are invalid", refused("0+900x20", "0+90x20"), "4m"),
        Case("one phone is faulty before the audience comes", refused("0x20", "0+1x20"), "4m"),
        Case(
            "one platform's app is faulty",
            refused("0+600x20", "0+400x20"),
            "2m",
            says="40% of the requests are refused: the events are invalid (400), most often on collector-1.",
        ),
    ),
    "EventsUnverified": (
        Case("a few tokens have ended", unverified("0+9000x20", "0+90x20"), "4m"),
        Case("one phone has no token between shows", unverified("0+1x20", "0+1x20"), "4m"),
        Case(
            "a quarter of one burst has no valid token",
            unverified("0x8 40000x12", "0x8 10000x12"),
            "3m",
            {"node": "collector-1"},
            "25% of the events on collector-1 have no valid token. Votes among them do not count.",
        ),
    ),
    "DuplicatesRising": (
        Case("a few pages close while they send", duplicates("0+90000x40", "0+900x40"), "8m"),
        Case("a collector failed once", duplicates("0+900x40", "0x8 50000x32"), "3m"),
        Case("one phone repeats itself between shows", duplicates("0x40", "0+50x40"), "8m"),
        Case(
            "every fourth event has come before",
            duplicates("0+3000x40", "0+1000x40"),
            "8m",
            {"node": "collector-1"},
            "25% of the events on collector-1 are duplicates: clients send events again that have already arrived.",
        ),
    ),
    "AppDown": (
        Case("nothing was deployed yet", {APP: "0x20"}, "4m"),
        Case("it restarts", {APP: "1x4 0x2 1x20"}, "4m"),
        Case(
            "it stays away",
            {APP: "1x4 0x20"},
            "4m",
            {"job": "app_web", "node": "web-1", "proxy": "app", "state": "UP"},
            "No release of the app answers on web-1.",
        ),
    ),
    "AppFailing": (
        Case("an error now and then", {ANSWERED % "2xx": "0+100x40", ANSWERED % "5xx": "0+1x40"}, "8m"),
        Case(
            "one in ten",
            {ANSWERED % "2xx": "0+90x40", ANSWERED % "5xx": "0+10x40"},
            "8m",
            {"node": "web-1"},
            "10% of the app's answers on web-1 are errors.",
        ),
    ),
    "JobsFailing": (
        Case("one that comes again", {JOBS % "done": "0+10x100", JOBS % "failed": "0+1x100"}, "20m"),
        Case(
            "three in four",
            {JOBS % "done": "0+10x100", JOBS % "failed": "0+30x100"},
            "20m",
            {"node": "worker-1", "queue": "resize"},
            "75% of the jobs in queue resize fail on worker-1.",
        ),
    ),
    "Watchdog": (
        Case("samples are stored", {UP: "0x9"}, "1m", {}, "Alerts are delivered."),
        Case("the last sample is a minute old", {UP: "1x4"}, "2m"),
    ),
    "RedisIncomplete": (
        Case("it has counted everything", {REDIS_GAPS: "0x9"}, "1m"),
        Case(
            "it has a gap",
            {REDIS_GAPS: "0 1x9"},
            "1m",
            {"node": "redis-1"},
            "Redis on redis-1 has missed events that HBase has: the shippers count them after the show.",
        ),
    ),
    "MaintenanceOverdue": (
        Case("its services are still starting", {OVERDUE: "1x8 stale"}, "6m"),
        Case(
            "it stays unfit",
            {OVERDUE: "1x30"},
            "6m",
            STORE,
            "The maintenance of store-1 has expired, but the host is not fit and stays out of service.",
        ),
    ),
    "TargetDown": (
        Case("it restarts", {UP: "1x4 0x3 1x20"}, "3m"),
        Case("one scrape fails, and then Prometheus stores nothing", {UP: "1x4 0"}, "3m"),
        Case("some scrapes fail, and then Prometheus stores nothing", {UP: "1 0 1 1 0 0"}, "3m"),
        Case("the last of these scrapes is almost five minutes old", {UP: "1 0 1 1 0 0"}, "6m"),
        Case(
            "it stays away, and then Prometheus stores nothing",
            {UP: "1x4 0x6"},
            "5m",
            REDIS,
            "redis_exporter on redis-1 has not answered Prometheus for a minute.",
        ),
        Case(
            "it stays away",
            {UP: "1x4 0x20"},
            "3m",
            REDIS,
            "redis_exporter on redis-1 has not answered Prometheus for a minute.",
        ),
        Case("a new member has not converged yet", {of_member("up"): "0x110"}, "25m"),
        Case(
            "a member converged, and then it died",
            {of_member("up"): "0x20 1x4 0x20"},
            "9m",
            MEMBER,
            "collector on collector-i-0123456789abcdef0 has not answered Prometheus for a minute.",
        ),
        Case(
            "a member never converged, and is there for longer than its hook",
            {of_member("up"): "0x200"},
            "40m",
            MEMBER,
            "collector on collector-i-0123456789abcdef0 has not answered Prometheus for a minute.",
        ),
        Case(
            "a member served for hours before it died",
            {of_member("up"): "1x400 0x200"},
            "140m",
            MEMBER,
            "collector on collector-i-0123456789abcdef0 has not answered Prometheus for a minute.",
        ),
    ),
    "EndpointSilent": (
        Case("it answers", {PROBED: "1x20"}, "3m"),
        Case(
            "there is no way to the public address",
            {live_show.ADDRESS: "0x20"},
            "3m",
            {
                "job": "probe",
                "node": "watch-1",
                "group": "phones-address",
                "instance": "watch-1:1",
                "severity": "ticket",
            },
            "watch-1 reaches no collector at watch-1:1.",
        ),
        Case(
            "nobody answers",
            {PROBED: "1x4 0x20"},
            "3m",
            {"job": "probe", "node": "redis-1", "group": "redis", "endpoint": "redis", "instance": "10.0.0.5:2"},
            "redis on redis-1 does not answer at 10.0.0.5:2.",
        ),
        Case("a new member does not answer yet", {of_member("probe_success", **ASKED): "0x110"}, "25m"),
        Case(
            "a member answers no more",
            {of_member("probe_success", **ASKED): "0x20 1x4 0x20"},
            "9m",
            {**MEMBER, **ASKED},
            "collector on collector-i-0123456789abcdef0 does not answer at 10.0.0.9:8080.",
        ),
    ),
    "ClockOff": (
        Case("it answers after some seconds", {f"node_time_seconds{HOST}": "6+15x60"}, "10m"),
        Case(
            "it has drifted",
            {f"node_time_seconds{HOST}": "-11+15x60"},
            "10m",
            {"job": "base_exporter", "node": "store-1"},
            "The clock of store-1 differs by 11 s from the monitoring host.",
        ),
    ),
    "DiskFullSoon": (
        Case(
            "it fills, and has room for a day",
            {f"node_filesystem_avail_bytes{DISK}": "40e9-1e6x200", f"node_filesystem_size_bytes{DISK}": "100e9x200"},
            "45m",
        ),
        Case(
            "it fills fast, and is nearly empty yet",
            {f"node_filesystem_avail_bytes{DISK}": "90e9-80e6x200", f"node_filesystem_size_bytes{DISK}": "100e9x200"},
            "45m",
        ),
        Case(
            "it was made ten minutes ago",
            {f"node_filesystem_avail_bytes{DISK}": "40e9-40e6x200", f"node_filesystem_size_bytes{DISK}": "100e9x200"},
            "10m",
        ),
        Case(
            "it is full, and fills no more",
            {f"node_filesystem_avail_bytes{DISK}": "0x200", f"node_filesystem_size_bytes{DISK}": "100e9x200"},
            "45m",
        ),
        Case(
            "it is full in three hours",
            {f"node_filesystem_avail_bytes{DISK}": "40e9-40e6x200", f"node_filesystem_size_bytes{DISK}": "100e9x200"},
            "45m",
            {"job": "base_exporter", "node": "store-1", "mountpoint": "/", "device": "a", "fstype": "ext4"},
            "/ on store-1 will be full in 4 hours at the rate of the last 30 minutes.",
        ),
    ),
    "WarehouseBehind": (
        Case("a burst is taken within minutes", {LAG_OF_WAREHOUSE: "0 15+15x12 0x20"}, "5m"),
        Case(
            "it takes nothing",
            {LAG_OF_WAREHOUSE: "0+15x40"},
            "8m",
            {"job": "shipper", "node": "collector-1", "sink": "warehouse"},
            "The oldest event on collector-1 has waited for the warehouse for 8m 0s.",
        ),
    ),
    "WarehouseIncomplete": (
        Case("it has everything", {GAPS: "0x20"}, "3m"),
        Case(
            "segments went before it had them",
            {GAPS: "0x4 2x20"},
            "3m",
            {"job": "warehouse_exporter", "node": "warehouse-1"},
            "The warehouse on warehouse-1 has missed 2 parts of spools: rebuild their shows.",
        ),
    ),
    "ShowsUnsettled": (
        Case("a show is on, and settled when it is over", {UNSETTLED: "0+15x80 0x40"}, "30m"),
        Case(
            "settling fails",
            {UNSETTLED: "0+15x640"},
            "150m",
            {"job": "warehouse_exporter", "node": "warehouse-1"},
            "A show ended 2h 30m 0s ago and is not settled on warehouse-1: audiences and suggestions are older.",
        ),
    ),
    "DiskNearlyFull": (
        Case("it has a fifth left", disk("200x200"), "40m"),
        Case("a compaction fills it for a while", disk("200x80 30x120"), "40m"),
        Case("it is the laptop's", disk("30x200", fstype="overlay"), "40m"),
        Case("it is cloud-init's image", disk("0x200", 0, "iso9660"), "40m"),
        Case("it has filled over months", disk("30x200"), "40m", ROOT, "/ on store-1 is 97% full."),
        Case("its inodes run out", disk("900x200", 100), "40m", ROOT, "/ on store-1 is 90% full."),
    ),
    "StoreNearlyFull": (
        Case("a new NameNode knows no DataNode", namenode(capacity_used=0, capacity_remaining=0), "40m"),
        Case("other files fill a laptop", namenode(capacity_used=1, capacity_remaining=20, capacity_total=500), "40m"),
        Case(
            "years of shows fill it",
            namenode(capacity_used=80, capacity_remaining=20),
            "40m",
            STORE,
            "HDFS is 80% full, according to the NameNode on store-1.",
        ),
    ),
    "ServiceStopped": (
        Case("it restarts once", declared("relay.service", "1x20 0x4 1x60"), "15m"),
        Case("its role is removed", declared("relay.service", "1x4 0 stale", "1x5 stale"), "15m"),
        Case("it is declared by an alias", declared("relay.service", "_"), "15m"),
        Case("a job has ended", unit("primetime-tidy.service", "active", "0x90", "oneshot"), "15m"),
        Case("a plain job has ended", unit("primetime-x.service", "active", "0x90") | timer("primetime-x"), "15m"),
        Case("it is the server owner's", unit("apache2.service", "active", "0x90"), "15m"),
        Case(
            "an old release of the app has ended badly",
            unit("primetime-app-web-a.service", "active", "0x90")
            | unit("primetime-app-web-a.service", "failed", "1x90"),
            "15m",
        ),
        *(
            Case(f"{alert} reports it", declared("relay.service", "0x90") | {f"ALERTS{{{labels}}}": "1x90"}, "15m")
            for alert, label in (("TargetDown", "job"), ("EndpointSilent", "group"))
            for labels in [f'alertname="{alert}",node="store-1",{label}="relay"']
        ),
        *(
            Case(claim, series, "15m", {**STORE, "name": name, **labels}, f"{name} on store-1 does not stay running.")
            for claim, name, values in (
                ("it restarts in a loop", "relay.service", "0 1 1 " * 30 + "0"),
                ("it is stopped and disabled", "primetime-relay.service", "1x4 stale"),
                ("a timer is stopped", "relay.timer", "0x90"),
            )
            for labels in ({"group": "relay", "severity": severity} for severity in ("page", "ticket"))
            for series in [declared(name, values, severity=labels["severity"])]
        ),
        *(
            Case(
                "no role declares it",
                unit(name, "active", "0x90", kind),
                "15m",
                {**STORE, "name": name, "severity": "ticket"},
                f"{name} on store-1 does not stay running.",
            )
            for name, kind in (("primetime-watchdog.service", "exec"), ("primetime-backup.timer", ""))
        ),
    ),
    "HousekeepingFailed": (
        Case("the second attempt works", unit(MERGE, "failed", "1x240 0x300", "oneshot"), "125m"),
        Case("it takes long", repeated(0), "125m"),
        Case(
            "it is the server owner's", unit("man-db.service", "failed", "1x540", "oneshot") | timer("man-db"), "125m"
        ),
        *(
            Case(claim, series, "125m", {**STORE, "name": name}, f"The last run of {name} on store-1 has failed.")
            for claim, name, series in (
                ("the second attempt fails too", MERGE, unit(MERGE, "failed", "1x240 0x4 1x300", "oneshot")),
                ("systemd repeats it", MERGE, repeated(1)),
                ("it is a project's", "a.service", unit("a.service", "failed", "1x540") | declared("a.timer", "1x540")),
            )
        ),
    ),
    "JournalNodeBehind": (
        Case("it is scraped a little earlier", journals("98+1x60"), "10m"),
        Case("TargetDown reports it", journals("_", answers=0), "10m"),
        *(
            Case(claim, journals(edits), "10m", STORE, "The JournalNode on store-1 runs, but stores no new edits.")
            for claim, edits in (("its disk is full", "100x60"), ("it has lost its folder", "_"))
        ),
    ),
    "CheckpointOld": (
        Case("a single NameNode has few edits", OLD_IMAGE | namenode(transactions_since_last_checkpoint=9), "150m"),
        Case("the standby has merged today", namenode(last_checkpoint_time=0) | journals("_"), "150m"),
        *(
            Case(
                claim,
                OLD_IMAGE | more,
                "150m",
                STORE,
                "The newest image of the NameNode on store-1 is 2d 0h 0m 0s old.",
            )
            for claim, more in (
                ("the standby does not merge", journals("_")),
                ("the job does not merge", namenode(transactions_since_last_checkpoint=2_000_000)),
            )
        ),
    ),
    "QuorumMemberLost": (
        Case("QuorumThin reports one of three", ensemble("0x60", "1x60", "1x60"), "11m"),
        Case(
            "one of five does not serve",
            ensemble("0x60", *["1x60"] * 4),
            "11m",
            {"job": "zookeeper_exporter", "node": "zk-1"},
            "ZooKeeper on zk-1 does not serve. The ensemble still has a spare member.",
        ),
    ),
    "SinkBehind": (
        Case("it works off a burst", {LAG % "redis": "0+15x8 0x30"}, "7m"),
        Case("WarehouseBehind reports it", {LAG % "warehouse": "0+15x40"}, "7m"),
        Case(
            "a stream accepts nothing",
            {LAG % "kinesis-votes": "0+15x40"},
            "7m",
            {**STORE, "sink": "kinesis-votes"},
            "The oldest event on store-1 has waited for kinesis-votes for 7m 0s.",
        ),
    ),
    "RedisRewriteFailing": (
        Case("the next attempt works", {REWRITE: "0x8 1x80"}, "20m"),
        Case(
            "none works",
            {REWRITE: "0x90"},
            "20m",
            {**STORE, "job": "redis_exporter"},
            "Redis on store-1 cannot rewrite its append-only file.",
        ),
    ),
    "NotificationsFailing": (
        Case("one message has failed", mails("0x40 1x50"), "20m"),
        Case(
            "the relay refuses all",
            mails("0+1x90"),
            "20m",
            {**STORE, "integration": "email"},
            "Alertmanager on store-1 cannot deliver messages by email.",
        ),
    ),
    "RemoteWriteFailing": (
        Case("one request was refused", copied("0x10 100x50", "0+15x60"), "10m"),
        Case("the receiver was away for four minutes", copied("0x60", "0+15x15 225x15 480+15x28"), "8m30s"),
        *(
            Case(claim, series, "10m", STORE, "Prometheus on store-1 cannot deliver its samples by remote_write.")
            for claim, series in (
                ("the receiver refuses all", copied("0+100x60", "0+15x60")),
                ("the receiver has never answered", copied("0x60", "_")),
                ("the receiver has stopped answering", copied("0x60", "0 15 30x58")),
            )
        ),
    ),
    "LogsBehind": (
        Case("it keeps up", SENDER | {CAUGHT_UP: "0+15x1700"}, "7h"),
        *(
            Case(claim, SENDER | {CAUGHT_UP: times}, "7h", STORE, "The log store lacks the newest logs of store-1.")
            for claim, times in (("the store refuses it", "0x1700"), ("it has never caught up", "_"))
        ),
    ),
    "LogsLost": (
        Case("the loss is two hours old", {LOGS_LOST: "0x500"}, "2h"),
        Case("a backlog waits on its host", {UNSENT: "9x60", 'up{node="store-1"}': "0x60"}, "10m"),
        Case("a member left with nothing unsent", {UNSENT: "9 9 0 stale"}, "10m"),
        *(
            Case(what, series, "10m", {**STORE, "what": what}, f"store-1 reports a gap in the logs: {what}.")
            for what, series in {
                "lines of shop": {LOGS_LOST: "0 stale"},
                "lines that were unsent when it left": {UNSENT: "0 9 stale"},
                "files that its sender cannot read": {'primetime_logs_unreadable_files{node="store-1"}': "1x60"},
            }.items()
        ),
    ),
    "LogsUnarchived": (
        Case("its runs succeed", ARCHIVE_JOB | {ARCHIVED: "0+15x600"}, "130m"),
        *(
            Case(
                claim,
                ARCHIVE_JOB | {ARCHIVED: times},
                "130m",
                STORE,
                "The log store on store-1 does not archive its lines.",
            )
            for claim, times in (("its runs fail", "0x600"), ("none has ever succeeded", "_"))
        ),
    ),
    "CollectorUnused": (
        Case("it reboots", {BACKEND % "": "1x12 0x60"}, "11m"),
        Case(
            "it stays out of both backends",
            {BACKEND % "": "1x60", BACKEND % "_https": "1x60"},
            "11m",
            {"node": "collector-2"},
            "A balancer sends no phones to collector-2, which fails its health check.",
        ),
    ),
    "RedisReplicaBroken": (
        Case("it syncs after a restart", {LINK % 1: "1x4 0x2 1x20"}, "2m"),
        Case(
            "it can follow neither the old primary nor the new one",
            {LINK % 1: "0x2 stale", LINK % 2: "_x3 0x9"},
            "75s",
            {"node": "redis-2"},
            "The Redis replica on redis-2 does not follow the primary, and cannot take over.",
        ),
    ),
    "RedisNearlyFull": (
        Case(
            "a team's cache is always full",
            {f'redis_memory_{name}_bytes{{job="company_redis",node="cache"}}': "100x30" for name in ("used", "max")},
            "5m",
        ),
        Case(
            "a burst passes",
            {
                'redis_memory_used_bytes{job="redis_exporter",node="redis-1"}': "50 90x3 50x20",
                'redis_memory_max_bytes{job="redis_exporter",node="redis-1"}': "100x30",
            },
            "3m",
        ),
        Case(
            "it stays full",
            {
                'redis_memory_used_bytes{job="redis_exporter",node="redis-1"}': "50 90x30",
                'redis_memory_max_bytes{job="redis_exporter",node="redis-1"}': "100x30",
            },
            "3m",
            {"job": "redis_exporter", "node": "redis-1"},
            "Redis on redis-1 uses 90% of its memory. When it is full, it cannot count.",
        ),
    ),
    "StreamBehind": (
        Case("it catches up", {'primetime_stream_behind_seconds{node="intake-1",flow="guests"}': "90x4 0x20"}, "4m"),
        Case(
            "a shard is not read",
            {'primetime_stream_behind_seconds{node="intake-1",flow="guests"}': "0+15x20"},
            "4m",
            {"node": "intake-1", "flow": "guests"},
            "The flow guests on intake-1 is 4m 0s behind its stream.",
        ),
    ),
    "RegionsUnavailable": (
        Case("regions move", {f"assignment_manager_rit_count{MASTER}": "0 5x2 0x20"}, "3m"),
        Case(
            "nobody takes them",
            {f"assignment_manager_rit_count{MASTER}": "0 5x20"},
            "3m",
            {"job": "hbase_master", "node": "store-1"},
            "HBase's master on store-1 has 5 regions without a RegionServer.",
        ),
    ),
    "RegionServerDead": (
        Case("it starts again", {f"server_num_dead_region_servers{MASTER}": "0 1x2 0x20"}, "3m"),
        Case(
            "it stays away",
            {f"server_num_dead_region_servers{MASTER}": "0 1x20"},
            "3m",
            {"job": "hbase_master", "node": "store-1"},
            "HBase's master on store-1 reports 1 dead RegionServers.",
        ),
    ),
    "BlocksMissing": (
        Case("a NameNode starts", {f"fs_namesystem_missing_blocks{NAMENODE}": "9x2 0x20"}, "3m"),
        Case(
            "no DataNode has them",
            {f"fs_namesystem_missing_blocks{NAMENODE}": "0 9x20"},
            "3m",
            {"job": "hdfs_namenode", "node": "store-1"},
            "The NameNode on store-1 misses 9 blocks, of which no DataNode has a copy.",
        ),
    ),
    "BlocksUnderReplicated": (
        Case("they are copied", {f"fs_namesystem_under_replicated_blocks{NAMENODE}": "0 9x30 0x90"}, "20m"),
        Case(
            "they cannot be placed",
            {f"fs_namesystem_under_replicated_blocks{NAMENODE}": "0 9x120"},
            "20m",
            {"job": "hdfs_namenode", "node": "store-1"},
            "The NameNode on store-1 has had 9 blocks with too few copies for 15 minutes.",
        ),
    ),
    "DataNodeDead": (
        Case("it restarts", {f"fs_namesystem_num_dead_data_nodes{NAMENODE}": "0 1x2 0x20"}, "3m"),
        Case(
            "it stays away",
            {f"fs_namesystem_num_dead_data_nodes{NAMENODE}": "0 1x20"},
            "3m",
            {"job": "hdfs_namenode", "node": "store-1"},
            "The NameNode on store-1 reports 1 dead DataNodes.",
        ),
    ),
    "SpoolOld": (
        Case(
            "a RegionServer dies and comes back",
            {f"primetime_collector_spool_oldest_seconds{SPOOL}": "0+15x7 0x20"},
            "3m",
        ),
        Case(
            "nobody empties it",
            {f"primetime_collector_spool_oldest_seconds{SPOOL}": "0+15x40"},
            "3m",
            {"job": "collector", "node": "collector-1"},
            "The oldest event in the spool of collector-1 has waited for 3m 0s.",
        ),
    ),
    "SpoolFilling": (
        *(
            Case(
                f"256 of 500 MiB are reserved, and {sealed} are sealed",
                {
                    f"primetime_collector_spool_{name}{SPOOL}": f"{size}x30"
                    for name, size in (("sealed_bytes", sealed), ("bytes", 256 + sealed), ("budget_bytes", 500))
                },
                "2m",
                {"job": "collector", "node": "collector-1"},
                says,
            )
            for sealed, says in ((1, ""), (183, "The spool of collector-1 is 75% full. A full one accepts nothing."))
        ),
        Case(
            "a burst passes",
            {
                f"primetime_collector_spool_bytes{SPOOL}": "1 6x1 1x20",
                f"primetime_collector_spool_sealed_bytes{SPOOL}": "1 6x1 1x20",
                f"primetime_collector_spool_budget_bytes{SPOOL}": "10x30",
            },
            "2m",
        ),
        Case(
            "it stays",
            {
                f"primetime_collector_spool_bytes{SPOOL}": "1 6x20",
                f"primetime_collector_spool_sealed_bytes{SPOOL}": "1 6x20",
                f"primetime_collector_spool_budget_bytes{SPOOL}": "10x30",
            },
            "2m",
            {"job": "collector", "node": "collector-1"},
            "The spool of collector-1 is 60% full. A full one accepts nothing.",
        ),
    ),
    "EventsMissing": (
        Case(
            "a mount hides segments",
            {'primetime_shipper_covered_spools{node="store-1"}': "0 1x20"},
            "1m",
            STORE,
            "Segments in the spool of store-1 are missing or cannot be stored completely: 1.",
        ),
        Case(
            "nothing is lost or kept",
            {f"primetime_shipper_lost_segments{SHIPPER}": "0x20", f"primetime_shipper_kept_segments{SHIPPER}": "0x20"},
            "1m",
        ),
        Case(
            "segments are gone",
            {
                f"primetime_shipper_lost_segments{SHIPPER}": "0 3x20",
                f"primetime_shipper_kept_segments{SHIPPER}": "0x20",
            },
            "1m",
            {"job": "shipper", "node": "collector-1", "sink": "hbase"},
            "Segments in the spool of collector-1 are missing or cannot be stored completely: 3.",
        ),
        Case(
            "one is damaged, and what is lost is not known yet",
            {f"primetime_shipper_kept_segments{SHIPPER}": "0 1x20"},
            "1m",
            {"job": "shipper", "node": "collector-1", "sink": "hbase"},
            "Segments in the spool of collector-1 are missing or cannot be stored completely: 1.",
        ),
    ),
    "DeadLettersRising": (
        Case("there were some long ago", {f"primetime_shipper_dead_letters_total{LANE % 0}": "0 5x80"}, "15m"),
        Case("a lane begins anew", {f"primetime_shipper_dead_letters_total{LANE % 0}": "0x4 _x2 0x20"}, "5m"),
        Case(
            "both lanes find some",
            {
                f"primetime_shipper_dead_letters_total{LANE % 0}": "0x20 10x60",
                f"primetime_shipper_dead_letters_total{LANE % 1}": "0x20 30x60",
            },
            "15m",
            {"node": "collector-1"},
            "40 events in the spool of collector-1 became dead letters in the last 10 minutes.",
        ),
    ),
    "QuorumThin": (
        Case("a member restarts", ensemble("1x4 0x3 1x20", "1x30", "1x30"), "3m"),
        Case("one of five is away", ensemble("1x4 0x20", *["1x30"] * 4), "3m"),
        Case("there is but one, and it serves", ensemble("1x30"), "3m"),
        Case(
            "one of three is away",
            ensemble("1x4 0x20", "1x30", "1x30"),
            "3m",
            {"job": "zookeeper_exporter", "node": "zk-1"},
            "ZooKeeper on zk-1 does not serve. If another member stops, HBase stops too.",
        ),
        Case(
            "the host of one of three is away",
            {
                **ensemble("1x30", "1x30"),
                'up{job="zookeeper_exporter",node="zk-3"}': "1x4 0x20",
                'zookeeper_up{job="zookeeper_exporter",node="zk-3"}': "1x4 stale",
            },
            "3m",
            {"job": "zookeeper_exporter", "node": "zk-3"},
            "ZooKeeper on zk-3 does not serve. If another member stops, HBase stops too.",
        ),
        Case(
            "the only one is away",
            ensemble("1x4 0x20"),
            "3m",
            {"job": "zookeeper_exporter", "node": "zk-1"},
            "ZooKeeper on zk-1 does not serve. If another member stops, HBase stops too.",
        ),
    ),
    "BackupOld": (
        Case("it is 26 hours old", {PERIOD: "86400x20", BACKED_UP: f"{-26 * 3600}x20"}, "0m"),
        Case(
            "it is 28 hours old",
            {PERIOD: "86400x20", BACKED_UP: f"{-28 * 3600 + 60}x20"},
            "1m",
            {"job": "base_exporter", "node": "store-1"},
            "The newest backup that store-1 knows of is 1d 4h 0m 0s old.",
        ),
    ),
    "BackupAbsent": (
        Case("the first one is under way", {PERIOD: "86400x500"}, "60m"),
        Case("there is one", {PERIOD: "86400x500", BACKED_UP: "0x500"}, "125m"),
        Case(
            "there is none",
            {PERIOD: "86400x500"},
            "125m",
            {"job": "base_exporter", "node": "store-1"},
            "store-1 knows of no backup of this cluster.",
        ),
    ),
    "ShowKeptTooLong": (
        Case("the nightly job still has time", {**KEEP_30_DAYS, OLDEST_EVENT: f"{-31 * 86400}x20"}, "3m"),
        Case("keep_days was removed", {OLDEST_EVENT: f"{-40 * 86400}x20"}, "3m"),
        Case(
            "nobody has deleted it",
            {**KEEP_30_DAYS, OLDEST_EVENT: f"{-33 * 86400}x20"},
            "3m",
            {"node": "watch-1", "show": "quiz"},
            "The show quiz has events that are 33 days old, which is more than keep_days (checked by watch-1).",
        ),
    ),
    "ShowAgesUnknown": (
        Case("they were read today", {**KEEP_30_DAYS, AGES_READ: "0x3000"}, "8h"),
        *(
            Case(
                claim,
                KEEP_30_DAYS | read,
                "8h",
                {"node": "watch-1"},
                "watch-1 does not know the ages of the stored shows, so keep_days is not watched.",
            )
            for claim, read in (("they were never read", {}), ("the job has stopped", {AGES_READ: "-86400x3000"}))
        ),
    ),
    "FreezeForgotten": (
        Case("no freeze", {'primetime_frozen_timestamp_seconds{node="c-1"}': "0x2000"}, "7h"),
        Case("a long evening", {'primetime_frozen_timestamp_seconds{node="c-1"}': f"{-5 * 3600}x20"}, "1m"),
        Case(
            "all members report the same freeze",
            {
                f'primetime_frozen_timestamp_seconds{{node="c-{number}",scaling_group="tv-web"}}': f"{-7 * 3600}x20"
                for number in (1, 2)
            },
            "1m",
            {"scaling_group": "tv-web"},
            "tv-web has been frozen for 7 hours, and keeps all its members: end that with show freeze --end.",
        ),
    ),
    "RestoreUntested": (
        Case(
            "a drill 20 days ago",
            {'primetime_restore_tested_timestamp_seconds{job="base_exporter",node="watch-1"}': f"{-20 * 86400}x20"},
            "1m",
        ),
        Case(
            "a drill 40 days ago",
            {'primetime_restore_tested_timestamp_seconds{job="base_exporter",node="watch-1"}': f"{-40 * 86400}x20"},
            "1m",
            {"job": "base_exporter", "node": "watch-1"},
            "No backup was restored for 40 days (recorded on watch-1): test one with restore --drill.",
        ),
    ),
    "SecretExpiring": (
        Case(
            "it was set 300 days ago", {f"primetime_secret_set_timestamp_seconds{SECRET}": f"{-300 * 86400}x20"}, "1m"
        ),
        Case(
            "it was set 340 days ago",
            {f"primetime_secret_set_timestamp_seconds{SECRET}": f"{-340 * 86400}x20"},
            "1m",
            {"job": "base_exporter", "node": "redis-1", "secret": "redis_shipper"},
            "redis_shipper on redis-1 is 340 days old: replace it within a year.",
        ),
    ),
    "PatchesOverdue": (
        Case("they have waited for six days", {WAITING: f"{-6 * 86400}x20"}, "1m"),
        Case(
            "they have waited for nine days",
            {WAITING: f"{-9 * 86400}x20"},
            "1m",
            {"job": "base_exporter", "node": "redis-1", "packages": "libc6, openssl"},
            "Security updates of libc6, openssl have waited for 9 days on redis-1: install them with patch --security.",
        ),
    ),
    "NetworkAllowanceExceeded": (
        Case("it was exceeded long ago", {f"node_ethtool_conntrack_allowance_exceeded{HOST}": "900x60"}, "10m"),
        Case(
            "connections are dropped",
            {f"node_ethtool_conntrack_allowance_exceeded{HOST}": "0+50x60"},
            "10m",
            {"job": "base_exporter", "node": "store-1", "allowance": "conntrack"},
            "EC2 dropped or delayed 1000 packets of store-1 above its conntrack allowance.",
        ),
    ),
    "UpdateCheckFailing": (
        Case("it failed yesterday", {UNCHECKED: f"{-86400}x20"}, "1m"),
        Case(
            "it has failed for four days",
            {UNCHECKED: f"{-4 * 86400}x20"},
            "1m",
            {"job": "base_exporter", "node": "store-1"},
            "store-1 could not look for security updates for 4 days.",
        ),
    ),
    "ShowSoon": (
        Case("it is an hour away", before_a_show(3600, "0x60"), "10m"),
        Case("all are there", before_a_show(900, "1x60", "1x60"), "10m"),
        Case("one restarts", before_a_show(900, "1x60", "1x8 0x1 1x60"), "3m"),
        Case(
            "one takes no traffic",
            before_a_show(900, "1x60", "0x60") | {'up{job="collector",node="collector-2"}': "1x60"},
            "10m",
            SHOW,
            f"{TOO_FEW} Not ready: collector-2.",
        ),
        Case("the balancer uses both", before_a_show(900, "1x60", "1x60") | {BALANCED: "0+15x60"}, "10m"),
        Case(
            "one is not in the balancer", before_a_show(900, "1x60", "1x60") | {BALANCED: "0x60"}, "10m", SHOW, TOO_FEW
        ),
        Case("there is none, and it is on", before_a_show(0), "10m", SHOW, TOO_FEW),
        Case(
            "one says that it does, and does not answer",
            {
                **before_a_show(900, "1x60", "1x60"),
                'probe_success{job="probe",group="collector",node="collector-2"}': "0x60",
            },
            "10m",
            SHOW,
            TOO_FEW,
        ),
    ),
    "CertificateExpiring": (
        Case("it lasts another month", {f"probe_ssl_earliest_cert_expiry{TLS}": f"{31 * 86400}x20"}, "3m"),
        Case(
            "it lasts ten days",
            {f"probe_ssl_earliest_cert_expiry{TLS}": f"{10 * 86400}x20"},
            "3m",
            {"job": "probe", "node": "jenkins-1", "group": "jenkins", "endpoint": "https"},
            "The certificate of jenkins on jenkins-1 expires in 10 days.",
        ),
        *(
            Case(
                f"it {text}",
                {f"probe_ssl_earliest_cert_expiry{TLS}": f"{ends_s}x20"},
                "3m",
                {"job": "probe", "node": "jenkins-1", "group": "jenkins", "endpoint": "https"},
                f"The certificate of jenkins on jenkins-1 {text}.",
            )
            for ends_s, text in ((3600, "expires within a day"), (60, "has expired"))
        ),
    ),
    "CertificateExpired": (
        Case("no phone connects to Jenkins", {f"probe_ssl_earliest_cert_expiry{TLS}": "60x20"}, "3m"),
        Case("it lasts an hour", {EXPIRY: "3600x20"}, "3m"),
        Case(
            "a collector's has expired",
            {EXPIRY: "60x20"},
            "3m",
            {"job": "probe", "node": "c-1", "group": "collector"},
            "A certificate that collector on c-1 serves has expired. Phones refuse it.",
        ),
    ),
}
