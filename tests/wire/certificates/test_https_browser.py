"""A browser that trusts this machine's CA sends to a collector over HTTPS; another browser refuses."""

import subprocess
from pathlib import Path

import pytest
from selenium.common.exceptions import WebDriverException

from bench.ports import free_port
from primetime.certificates import pem, trust_stores
from tests.support.browser import chromium
from tests.support.servers.collector_server import collector, compact, event
from tests.support.servers.tls_server import presenting

pytestmark = pytest.mark.release  # the browser and certutil come with `test --release`

SEND = """
const [body, done] = arguments;
fetch("/events", {method: "POST", body}).then((answer) => done(answer.status), (error) => done(String(error)));
"""


def test_chromium_sends_over_https_once_it_trusts(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("HOME", str(tmp_path))
    with collector(certificate="own", https_port=free_port()) as server:
        url, sent = f"https://127.0.0.1:{server.settings.https_port}/ready", event()
        with chromium(tmp_path / "stranger") as browser:
            browser.get(url)
            assert "ERR_CERT_AUTHORITY_INVALID" in browser.page_source
        trust_stores.in_browsers((server.root / "authority" / "certificate.pem").read_text())
        with chromium(tmp_path / "friend") as browser:
            browser.get(url)
            assert browser.execute_async_script(SEND, compact([sent]).decode()) == 204
        assert compact(sent) in server.stored()


def test_the_warning_is_for_exactly_the_keys_with_which_chromium_has_no_handshake(tmp_path: Path) -> None:
    curves = [f"ec -pkeyopt ec_paramgen_curve:P-{bits}" for bits in (256, 384, 521)]
    with chromium(tmp_path / "profile") as browser:
        for key in (*curves, "rsa:2048", "rsa-pss", "ed25519", "ed448"):
            make = f"openssl req -x509 -nodes -subj /CN=vote.test -keyout - -newkey {key}"
            bundle = pem.read(subprocess.run(make.split(), check=True, capture_output=True, text=True).stdout)
            with presenting(bundle, tmp_path) as address:
                try:
                    browser.get("https://{}:{}/".format(*address))
                    shown = browser.page_source
                except WebDriverException as error:
                    shown = str(error)
            is_unfit = pem.browser_problem(bundle.certificates[0])
            assert ("ERR_SSL_VERSION_OR_CIPHER_MISMATCH" if is_unfit else "ERR_CERT_") in shown, key
