"""How to make the checks of Nagios fail."""

from tests.checks.breaking import CONVERGED, Break, changed, mode, overridden

FOLDER, WEB = "/etc/primetime/nagios", "/etc/primetime/nagios-web"
PEM = f"{WEB}/certificate.pem"
OBJECTS = f"{FOLDER}/objects.cfg"
RESTART, RESTART_WEB = "systemctl restart primetime-nagios", "systemctl restart primetime-nagios-web"
WRITTEN = (
    f"nagios: {CONVERGED}Write Nagios' checks",
    f"nagios: {CONVERGED}Restart Nagios on its new configuration",
)
WEB_RESTARTED = f"nagios: {CONVERGED}Restart Nagios' page on its new configuration"
PAGE = (f"nagios: {CONVERGED}Write lighttpd.conf", WEB_RESTARTED)
MADE = (f"nagios: {CONVERGED}Create a self-signed certificate", WEB_RESTARTED)
USERS = (f"nagios: {CONVERGED}Write the accounts of Nagios' page", WEB_RESTARTED)
SHOWN = tuple(
    f"nagios: {promise}"
    for promise in (
        "lists every host",
        "service checks match the declaration",
        "listening services are reported as ok",
        "shows all hosts after login",
    )
)
ASKED = (*SHOWN, "nagios: refuses access without the password", "nagios: the web page is read only")

BREAKS = {
    "the configuration is valid": changed(OBJECTS, "$ a nonsense", *WRITTEN),
    "lists every host": changed(
        OBJECTS,
        "s/host_name  */&stranger-/",
        *WRITTEN,
        *SHOWN[1:],
        reload=RESTART,
    ),
    "service checks match the declaration": changed(
        OBJECTS,
        "s/service_description  /&stranger /",
        *WRITTEN,
        "nagios: listening services are reported as ok",
        reload=RESTART,
    ),
    "listening services are reported as ok": changed(
        OBJECTS, "s/check_command        tcp![0-9]*/check_command tcp!1/", *WRITTEN, reload=RESTART
    ),
    "refuses access without the password": changed(
        f"{WEB}/lighttpd.conf", "s/^auth.require = .*/auth.require = ()/", *PAGE, *SHOWN, reload=RESTART_WEB
    ),
    "shows all hosts after login": changed(
        f"{WEB}/lighttpd.conf", "s/status.cgi?host=all/status.cgi?host=nobody/", *PAGE, reload=RESTART_WEB
    ),
    "the web page is read only": changed(
        f"{WEB}/lighttpd.conf", 's/url.access-deny = .*/url.access-deny = ( ".php" )/', *PAGE, reload=RESTART_WEB
    ),
    "the certificate is valid for another week": Break(
        f"cp -p {PEM} /run/broken-certificate.pem && cd $(mktemp -d) && openssl req -x509 -newkey ec -pkeyopt "
        "ec_paramgen_curve:P-256 -nodes -keyout key -out certificate -days 3 -subj /CN=x "
        f"-addext subjectAltName=IP:127.0.0.1 2>/dev/null && cat certificate key > {PEM} && {RESTART_WEB}",
        f"cat /run/broken-certificate.pem > {PEM} && {RESTART_WEB}",
        (*MADE, *ASKED),
    ),
    "the certificate key is readable by the web server only": mode(PEM, "440", "400", *MADE),
    "stores passwords as hashes only": changed(f"{WEB}/users", "$ a stranger:x", *USERS),
    "nagios and its web server run as their own users": overridden(
        "primetime-nagios-web",
        "printf '%s\\n' User=root Group=root 'CapabilityBoundingSet=CAP_DAC_OVERRIDE'",
    ),
    "the web server's configuration is valid": changed(f"{WEB}/lighttpd.conf", "$ a nonsense", *PAGE),
    "the distribution's services are disabled": Break(
        "rm /etc/systemd/system/lighttpd.service && systemctl daemon-reload",
        "ln -s /dev/null /etc/systemd/system/lighttpd.service && systemctl daemon-reload",
        (f"nagios: {CONVERGED}Mask the distribution's lighttpd",),
    ),
    "matches the declaration": changed(
        f"{FOLDER}/nagios.cfg", "$ a # by hand", f"nagios: {CONVERGED}Write nagios.cfg", WRITTEN[1]
    ),
}
