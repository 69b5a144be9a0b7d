"""How to make the checks of collectd and its agents fail."""

from tests.checks.breaking import CONVERGED, Break, changed, overridden

PROGRAM = "/opt/primetime/collectd-receiver/receiver"
AGENT_CONFIG = "/etc/primetime/collectd-agent/agent.conf"
RESTART, RESTART_AGENT = "systemctl restart primetime-collectd-receiver", "systemctl restart primetime-collectd-agent"
ALSO = (
    f"collectd/receiver: {CONVERGED}Install the receiver",
    f"collectd/receiver: {CONVERGED}Restart collectd's receiver on its new program or unit",
)
AGENT_ALSO = (
    f"collectd/agent: {CONVERGED}Write the agent's configuration",
    f"collectd/agent: {CONVERGED}Restart collectd's agent on its new configuration",
)
# Prometheus keeps the last figure of what is silent for five minutes
ARRIVING = (
    "*: collectd/receiver: receives metrics from every host",
    "*: collectd/receiver: prometheus has metrics from every host",
)

RECEIVER = {
    "receives metrics from every host": changed(PROGRAM, 's/"host", /"guest", /', *ALSO, *ARRIVING, reload=RESTART),
    "drops no metrics": changed(
        PROGRAM, "s/Figures(keep_s, most)/Figures(keep_s, 5)/", *ALSO, *ARRIVING, reload=RESTART
    ),
    "receives no malformed data": changed(
        PROGRAM, 's/int(at)$/int(at) if "load" not in name else int("")/', *ALSO, *ARRIVING, reload=RESTART
    ),
    "prometheus has metrics from every host": changed(
        PROGRAM, 's/f"collectd_{re/f"collected_{re/', *ALSO, *ARRIVING, reload=RESTART
    ),
    "runs as its own user": overridden(
        "primetime-collectd-receiver", "printf '%s\\n' User=root Group=root CapabilityBoundingSet=CAP_DAC_OVERRIDE"
    ),
    "matches the declaration": changed(PROGRAM, "$ a # by hand", *ALSO),
}

AGENT = {
    "runs as its own user": overridden(
        "primetime-collectd-agent", "printf '%s\\n' User=root Group=root CapabilityBoundingSet=CAP_DAC_OVERRIDE"
    ),
    "all plugins are installed": Break(
        "mv /usr/lib/collectd/uptime.so /usr/lib/collectd/uptime.broken",
        "mv /usr/lib/collectd/uptime.broken /usr/lib/collectd/uptime.so",
    ),
    "the distribution's collectd service is disabled": Break(
        "rm /etc/systemd/system/collectd.service && systemctl daemon-reload",
        "ln -s /dev/null /etc/systemd/system/collectd.service && systemctl daemon-reload",
        (f"collectd/agent: {CONVERGED}Mask the distribution's collectd",),
    ),
    "matches the declaration": changed(AGENT_CONFIG, "$ a # by hand", *AGENT_ALSO),
}
