"""Firefox. Debian has no geckodriver, so Selenium's commands go directly to Marionette, Firefox's own server."""

import json
import socket
from contextlib import contextmanager

from selenium import webdriver
from selenium.webdriver.remote.command import Command
from selenium.webdriver.remote.file_detector import UselessFileDetector

from tests.support.browser.processes import running
from tests.support.suite.capabilities import require
from tests.support.waiting import wait_for

TIMEOUT_S = 180
PREFERENCES = {
    "marionette.port": 0,
    "network.dns.disabled": True,  # so no background service reaches another machine
    "network.proxy.type": 0,
    "network.trr.mode": 5,
    "network.captive-portal-service.enabled": False,
    "network.connectivity-service.enabled": False,
    "services.settings.server": "data:,#remote-settings-dummy/v1",
    "app.normandy.enabled": False,
    "app.update.disabledForTesting": True,
    "extensions.update.enabled": False,
    "media.gmp-manager.updateEnabled": False,
    "datareporting.policy.dataSubmissionEnabled": False,
    "dom.ipc.processPrelaunch.enabled": False,
    "browser.download.folderList": 2,
    "browser.download.alwaysOpenPanel": False,
}
COMMANDS = {  # Marionette's other names are Selenium's with a capital letter
    Command.GET: "Navigate",
    Command.GET_CURRENT_URL: "GetCurrentURL",
    Command.W3C_EXECUTE_SCRIPT: "ExecuteScript",
    Command.W3C_EXECUTE_SCRIPT_ASYNC: "ExecuteAsyncScript",
    Command.W3C_GET_ACTIVE_ELEMENT: "GetActiveElement",
    Command.W3C_GET_CURRENT_WINDOW_HANDLE: "GetWindowHandle",
    Command.W3C_ACTIONS: "PerformActions",
    Command.CLICK_ELEMENT: "ElementClick",
    Command.SEND_KEYS_TO_ELEMENT: "ElementSendKeys",
    Command.SCREENSHOT: "TakeScreenshot",
    Command.CLOSE: "CloseWindow",
}
EMULATE = """
const [width, height, scheme, motion] = arguments, page = gBrowser.selectedBrowser
page.style.minWidth = page.style.maxWidth = `${width}px`
page.style.minHeight = page.style.maxHeight = `${height}px`
Services.prefs.setIntPref("layout.css.prefers-color-scheme.content-override", scheme === "dark" ? 0 : 1)
Services.prefs.setIntPref("ui.prefersReducedMotion", motion === "reduce" ? 1 : 0)
"""
TAKE_ERRORS = """
const errors = Services.console.getMessageArray()
  .filter((each) => each instanceof Ci.nsIScriptError && !each.flags && /^(http|file)/.test(each.sourceName))
Services.console.reset()
return errors.map((each) => each.errorMessage)
"""


class Marionette:
    """A command executor for Selenium. Each message is `LENGTH:JSON`."""

    def __init__(self, stream):
        self._stream = stream
        self._receive()  # the greeting

    def _receive(self):
        length = b""
        while (byte := self._stream.read(1)) != b":":
            assert byte, "Firefox has closed the connection"
            length += byte
        return json.loads(self._stream.read(int(length)))

    def execute(self, command, parameters):
        if command == Command.NEW_SESSION:
            parameters = parameters["capabilities"]["alwaysMatch"]
        elif command == Command.SCREENSHOT:
            parameters = {"full": False}
        name = COMMANDS.get(command, command[0].upper() + command[1:])
        message = json.dumps([0, 1, name if ":" in name else f"WebDriver:{name}", parameters]).encode()
        self._stream.write(b"%d:%b" % (len(message), message))
        self._stream.flush()
        _, _, error, result = self._receive()
        if error:
            return {"status": 500, "value": json.dumps({"value": error})}
        return result if isinstance(result, dict) and "value" in result else {"value": result}


class Firefox(webdriver.Remote):
    def _execute_privileged(self, script, *arguments):
        self.execute("Marionette:SetContext", {"value": "chrome"})
        try:
            return self.execute_script(script, *arguments)
        finally:
            self.execute("Marionette:SetContext", {"value": "content"})

    def emulate(self, width, height, scheme, motion):
        self._execute_privileged(EMULATE, width, height, scheme, motion)
        wishes = f"(prefers-color-scheme: {scheme}) and (prefers-reduced-motion: {motion})"
        query = f"(width: {width}px) and (height: {height}px) and {wishes}"
        wait_for(lambda: self.execute_script("return matchMedia(arguments[0]).matches", query), query)

    def take_errors(self):
        return self._execute_privileged(TAKE_ERRORS)

    def download_to(self, folder):
        self._execute_privileged("Services.prefs.setStringPref('browser.download.dir', arguments[0])", str(folder))


@contextmanager
def firefox(profile, *, any_certificate=False, storage=True):
    require("firefox-esr")
    profile.mkdir()
    preferences = PREFERENCES | ({} if storage else {"network.cookie.cookieBehavior": 2})
    (profile / "user.js").write_text("".join(f"user_pref({json.dumps(pair)[1:-1]});\n" for pair in preferences.items()))
    options, port_file = webdriver.FirefoxOptions(), profile / "MarionetteActivePort"
    options.accept_insecure_certs = any_certificate
    flags = "--headless", "--marionette", "--remote-allow-system-access", "--no-remote"
    with running(["firefox-esr", *flags, "--profile", profile], profile, {"MOZ_REMOTE_SETTINGS_DEVTOOLS": "1"}):
        port = wait_for(lambda: port_file.exists() and port_file.read_text(), "Firefox to start", TIMEOUT_S)
        with socket.create_connection(("127.0.0.1", int(port)), TIMEOUT_S) as line, line.makefile("rwb") as stream:
            yield Firefox(Marionette(stream), options=options, file_detector=UselessFileDetector())
