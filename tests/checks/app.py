"""How to make the checks of an app's hosts fail. Its sample app is deployed there, in slot blue."""

from tests.checks.breaking import CONVERGED, Break, changed, mode

FRONT = "/etc/primetime/app/web.cfg"
WRITTEN = f"app/web: {CONVERGED}Write the proxy's configuration for web"
LOADED = f"app/web: {CONVERGED}Load the proxy's changed configuration"
SERVES = f"app/web: {CONVERGED}Let the recorded release serve web"

WORKER = {
    "matches the declaration": changed(
        "/etc/primetime/app/jobs.toml",
        "$ a # by hand",
        f"app/worker: {CONVERGED}Write the configuration of the message service",
        f"app/worker: {CONVERGED}Restart the message service on its new *",
    ),
}

PROCESS = {
    "matches the declaration": changed(
        "/etc/primetime/app/process.json",
        "s/watch_s/other_s/",
        f"app/process: {CONVERGED}Write the settings of app-process",
    ),
}

WEB = {
    "the deployed release is active": Break(
        "systemctl stop primetime-app-web-blue", "systemctl start primetime-app-web-blue", (SERVES,)
    ),
    "secrets are readable by root only": mode(
        "/etc/primetime/app/environment",
        "644",
        "600",
        f"app/web: {CONVERGED}Write the app's environment, with its secrets",
        SERVES,
    ),
    "the haproxy configuration is valid": changed(FRONT, "$ a nonsense", WRITTEN, LOADED),
    "matches the declaration": changed(FRONT, "$ a # by hand", WRITTEN, LOADED),
}
