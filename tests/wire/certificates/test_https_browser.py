"""A browser that trusts this machine's CA sends to a collector over HTTPS; another browser refuses."""

from __future__ import annotations

from pathlib import Path

import pytest

from bench.ports import free_port
from primetime.certificates import trust_stores
from tests.support.browser import chromium
from tests.support.servers.collector_server import collector, compact, event

pytestmark = pytest.mark.long  # the browser and certutil come with `test --all`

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
