"""How to make the checks of monitoring fail."""

from tests.checks.breaking import CONVERGED, UNDECLARED, Break, changed, commanded

TARGETS = "/etc/primetime/monitoring/targets"
WRITTEN = f"monitoring: {CONVERGED}Write Prometheus' "

# its configuration with another port of Alertmanager's
DEAF = (
    "mkdir -p /run/broken && sed -E '/alertmanagers/,+1 s/:[0-9]+\"/:1\"/' "
    "/etc/primetime/monitoring/prometheus/prometheus.yml > /run/broken/prometheus.yml"
)
# its configuration with a receiver of remote_write that does not listen
UNDELIVERED = (
    "mkdir -p /run/broken && sed '$ a remote_write: [{url: \"http://127.0.0.1:1/write\"}]' "
    "/etc/primetime/monitoring/prometheus/prometheus.yml > /run/broken/prometheus.yml"
)
BROKEN_CONFIG = "s#--config.file=[^ ]*#--config.file=/run/broken/prometheus.yml#"

BREAKS = {
    "scrape targets match the declaration": changed(
        f"{TARGETS}/scrapes.json", 's/"node": "/&stranger-/', f"{WRITTEN}scrapes"
    ),
    "scrapes every reachable target": changed(f"{TARGETS}/scrapes.json", "s#/metrics#/nowhere#", f"{WRITTEN}scrapes"),
    "probes every endpoint open to it": changed(
        f"{TARGETS}/probes.json",
        's/:[0-9]*"$/:1"/',
        f"{WRITTEN}probes",
        "monitoring: scrape targets match the declaration",
    ),
    "alerting rules match the declaration": changed(
        "/etc/primetime/monitoring/prometheus/rules.yml",
        "s/for: /&9/",
        f"monitoring: {CONVERGED}Write the rules of all roles' alerts",
        f"monitoring: {CONVERGED}Reload the configuration of Prometheus",
        reload="systemctl reload primetime-prometheus",
    ),
    "alerts reach alertmanager": commanded("primetime-prometheus", BROKEN_CONFIG, files=DEAF),
    "remote write delivers its samples": commanded("primetime-prometheus", BROKEN_CONFIG, files=UNDELIVERED),
    "all console pages load": changed(
        "/etc/primetime/monitoring/pages/libraries/page.lib",
        "s#</html>#stranger#",
        f"monitoring: {CONVERGED}Install the libraries of its pages",
    ),
    "has the declared retention": commanded("primetime-prometheus", "s/retention.time=[0-9]*d/retention.time=1d/"),
    "the distribution's services are disabled": Break(
        "systemctl start prometheus",
        "systemctl stop prometheus",
        (
            f"monitoring: {CONVERGED}Stop the distribution's prometheus",
            UNDECLARED,
        ),
    ),
    "matches the declaration": changed(
        "/etc/primetime/monitoring/prober/prober.yml",
        "$ a # by hand",
        f"monitoring: {CONVERGED}Write the prober's configuration",
        f"monitoring: {CONVERGED}Reload the configuration of the prober",
    ),
}

SHOWS = "/etc/primetime/monitoring/calendar/shows.json"
WRITTEN_SHOWS = f"monitoring/calendar: {CONVERGED}Write the shows with a start time"
CALENDAR = {
    "exports every upcoming show": changed(SHOWS, "s/quiz/stranger/", WRITTEN_SHOWS),
    "matches the declaration": changed(SHOWS, "s/^ /  /", WRITTEN_SHOWS),
}
