"""WebKitGTK's MiniBrowser, which has Safari's engine. It needs a display."""

import socket
import subprocess
from contextlib import ExitStack, contextmanager
from pathlib import Path

from selenium import webdriver
from selenium.webdriver.common.proxy import Proxy, ProxyType
from selenium.webdriver.remote.client_config import ClientConfig
from selenium.webdriver.remote.file_detector import UselessFileDetector
from selenium.webdriver.remote.remote_connection import RemoteConnection

from bench.ports import free_port
from tests.support.browser.processes import running
from tests.support.suite.capabilities import require
from tests.support.waiting import wait_for

XVFB = ("Xvfb", "-displayfd", "1", "-screen", "0", "1920x1200x24", "-nolisten", "tcp")
GTK_FILES = {
    "gtk.css": "button, entry { padding: 0; margin: 0; min-width: 0; }",  # or the toolbar is wider than a phone
    "settings.ini": "[Settings]\ngtk-enable-animations = false\n",
}
COLLECT_ERRORS = """
window.uncaught = []
for (const type of ["error", "unhandledrejection", "securitypolicyviolation"]) {
  addEventListener(type, (event) => uncaught.push(`${event.message ?? event.reason ?? event.blockedURI}`))
}
"""


class WebKit(webdriver.Remote):
    def emulate(self, width, height, scheme, motion):
        """GTK cannot change its theme from outside, so pages always see a light scheme and reduced motion."""

        def resize():
            inner, outer = self.execute_script("return [[innerWidth, innerHeight], [outerWidth, outerHeight]]")
            if inner != [width, height]:
                self.set_window_size(width, height + max(0, outer[1] - inner[1]))
            return inner == [width, height]

        wait_for(resize, f"a page of {width} by {height} pixels")

    def get(self, url):
        """Unlike the other drivers, this one can return before the page's modules have run."""
        super().get(url)
        self.execute_script(COLLECT_ERRORS)
        wait_for(lambda: self.execute_script("return document.readyState") == "complete", "the page has loaded")

    def take_errors(self):
        """WebKit's driver has no console, so errors while the page loads are missed."""
        return self.execute_script("return window.uncaught?.splice(0) ?? []")


def _is_listening(port):
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


@contextmanager
def webkit(profile, *, any_certificate=False, storage=True):
    require("WebKitWebDriver", "Xvfb")
    (gtk := profile / ".config/gtk-3.0").mkdir(parents=True)
    for name, text in GTK_FILES.items():
        (gtk / name).write_text(text)
    options, port = webdriver.WebKitGTKOptions(), free_port()
    options.binary_location = str(max(Path("/usr/lib").glob("*/webkit*gtk-*/MiniBrowser")))
    options.accept_insecure_certs = any_certificate
    options.add_argument("--automation")
    options.add_argument(f"--enable-html5-local-storage={str(storage).lower()}")
    with ExitStack() as stack:
        display = int(stack.enter_context(running(XVFB, profile, stdout=subprocess.PIPE)).stdout.readline())
        variables = {"DISPLAY": f":{display}", "WEBKIT_DISABLE_COMPOSITING_MODE": "1", "NO_AT_BRIDGE": "1"}
        variables["DBUS_SESSION_BUS_ADDRESS"] = "disabled:"  # GTK would start a bus that stays
        stack.enter_context(running(["WebKitWebDriver", f"--port={port}"], profile, variables))
        wait_for(lambda: _is_listening(port), "WebKit's driver to start")
        url = f"http://127.0.0.1:{port}"
        config = ClientConfig(url, proxy=Proxy({"proxyType": ProxyType.DIRECT}), timeout=120)
        driver = WebKit(RemoteConnection(client_config=config), options=options, file_detector=UselessFileDetector())
        stack.callback(driver.quit)
        yield driver
