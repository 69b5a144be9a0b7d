"""How to make the checks of Jenkins fail."""

import shlex
from dataclasses import replace

from tests.checks.breaking import CONVERGED, NO_FILTER, Break, changed, commanded, mode, overridden

FOLDER, PROXY = "/etc/primetime/jenkins", "/etc/primetime/jenkins-proxy"
PEM = f"{PROXY}/certificate.pem"
HOME = "/var/lib/primetime-jenkins"
WRITTEN = f"jenkins: {CONVERGED}Write the proxy's nginx.conf"
MADE = f"jenkins: {CONVERGED}Create a self-signed certificate"
LOADED = f"jenkins: {CONVERGED}Load the changed certificate and configuration of Jenkins' proxy"
CONFIGURED = f"jenkins: {CONVERGED}Write Jenkins' configuration"
RESTARTED = f"jenkins: {CONVERGED}Restart Jenkins on its new configuration"
RELOAD = "systemctl reload primetime-jenkins-proxy"
RESTART = "systemctl restart primetime-jenkins"
ASKED = tuple(
    f"jenkins: {promise}"
    for promise in (
        "answers over tls with its certificate",
        "refuses access without an account",
        "each account logs in with its own password only",
        "only the administrator can change settings",
        "plugins match the lock file",
        "has the declared jobs",
        "knows the declared agents",
    )
)


def another_certificate(days: int, name: str) -> Break:
    """One that the host did not ask for, in place of its own."""
    kept = "/run/broken-certificate.pem"
    make = (
        f"cp -p {PEM} {kept} && cd $(mktemp -d) && openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 "
        f"-nodes -keyout key -out certificate -days {days} -subj /CN=x -addext subjectAltName={name} 2>/dev/null && "
        f"cat certificate key > {PEM} && {RELOAD}"
    )
    return Break(make, f"cat {kept} > {PEM} && {RELOAD}", (MADE, LOADED, *ASKED))


def security(edit: str, *also: str) -> Break:
    """Restart the stand-in on other rights than it was given."""
    return changed(f"{HOME}/hudson-security.xml", edit, *also, reload=RESTART)


NONSENSE = changed(f"{PROXY}/nginx.conf", "$ a nonsense", WRITTEN, LOADED)  # it would not be loaded

BREAKS = {
    "answers over tls with its certificate": another_certificate(90, "DNS:stranger"),
    "the certificate is valid for another week": another_certificate(3, "DNS:jenkins-1,IP:127.0.0.1"),
    "refuses access without an account": security(
        "s#<permission>hudson.model.Hudson.Read:viewer#<permission>hudson.model.Hudson.Read:anonymous</permission>&#",
        "jenkins: each account logs in with its own password only",  # with a wrong one it is anonymous
    ),
    "each account logs in with its own password only": security("s#Hudson.Read:ops#Hudson.Read:nobody#"),
    "only the administrator can change settings": security("s#Hudson.Read:ops#Hudson.Administer:ops#"),
    "stores passwords as hashes only": changed(f"{FOLDER}/jenkins.yaml", "s/#jbcrypt:/#plain:/", CONFIGURED, RESTARTED),
    "the certificate key is readable by the proxy only": mode(PEM, "440", "400", MADE, LOADED),
    "the home folder is private": mode(HOME, "755", "750", f"jenkins: {CONVERGED}Create Jenkins' home"),
    "jenkins and its proxy run as their own users": overridden(
        "primetime-jenkins",
        "printf '%s\\n' User=root Group=root CapabilityBoundingSet=CAP_DAC_OVERRIDE",
        after=f"chown -R jenkins:jenkins {HOME}",
    ),
    "heap has the declared size": commanded("primetime-jenkins", "s/-Xmx\\([0-9]*\\)m/-Xmx1\\1m/"),
    "plugins match the lock file": changed(
        f"{HOME}/plugins/standin.jpi", "$ a more", f"jenkins: {CONVERGED}Install the locked plugins", RESTARTED
    ),
    "has the declared jobs": Break(
        f"mv {HOME}/jobs/change {HOME}/ && {RESTART}", f"mv {HOME}/change {HOME}/jobs/ && {RESTART}"
    ),
    "knows the declared agents": changed(f"{HOME}/config.xml", "s/primetime-1/another/", reload=RESTART),
    "the home folder is backed up every night": Break(
        "systemctl stop primetime-jenkins-backup.timer",
        "systemctl start primetime-jenkins-backup.timer",
        (f"jenkins: {CONVERGED}Keep Jenkins' backup scheduled",),
    ),
    "the backup service has a low exposure level": overridden(
        "primetime-jenkins-backup", f"printf '%s\\n' {shlex.join(NO_FILTER)}"
    ),
    "backups are private": mode(
        "/var/backups/primetime-jenkins", "755", "700", f"jenkins: {CONVERGED}Create the folder of backups"
    ),
    "the proxy's configuration is valid": replace(NONSENSE, mend=f"{NONSENSE.mend} && {RELOAD}"),
    "the distribution's services are disabled": Break(
        "rm /etc/systemd/system/nginx.service && systemctl daemon-reload",
        "ln -s /dev/null /etc/systemd/system/nginx.service && systemctl daemon-reload",
        (f"jenkins: {CONVERGED}Mask the distribution's nginx",),
    ),
    "matches the declaration": changed(f"{FOLDER}/jenkins.yaml", "$ a # by hand", CONFIGURED, RESTARTED),
}
